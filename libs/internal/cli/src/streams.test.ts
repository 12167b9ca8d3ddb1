import { execFileSync } from 'node:child_process'
import { EventEmitter } from 'node:events'
import { closeSync, constants, mkdtempSync, openSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { PassThrough } from 'node:stream'
import { ClusterError, nearestWords } from '@cluster/prelude'
import { describe, expect, it } from 'vitest'
import { isInterruption, printError } from './exit.ts'
import { createProcessIo, memoryIo, runUntilStdoutCloses } from './io.ts'
import { printJson, printTable } from './output.ts'
import { startProgress } from './progress.ts'
import { createTerminalColors } from './terminal.ts'
import { watchForBrokenPipe } from './watch-reader.ts'

class Stream extends EventEmitter {
  readonly isTTY = true
  readonly columns = 20
  text = ''
  write(text: string): void {
    this.text += text
  }
}

const processWith = (stdout: Stream) =>
  Object.assign(new EventEmitter(), { stdin: new PassThrough(), stdout, stderr: new Stream(), env: {}, exitCode: 0 })

describe('the streams of a process', () => {
  it.each([
    ['a terminal', true, 'y', 'Go? '],
    ['a pipe', false, undefined, ''],
  ])('takes an answer only from a terminal: stdin is %s', async (_, isTTY, answer, prompt) => {
    const host = processWith(new Stream())
    Object.assign(host.stdin, { isTTY }).end('y\n')
    expect(await createProcessIo(host).askAtTerminal('Go? ')).toBe(answer)
    expect(host.stderr.text).toBe(prompt)
  })

  it('end silently when the reader has gone', () => {
    const stdout = new Stream()
    const io = createProcessIo(processWith(stdout))
    io.stdout.write('one')
    stdout.emit('error', Object.assign(new Error('write EPIPE'), { code: 'EPIPE' }))
    io.stdout.write('two')
    expect(stdout.text).toBe('one')
  })

  it('a terminal gets our colours and no other escape sequences; a pipe gets everything', () => {
    const [terminal, pipe] = [new Stream(), Object.assign(new Stream(), { isTTY: false })]
    const value = '\u001b[8mhidden\u001b[0m \u001b[2J\u001b]0;title\u0007\r\tend\n'
    const { stdout } = createProcessIo(processWith(terminal))
    stdout.write(`${createTerminalColors(stdout, {}).bad('failed')}: ${value}`)
    expect(terminal.text).toBe('\u001b[31mfailed\u001b[39m: hidden <U+001B>[2J<U+001B>]0;title<U+0007><U+000D>\tend\n')
    createProcessIo(processWith(pipe)).stdout.write(value)
    expect(pipe.text).toBe(value)
  })

  it.each([
    [
      { code: 'ENOSPC', message: 'ENOSPC: no space left on device, write' },
      'no space left on device',
      'Free some space, or send',
    ],
    [{ errno: -122, message: 'UNKNOWN: unknown error, write' }, 'disk quota exceeded', 'Free some space, or send'],
    [{ code: 'EIO', message: 'EIO: i/o error, write' }, 'i/o error', 'Send'],
  ])('report %j on stdout once, stop an endless command, and fail the process', async (error, reason, remedy) => {
    const host = processWith(new Stream())
    const io = createProcessIo(host)
    for (const _ of [1, 2]) host.stdout.emit('error', Object.assign(new Error(), error))
    io.stdout.write('lost')
    host.emit('exit')
    expect(host.stderr.text).toBe(
      `Error: cannot write to stdout: ${reason}\nThe output is incomplete. ${remedy} it elsewhere.\n`,
    )
    expect([host.stdout.text, host.exitCode, (await io.watchReader()).gone.aborted]).toEqual(['', 1, true])
  })

  it('ignore an error of stderr', () => {
    const host = processWith(new Stream())
    const io = createProcessIo(host)
    host.stderr.emit('error', Object.assign(new Error('full'), { code: 'ENOSPC' }))
    io.stdout.write('answer')
    host.emit('exit')
    expect([host.stdout.text, host.exitCode]).toEqual(['answer', 0])
  })
})

describe('an endless command', () => {
  const waiting = (signal: AbortSignal): Promise<number> =>
    new Promise((_, reject) => {
      signal.addEventListener('abort', () => reject(signal.reason))
      if (signal.aborted) reject(signal.reason)
    })

  it('exits with 0 when its reader has gone', async () => {
    const reader = new AbortController()
    const ended = runUntilStdoutCloses(memoryIo({ readerGone: reader.signal }), new AbortController().signal, waiting)
    reader.abort()
    expect(await ended).toBe(0)
  })

  it('ends as any other when it is interrupted, fails or is over', async () => {
    const person = new AbortController()
    const ended = runUntilStdoutCloses(memoryIo(), person.signal, waiting)
    person.abort()
    await expect(ended).rejects.toThrow('aborted')
    expect(await runUntilStdoutCloses(memoryIo(), new AbortController().signal, async () => 3)).toBe(3)
  })

  it('is told when the other end of its pipe is closed, though it writes nothing', async () => {
    const folder = mkdtempSync(join(tmpdir(), 'cli-pipe-'))
    const path = join(folder, 'pipe')
    execFileSync('mkfifo', [path])
    const reader = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK)
    const fd = openSync(path, 'w')
    try {
      const gone = new AbortController()
      using _watch = watchForBrokenPipe({ fd, pid: process.pid, gone })
      const told = new Promise((resolve) => gone.signal.addEventListener('abort', resolve))
      closeSync(reader)
      await told
    } finally {
      closeSync(fd)
      rmSync(folder, { recursive: true })
    }
  })
})

const table = { heading: ['UNIT', 'SUB'], rows: [['a.service', 'running']], json: [{ unit: 'a.service' }] }

it.each([
  ['table', 'UNIT\t\tSUB\na.service\trunning\n'],
  ['plain', 'a.service\trunning\n'],
  ['json', '[\n  {\n    "unit": "a.service"\n  }\n]\n'],
] as const)('a table as %s', (form, expected) => {
  const io = memoryIo()
  printTable(io, form, table)
  expect(io.written.stdout).toBe(expected)
})

it('a table without heading, and a value as JSON', () => {
  const io = memoryIo()
  printTable(io, 'table', { ...table, withoutHeading: true })
  printJson(io, { a: 1 })
  expect(io.written.stdout).toBe('a.service\trunning\n{\n  "a": 1\n}\n')
})

describe('an error', () => {
  class ToolError extends ClusterError<'tool/broken'> {}

  it('is printed as what, why and what to do', () => {
    const io = memoryIo()
    const code = printError(io, new ToolError('tool/broken', 'what', { cause: new Error('why'), hint: 'do this' }))
    expect([code, io.written.stderr, io.written.stdout]).toEqual([1, 'what\nwhy\ndo this\n', ''])
  })

  it.each([
    [new ClusterError('fleet-api/aborted', 'x'), true],
    [new DOMException('stop', 'AbortError'), true],
    [new Error('x'), false],
    ['AbortError', false],
  ])('%s is an interruption: %s', (error, expected) => expect(isInterruption(error)).toBe(expected))
})

it('colour appears only on a terminal, and never with NO_COLOR or --no-color', () => {
  const { stdout } = memoryIo({ isTerminal: true })
  expect(createTerminalColors(stdout, {}).good('x')).not.toBe('x')
  expect(createTerminalColors(stdout, { NO_COLOR: '1' }).good('x')).toBe('x')
  expect(createTerminalColors(stdout, { TERM: 'dumb' }).good('x')).toBe('x')
  expect(createTerminalColors(stdout, {}, { noColor: true }).bad('x')).toBe('x')
  expect(createTerminalColors(memoryIo().stdout, {}).bold('x')).toBe('x')
})

describe('progress', () => {
  const clockAt = (times: readonly number[]) => {
    const left = [...times]
    return { nowMs: () => 0, monotonicMs: () => left.shift() ?? 0, sleep: async () => undefined }
  }

  it('appears after a quiet second, with the time, cut to the width, and goes away', () => {
    const io = memoryIo({ isTerminal: true })
    const progress = startProgress(io, clockAt([0, 500, 2500]))
    progress.show('early')
    progress.show('waiting')
    progress.clear()
    progress.clear()
    expect(io.written.stderr).toBe('\r\u001b[Kwaiting (2 s)\r\u001b[K')
  })

  it('is silent without a terminal', () => {
    const io = memoryIo()
    const progress = startProgress(io, clockAt([0, 5000]))
    progress.show('waiting')
    progress.clear()
    expect(io.written.stderr).toBe('')
  })
})

it.each([
  ['lst-units', ['list-units']],
  ['LIST', ['list-units', 'list-machines']],
  ['lsit-unist', ['list-units']],
  ['a', []],
  ['', []],
  ['zzzzzz', []],
])('nearest to %j: %j', (word, expected) => {
  expect(nearestWords(word, ['list-units', 'list-machines', 'cat-every-unit'])).toEqual(expected)
})
