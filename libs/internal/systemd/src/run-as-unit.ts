/**
 * Runs a command as a transient unit and waits for it. A sandboxed daemon must not run podman directly: podman would
 * detect that it cannot mount, and cache that result for all other users.
 */

import { execFile } from 'node:child_process'
import { err, ok, type Result } from '@cluster/prelude'
import { escapeVariables } from '@cluster/unit-file/internal'

/** Resolves to undefined on success, and to the error output on failure. */
export type CommandRunner = (argv: readonly string[], signal?: AbortSignal) => Promise<string | undefined>

/** One hour, because the command may pull a container image of several gigabytes. */
const timeoutMs = 3_600_000

export const runAsTransientUnit: CommandRunner = async (argv, signal) => {
  const result = await captureTransientUnit(argv, signal)
  return result.ok ? undefined : result.error
}

/** Resolves to the output on success, and to the error output on failure. */
export const captureTransientUnit = (argv: readonly string[], signal?: AbortSignal): Promise<Result<string, string>> =>
  new Promise((resolve) => {
    const words = ['--quiet', '--collect', '--wait', '--pipe', '--', ...argv.map(escapeVariables)]
    execFile(
      'systemd-run',
      words,
      { timeout: timeoutMs, signal, maxBuffer: 64 * 1024 * 1024 },
      (error, stdout, stderr) => resolve(error === null ? ok(stdout) : err(stderr || error.message)),
    )
  })
