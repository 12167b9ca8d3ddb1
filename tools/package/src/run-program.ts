/** Runs the programs of the host that make archives. */
import { execFileSync } from 'node:child_process'
import { PackageError } from './errors.ts'

/**
 * Runs a program that must succeed, and returns its stdout.
 *
 * @throws PackageError `package/no-program`
 */
export function runProgram(
  program: 'dpkg-deb' | 'tar',
  args: readonly string[],
  variables: Readonly<Record<string, string>> = {},
): string {
  try {
    const env = { ...process.env, ...variables }
    return execFileSync(program, args, { stdio: ['ignore', 'pipe', 'inherit'], encoding: 'utf8', env })
  } catch (cause) {
    if (!(cause instanceof Error && 'code' in cause && cause.code === 'ENOENT')) throw cause
    throw new PackageError('package/no-program', `the program ${program} is missing`, {
      hint: `install the package ${program.replace('-deb', '')}, which most distributions have`,
      cause,
    })
  }
}
