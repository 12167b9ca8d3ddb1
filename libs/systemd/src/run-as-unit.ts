/**
 * Runs a program to its end as a unit of its own. A daemon that is locked in must not start podman itself: it would find that
 * it may not mount anything, and remember that for all others.
 */
import { execFile } from 'node:child_process'

/** What the program said if it failed. */
export type RunCommand = (argv: readonly string[]) => Promise<string | undefined>

/** An image may have gigabytes. */
const timeoutMs = 3_600_000

export const runAsTransientUnit: RunCommand = (argv) =>
  new Promise((resolve) => {
    // systemd would read $ as one of its own variables.
    const words = [
      '--quiet',
      '--collect',
      '--wait',
      '--pipe',
      '--',
      ...argv.map((word) => word.replaceAll('$', '$$$$')),
    ]
    execFile('systemd-run', words, { timeout: timeoutMs, maxBuffer: 64 * 1024 * 1024 }, (error, _stdout, stderr) =>
      resolve(error === null ? undefined : stderr || error.message),
    )
  })
