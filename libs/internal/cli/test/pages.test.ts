import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import {
  booleanFlag,
  type CommandLine,
  integerFlag,
  memoryIo,
  printUsageError,
  renderCompletion,
  runCommandLine,
  stringFlag,
} from '../src/index.ts'

const line: CommandLine<number> = {
  program: 'tool',
  version: '1.2.3',
  summary: 'A tool.',
  environmentPrefix: 'TOOL_',
  examples: [
    { line: 'tool start a', about: 'Start one unit' },
    { line: 'tool start a-name-that-is-long b-name-that-is-long', about: 'Start units with long names' },
  ],
  flags: { endpoint: stringFlag({ default: 'here', help: "Where the daemon's socket is" }) },
  commands: [
    {
      name: 'start',
      section: 'Units',
      summary: 'Start units',
      load: async () => ({
        usage: 'UNIT...',
        description: 'Starts units.\nAll of them.',
        examples: [
          { line: 'tool start a', about: 'One' },
          { line: 'tool start a b', about: 'Two' },
        ],
        flags: {
          noBlock: booleanFlag({ help: 'Do not wait: go on' }),
          lines: integerFlag({ default: 10, short: 'n', help: 'Show at most N lines' }),
          i: booleanFlag({ help: 'One letter' }),
          old: booleanFlag({ help: 'Nothing', hidden: true }),
        },
        completions: ['all'],
        completionsFrom: 'also others $(touch_this)',
        run: async (context, { args }) => {
          if (args.includes('fail')) throw new Error('it failed')
          if (args.includes('stop')) throw new DOMException('stopped', 'AbortError')
          return context
        },
      }),
    },
    {
      name: 'status',
      summary: 'Tell of units',
      load: async () => ({ usage: 'UNIT...', usageExitCode: 1, run: async () => 0 }),
    },
    {
      name: 'cluster',
      summary: 'Form a cluster',
      load: async () => ({
        subcommands: [
          { name: 'init', summary: 'Start one', flags: { port: integerFlag({ help: 'Where' }) }, run: async () => 0 },
          { name: 'join', summary: 'Join one', flags: { peer: stringFlag({ help: 'Whom' }) }, run: async () => 0 },
        ],
      }),
    },
  ],
}

const run = async (...argv: string[]) => {
  const io = memoryIo()
  const exit = await runCommandLine(line, argv, io, () => 7)
  return { exit, ...io.written }
}

describe('pages', () => {
  it('of the program', async () => expect((await run('help')).stdout).toMatchSnapshot())
  it('of a command, examples first', async () => expect((await run('help', 'start')).stdout).toMatchSnapshot())
  it('of a group lists its subcommands', async () => expect((await run('cluster', '--help')).stdout).toMatchSnapshot())
  it('of a subcommand lists only its own flags', async () =>
    expect((await run('cluster', 'join', '--help')).stdout).toMatchSnapshot())
  it('without any word is the same', async () => expect(await run()).toEqual(await run('help')))
  it('of the version', async () => expect(await run('-v')).toMatchObject({ stdout: 'tool version 1.2.3\n', exit: 0 }))
})

describe('wrong usage prints nothing on stdout, ends with 2, and says in two lines what is wrong', () => {
  it.each([
    [['strt'], 2, 'Error: unknown command "strt" for "tool"\nDid you mean start? See "tool --help"\n'],
    [['st'], 2, 'Error: unknown command "st" for "tool"\nDid you mean start or status? See "tool --help"\n'],
    [['start', '--nosuch'], 2, 'Error: unknown flag: --nosuch\nSee "tool start --help"\n'],
    [['start', '--noblock'], 2, 'Error: unknown flag: --noblock\nDid you mean --no-block? See "tool start --help"\n'],
    [['status', '--nosuch'], 1, 'Error: unknown flag: --nosuch\nSee "tool status --help"\n'],
    [['help', 'nosuch'], 2, 'Error: unknown command "nosuch" for "tool"\nSee "tool --help"\n'],
  ])('%j', async (argv, exit, stderr) => expect(await run(...argv)).toEqual({ exit, stdout: '', stderr }))

  it('names at most three words', () => {
    const io = memoryIo()
    expect(printUsageError(io, { message: 'no', suggestions: ['a', 'b', 'c', 'd'] }, 'tool --help')).toBe(2)
    expect(io.written.stderr).toBe('Error: no\nDid you mean a, b or c? See "tool --help"\n')
  })
})

it.each([
  [['start'], 7, ''],
  [['start', 'fail'], 1, 'it failed\n'],
  [['start', 'stop'], 130, ''],
])('%j ends with %i', async (argv, exit, stderr) => expect(await run(...argv)).toEqual({ exit, stderr, stdout: '' }))

describe('completion', () => {
  it.each(['bash', 'zsh', 'fish'] as const)('for %s', async (shell) =>
    expect(await renderCompletion(line, shell)).toMatchSnapshot(),
  )

  it('completes commands and flags in a real bash', async () => {
    const folder = mkdtempSync(join(tmpdir(), 'cli-'))
    try {
      const file = join(folder, 'completion.bash')
      writeFileSync(file, await renderCompletion(line, 'bash'))
      const complete = (...words: string[]) =>
        execFileSync('bash', [
          '--norc',
          '-c',
          `source ${file}; COMP_WORDS=("$@"); COMP_CWORD=$(($# - 1)); _tool; printf '%s\\n' "\${COMPREPLY[@]}"`,
          'bash',
          ...words,
        ])
          .toString()
          .trim()
          .split('\n')
      expect(complete('tool', 'sta')).toEqual(['start', 'status'])
      expect(complete('tool', 'start', '--n')).toEqual(['--no-block'])
      expect(complete('tool', 'status', '--e')).toEqual(['--endpoint'])
      expect(complete('tool', '--endpoint', 'there', 'sta')).toEqual(['start', 'status'])
      expect(complete('tool', '--endpoint', 'there', 'start', '--n')).toEqual(['--no-block'])
      expect(complete('tool', 'cluster', 'j')).toEqual(['join'])
      expect(complete('tool', 'cluster', 'join', '--p')).toEqual(['--peer'])
      // The program itself stands in for what it would print.
      expect(complete('echo', 'start', 'al')).toEqual(['all', 'also'])
      expect(complete('echo', 'start', '$')).toEqual(['$(touch_this)'])
    } finally {
      rmSync(folder, { recursive: true })
    }
  })
})
