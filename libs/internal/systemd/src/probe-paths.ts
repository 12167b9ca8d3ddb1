/** Tells which paths of this machine exist, for `CreateHostPath=`. */

import { type PathState, pathStates, SystemdError } from '@cluster/unit-manager'
import { captureTransientUnit } from './run-as-unit.ts'

const script =
  'for p; do if [ ! -e "$p" ]; then echo missing; elif [ -z "$(find -H "$p" -maxdepth 0 -empty)" ]; then echo filled; else echo empty; fi; done'

/**
 * The state of each absolute path. A transient unit looks, because a sandboxed daemon cannot see into private
 * directories, and a dead network mount would block one of its threads.
 *
 * @throws SystemdError `systemd/refused`
 */
export async function probePaths(
  paths: readonly string[],
  signal: AbortSignal,
  capture = captureTransientUnit,
): Promise<readonly PathState[]> {
  const output = await capture(['/bin/sh', '-c', script, 'sh', ...paths], signal)
  if (!output.ok) throw new SystemdError('systemd/refused', `the paths cannot be checked: ${output.error}`)
  return output.value.split('\n').flatMap((line) => pathStates.filter((state) => state === line))
}
