/** Runs the programs that `fleet-data` needs. */
import { spawn } from 'node:child_process'
import { createInterface } from 'node:readline'
import type { Stream } from 'node:stream'
import { errnoOf } from '@cluster/prelude'

export const systemPath = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin:/opt/bin:/snap/bin'

export type CommandOptions = {
  readonly directory?: string | undefined
  readonly environment?: Readonly<Record<string, string>> | undefined
  /** Sends SIGINT, on which restic removes its lock, and SIGKILL five seconds later. */
  readonly signal?: AbortSignal | undefined
  /** With it, the result has no `stdout`. */
  readonly onLine?: ((line: string) => void) | undefined
  readonly onErrorLine?: ((line: string) => void) | undefined
  /** The command keeps this open, as descriptor 3, for as long as it lives. */
  readonly holds?: Stream | undefined
}

/** `code` is 127 if there is no such program. `errors` has the last lines of stderr. */
export type CommandResult = { readonly code: number; readonly stdout: string; readonly errors: readonly string[] }

const errorLinesMax = 200

/** Runs a command, and resolves only when it has ended, also after the signal has fired. */
export function runCommand([program = '', ...words]: readonly string[], options: CommandOptions = {}) {
  const { directory, environment, signal, onLine, onErrorLine, holds } = options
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
    const stop = (): void => {
      child.kill('SIGINT')
      setTimeout(() => child.kill('SIGKILL'), 5000).unref()
    }
    const end = (code: number): void => {
      signal?.removeEventListener('abort', stop)
      resolve({ code, stdout: lines.join('\n'), errors })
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
export async function runOrThrow(argv: readonly string[], signal?: AbortSignal, directory?: string): Promise<string> {
  const { code, stdout, errors } = await runCommand(argv, { signal, directory })
  signal?.throwIfAborted()
  if (code !== 0) throw new Error(`${argv.slice(0, 3).join(' ')} has failed: ${errors.slice(-3).join(' ')}`)
  return stdout
}
