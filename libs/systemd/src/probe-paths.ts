/** Tells which paths of this machine exist, for `CreateHostPath=`. */
import { SystemdError } from '@cluster/unit-manager'
import { captureTransientUnit } from './run-as-unit.ts'

const script =
  'for p; do if [ ! -e "$p" ]; then echo 0; elif [ -z "$(find -H "$p" -maxdepth 0 -empty)" ]; then echo 2; else echo 1; fi; done'

/**
 * For each absolute path: 0 if it is missing, 1 if it is empty, and otherwise 2. A transient unit looks, because a
 * sandboxed daemon cannot see into private directories, and a dead network mount would block one of its threads.
 *
 * @throws SystemdError `systemd/refused`
 */
export async function probePaths(
  paths: readonly string[],
  signal: AbortSignal,
  capture = captureTransientUnit,
): Promise<readonly number[]> {
  const output = await capture(['/bin/sh', '-c', script, 'sh', ...paths], signal)
  if (!output.ok) throw new SystemdError('systemd/refused', `the paths cannot be checked: ${output.error}`)
  return output.value.trim().split('\n').map(Number)
}
