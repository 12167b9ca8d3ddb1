/** Runs the programs that `fleet-data` needs. */
import { spawn } from 'node:child_process'
import { createInterface } from 'node:readline'
import type { Stream } from 'node:stream'
import { type Clock, errnoOf, systemClock, tryOrUndefined } from '@cluster/prelude'
import { canSeeProgress, processTreeOf, readActivity, waitForStall } from './progress.ts'

export const systemPath = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin:/opt/bin:/snap/bin'

/** A command that makes no progress for this long is stopped. */
export const stallLimitMs = 120_000
const killAfterMs = 5000

export type CommandOptions = {
  readonly directory?: string | undefined
  /** Replaces `stallLimitMs`, for a command that waits while the kernel works. */
  readonly stallMs?: number | undefined
  readonly clock?: Clock | undefined
  readonly environment?: Readonly<Record<string, string>> | undefined
  /** Sends SIGINT, on which restic removes its lock, and SIGKILL five seconds later. */
  readonly signal?: AbortSignal | undefined
  /** With it, the result has no `stdout`. */
  readonly onLine?: ((line: string) => void) | undefined
  readonly onErrorLine?: ((line: string) => void) | undefined
  /** The command keeps this open, as descriptor 3, for as long as it lives. */
  readonly holds?: Stream | undefined
}

/** `code` is 127 if there is no such program. `errors` has the last lines of stderr. `isStalled`: it was stopped for lack of progress. */
export type CommandResult = {
  readonly code: number
  readonly stdout: string
  readonly errors: readonly string[]
  readonly isStalled: boolean
}

const errorLinesMax = 200

/** Runs a command, and resolves only when it has ended, also after the signal has fired. */
export function runCommand([program = '', ...words]: readonly string[], options: CommandOptions = {}) {
  const { directory, environment, signal, onLine, onErrorLine, holds } = options
  const { stallMs = stallLimitMs, clock = systemClock } = options
  signal?.throwIfAborted()
  return new Promise<CommandResult>((resolve) => {
    // A unit has no HOME, and ssh needs it for sftp repositories.
    const env = { HOME: '/root', ...environment, PATH: systemPath, LC_ALL: 'C' }
    const child = spawn(program, words, { cwd: directory, env, stdio: ['ignore', 'pipe', 'pipe', holds ?? 'ignore'] })
    const lines: string[] = []
    const errors: string[] = []
    const onError = (line: string): void => {
      if (errors.push(line) > errorLinesMax) errors.shift()
      onErrorLine?.(line)
    }
    if (child.stdout) createInterface(child.stdout).on('line', onLine ?? ((line) => lines.push(line)))
    if (child.stderr) createInterface(child.stderr).on('line', onError)
    const ended = new AbortController()
    const treeNow = (): readonly number[] =>
      child.pid !== undefined && child.exitCode === null && child.signalCode === null ? processTreeOf(child.pid) : []
    const stop = (): void => {
      child.kill('SIGINT')
      void clock.sleep(killAfterMs, ended.signal).then(() => {
        if (ended.signal.aborted) return
        for (const pid of treeNow()) tryOrUndefined(() => process.kill(pid, 'SIGKILL'))
        // An ssh that has outlived restic would keep these open for as long as its server is frozen.
        for (const stream of [child.stdout, child.stderr]) stream?.destroy()
      })
    }
    let isStalled = false
    if (canSeeProgress())
      void waitForStall(() => readActivity(treeNow()), stallMs, clock, ended.signal).then((hasStalled) => {
        isStalled = hasStalled
        if (hasStalled) stop()
      })
    const end = (code: number): void => {
      ended.abort()
      signal?.removeEventListener('abort', stop)
      resolve({ code, stdout: lines.join('\n'), errors, isStalled })
    }
    signal?.addEventListener('abort', stop)
    child.on('error', (error) => {
      errors.push(error.message)
      end(errnoOf(error) === 'ENOENT' ? 127 : 126)
    })
    child.on('close', (code) => end(code ?? 137))
  })
}

/** Runs a command that must succeed, and gives its stdout. */
export async function runOrThrow(
  argv: readonly string[],
  signal?: AbortSignal,
  options?: CommandOptions,
): Promise<string> {
  const { code, stdout, errors, isStalled } = await runCommand(argv, { ...options, signal })
  signal?.throwIfAborted()
  if (isStalled) throw new Error(`${argv.slice(0, 3).join(' ')} has made no progress, and was stopped`)
  if (code !== 0) throw new Error(`${argv.slice(0, 3).join(' ')} has failed: ${errors.slice(-3).join(' ')}`)
  return stdout
}
