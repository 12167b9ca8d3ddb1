/** Runs a short-lived program with input, captured output and a timeout. */
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process'
import type { Clock } from '@cluster/prelude'
import { LinuxNetError, programMissingError } from './errors.ts'

/** The settings for running `ip`, `bridge`, `nft` and the other programs on this host. */
export type ProgramExecOptions = {
  /** A prefix for every command, such as `ip netns exec NAME`; default none. */
  readonly prefix?: readonly string[]
  readonly clock: Clock
  /** How long a program may take, in milliseconds; default 10,000. */
  readonly timeoutMs?: number
}

/** The exit status and output of a program. */
export type ProgramOutcome = { readonly status: number; readonly stdout: string; readonly stderr: string }

export type RunProgramOptions = { readonly input?: string; readonly signal?: AbortSignal | undefined }

/** The default timeout of a program. */
export const timeoutMsDefault = 10_000

/** Adds the sbin directories, which not every PATH has, and selects English messages so that they can be parsed. */
const environment = (): NodeJS.ProcessEnv => ({
  ...process.env,
  LC_ALL: 'C',
  PATH: `${process.env['PATH'] ?? '/usr/bin:/bin'}:/usr/sbin:/sbin`,
})

/** Starts a program with pipes on all three streams. The caller listens for `error`. */
export function startProgram(
  words: readonly string[],
  { prefix = [] }: ProgramExecOptions,
): ChildProcessWithoutNullStreams {
  const [program = '', ...args] = [...prefix, ...words]
  const child = spawn(program, args, { stdio: ['pipe', 'pipe', 'pipe'], env: environment() })
  // Ignore EPIPE on stdin: a program that exits without reading its input reports the reason on stderr.
  child.stdin.on('error', () => undefined)
  return child
}

/**
 * Runs a program to its end.
 *
 * @returns the exit status and output, even if the program failed; `status` is -1 if a signal killed it
 * @throws LinuxNetError `linux-net/program-missing`, `linux-net/timeout`; the reason of the signal when that fires
 */
export async function runProgram(
  words: readonly string[],
  host: ProgramExecOptions,
  { input = '', signal }: RunProgramOptions = {},
): Promise<ProgramOutcome> {
  signal?.throwIfAborted()
  const child = startProgram(words, host)
  const ended = new AbortController()
  const [stdout, stderr] = [textOf(child.stdout), textOf(child.stderr)]
  child.stdin.end(input)
  const end = new Promise<number>((resolve, reject) => {
    child.once('error', (error) => reject(spawnError(words, error)))
    child.once('close', (code) => resolve(code ?? -1))
  })
  const stop = (): void => void child.kill('SIGKILL')
  signal?.addEventListener('abort', stop)
  const timeoutMs = host.timeoutMs ?? timeoutMsDefault
  let late = false
  void host.clock.sleep(timeoutMs, ended.signal).then(() => {
    if (ended.signal.aborted) return
    late = true
    stop()
  })
  try {
    const status = await end
    signal?.throwIfAborted()
    if (late) throw timeoutError(words.join(' '), timeoutMs)
    const outcome = { status, stdout: stdout(), stderr: stderr() }
    if (status !== 0 && isNetnsExecNotFound(outcome.stderr)) throw programMissingError(words[0] ?? '')
    return outcome
  } finally {
    ended.abort()
    signal?.removeEventListener('abort', stop)
  }
}

/** The error for a program that does not finish within its timeout. */
export const timeoutError = (what: string, timeoutMs: number): LinuxNetError =>
  new LinuxNetError('linux-net/timeout', `${what} did not end within ${timeoutMs} ms`, {
    hint: 'the machine is overloaded, or another program holds the lock of the kernel’s network tables',
  })

/** Converts the error of `spawn`: a program that is absent or may not be executed is `linux-net/program-missing`. */
export const spawnError = ([program = '']: readonly string[], error: NodeJS.ErrnoException): Error =>
  error.code === 'ENOENT' || error.code === 'EACCES' ? programMissingError(program, error) : error

/** Whether `ip netns exec` reports that it did not find the program. */
export const isNetnsExecNotFound = (stderr: string): boolean => /^exec of ".*" failed: No such file/m.test(stderr)

function textOf(stream: NodeJS.ReadableStream): () => string {
  const chunks: string[] = []
  stream.setEncoding('utf8')
  stream.on('data', (chunk) => chunks.push(String(chunk)))
  return () => chunks.join('')
}
