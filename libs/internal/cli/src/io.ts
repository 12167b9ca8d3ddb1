/**
 * A command's streams and environment as a value: the real process in `main`, memory in tests. When the reader of
 * stdout goes away (`fleetctl list-units | head -1`), output is discarded and endless commands stop; other commands run
 * to completion. The same happens when stdout cannot be written, as on a full disk, but then the program says so and fails.
 */
import { fstatSync, writeFileSync } from 'node:fs'
import { constants } from 'node:os'
import { readLine } from './read-line.ts'
import { sanitizeForTerminal } from './terminal-text.ts'
import type { BrokenPipeWatch } from './watch-reader.ts'

export type OutputSink = {
  /**
   * Writes text and never throws, even after a broken pipe or on a full disk. On a terminal, control characters other than newlines, tabs
   * and our own colours are escaped. Pipes and files get the text unchanged.
   */
  readonly write: (text: string) => void
  /** Writes bytes unchanged, and never throws. Only pipes and files have it. */
  readonly writeBytes?: ((bytes: Uint8Array) => void) | undefined
  /** Resolves when the reader has caught up, or has gone. Await it between large writes, which are otherwise buffered. */
  readonly drained?: (() => Promise<void>) | undefined
  /** Clears the screen, which `write` cannot do because it escapes control characters. Only a terminal has it. */
  readonly clear?: (() => void) | undefined
  readonly isTerminal: boolean
  /** Width in characters; absent if the stream is not a terminal. */
  readonly columns?: number | undefined
}

export type Io = {
  readonly stdin: AsyncIterable<Uint8Array | string>
  /** For the command's result. */
  readonly stdout: OutputSink
  /** For progress, warnings and errors. */
  readonly stderr: OutputSink
  readonly env: Readonly<Record<string, string | undefined>>
  /** Shows a prompt, and returns the typed line; `undefined` if stdin is not a terminal. Rejects when the signal fires. */
  readonly askAtTerminal: (prompt: string, signal?: AbortSignal) => Promise<string | undefined>
  /** Detects that the reader of stdout has gone, even while nothing is written. See `runUntilStdoutCloses`. */
  readonly watchReader: () => Promise<BrokenPipeWatch>
}

/** The part of a Node.js output stream, such as `process.stdout`, that this file uses. */
export type OutputStream = {
  write(data: string | Uint8Array): unknown
  readonly on: (event: 'error' | 'drain', listener: (error: Error) => void) => unknown
  readonly writableNeedDrain?: boolean | undefined
  readonly isTTY?: boolean | undefined
  readonly columns?: number | undefined
  readonly fd?: number | undefined
}

/** The part of Node's `process` that commands use: the standard streams, the environment and the exit code. */
export type ProcessLike = {
  readonly stdin: NodeJS.ReadableStream & { readonly isTTY?: boolean | undefined }
  readonly stdout: OutputStream
  readonly stderr: OutputStream
  readonly env: Readonly<Record<string, string | undefined>>
  readonly pid?: number | undefined
  readonly once: (event: 'exit', listener: () => void) => unknown
  exitCode?: number | string | null | undefined
}

/**
 * Wraps the streams and environment of `process`. A broken pipe is ignored, and so is every error of stderr. Any other
 * error of stdout is reported on stderr, and the process then does not exit with 0.
 */
export function createProcessIo(process: ProcessLike): Io {
  const gone = new AbortController()
  const { stdout, env, pid } = process
  const stderr = sinkOf(process.stderr, () => undefined)
  const onStdoutError = (error: NodeJS.ErrnoException): void => {
    gone.abort()
    if (error.code === 'EPIPE') return
    stderr.write(describeStdoutError(error))
    // Set at the very end, because the command goes on and sets an exit code of its own.
    process.once('exit', () => {
      process.exitCode ||= 1
    })
  }
  return {
    // `process.stdin` is opened lazily, because opening it costs a few milliseconds.
    stdin: { [Symbol.asyncIterator]: () => process.stdin[Symbol.asyncIterator]() },
    stdout: sinkOf(stdout, onStdoutError),
    stderr,
    env,
    async askAtTerminal(prompt, signal) {
      if (process.stdin.isTTY !== true) return undefined
      if (stderr.isTerminal) stderr.write(prompt)
      // After `2>log`, a prompt on stderr would be invisible, and the command would seem to hang.
      else writeFileSync('/dev/tty', sanitizeForTerminal(prompt), { flag: 'r+' })
      return await readLine(process.stdin, signal)
    },
    watchReader: async () => (await import('./watch-reader.ts')).watchForBrokenPipe({ fd: stdout.fd, pid, gone }),
  }
}

function describeStdoutError({ errno, code, message }: NodeJS.ErrnoException): string {
  // Node has no name for EDQUOT. Its other messages read `ENOSPC: no space left on device, write` or `write EIO`.
  const isQuota = errno === -constants.errno.EDQUOT
  const reason = isQuota ? 'disk quota exceeded' : (/^\w+: (.+), write$/.exec(message)?.[1] ?? message)
  const remedy = isQuota || code === 'ENOSPC' ? 'Free some space, or send it elsewhere.' : 'Send it elsewhere.'
  return `Error: cannot write to stdout: ${reason}\nThe output is incomplete. ${remedy}\n`
}

/** @param onError called for the first error; nothing is written after it */
function sinkOf(stream: OutputStream, onError: (error: NodeJS.ErrnoException) => void): OutputSink {
  const isTerminal = stream.isTTY === true
  const { fd } = stream
  const isFile = fd !== undefined && fstatSync(fd).isFile()
  let hasFailed = false
  const waiting: (() => void)[] = []
  const onDrain = (): void => {
    for (const resume of waiting.splice(0)) resume()
  }
  const fail = (error: unknown): void => {
    if (!hasFailed && error instanceof Error) onError(error)
    hasFailed = true
    onDrain()
  }
  stream.on('error', fail)
  stream.on('drain', onDrain)
  const write = (data: string | Uint8Array): void => {
    if (hasFailed) return
    try {
      // Node's stream for a file does not notice a short write, which is how a disk that fills up first shows.
      if (isFile) writeFileSync(fd, data)
      else stream.write(data)
    } catch (error) {
      fail(error)
    }
  }
  return {
    write: isTerminal ? (text) => write(sanitizeForTerminal(text)) : write,
    writeBytes: isTerminal ? undefined : write,
    drained: () =>
      new Promise((resolve) => (stream.writableNeedDrain && !hasFailed ? waiting.push(resolve) : resolve())),
    clear: isTerminal ? () => void stream.write('\u001b[H\u001b[2J') : undefined,
    isTerminal,
    columns: stream.columns,
  }
}

/**
 * Runs an endless command, such as following a log, until `signal` fires or the reader of stdout goes away. The second
 * case counts as success, so `journal --follow web | grep -m1 ready && echo up` works.
 */
export async function runUntilStdoutCloses(
  io: Pick<Io, 'watchReader'>,
  signal: AbortSignal,
  run: (signal: AbortSignal) => Promise<number>,
): Promise<number> {
  using reader = await io.watchReader()
  const { gone } = reader
  try {
    const exitCode = await run(AbortSignal.any([signal, gone]))
    return gone.aborted ? 0 : exitCode
  } catch (error) {
    if (gone.aborted) return 0
    throw error
  }
}

export type MemoryIo = Io & { readonly written: { readonly stdout: string; readonly stderr: string } }

/** An `Io` that records its output in memory, for tests of commands. */
export function memoryIo(
  options: {
    readonly stdin?: string | undefined
    readonly env?: Readonly<Record<string, string>> | undefined
    readonly isTerminal?: boolean | undefined
    readonly readerGone?: AbortSignal | undefined
  } = {},
): MemoryIo {
  const { stdin = '', env = {}, isTerminal = false, readerGone = new AbortController().signal } = options
  const written = { stdout: '', stderr: '' }
  const sink = (name: 'stdout' | 'stderr'): OutputSink => ({
    write: (text) => {
      written[name] += text
    },
    isTerminal,
    ...(isTerminal ? { columns: 80 } : {}),
  })
  return {
    stdin: lines(stdin),
    stdout: sink('stdout'),
    stderr: sink('stderr'),
    env,
    async askAtTerminal(prompt) {
      if (!isTerminal) return undefined
      written.stderr += prompt
      return stdin.split('\n')[0]
    },
    watchReader: async () => ({ gone: readerGone, [Symbol.dispose]: () => undefined }),
    written,
  }
}

async function* lines(text: string): AsyncGenerator<string> {
  if (text !== '') yield text
}
