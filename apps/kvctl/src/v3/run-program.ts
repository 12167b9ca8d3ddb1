/** Runs the program of `watch` and `lock`. */
import { spawn } from 'node:child_process'
import { errnoText } from '../file-errors.ts'
import type { V3Context } from './command.ts'

type ProgramFailure = { readonly reason: string; readonly exit: number }

/** Runs a program with our stdout and stderr, and waits for its end. An abort of the context sends it SIGTERM. */
export const runProgram = (
  { io, signal }: V3Context,
  [name = '', ...args]: readonly string[],
  variables: Readonly<Record<string, string>>,
): Promise<ProgramFailure | undefined> =>
  new Promise<ProgramFailure | undefined>((resolve) => {
    const child = spawn(name, args, {
      stdio: ['ignore', 'inherit', 'inherit'],
      env: { ...io.env, ...variables },
      signal,
    })
    child.on('error', (error) => signal.aborted || resolve(notStarted(name, error)))
    child.on('exit', (code, killer) =>
      resolve(
        code === 0 ? undefined : { reason: killer ? `signal: ${killer}` : `exit status ${code}`, exit: code ?? 1 },
      ),
    )
    // `spawn` throws some errors instead of emitting them, such as E2BIG for a variable above 128 KiB.
  }).catch((error: unknown) => notStarted(name, error))

const notStarted = (name: string, error: unknown): ProgramFailure => ({
  reason: `exec: "${name}": ${errnoText(error)}`,
  exit: 1,
})
