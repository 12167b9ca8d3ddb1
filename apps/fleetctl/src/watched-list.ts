/** `--watch`: prints a list again whenever its output changes. */

import { exitCodes } from '@cluster/cli'
import { watchClusterChanges } from '@cluster/fleet-ops/internal'
import type { FleetContext } from './context.ts'

/**
 * Reprints the list on each change, until interrupted or the arguments prove invalid. Survives an unreachable fleetd.
 */
export async function watchList(
  list: (context: FleetContext) => Promise<number>,
  context: FleetContext,
): Promise<number> {
  const { io } = context
  let shown: string | undefined
  for await (const _ of watchClusterChanges(context)) {
    const written = { stdout: '', stderr: '' }
    const keeping = (name: keyof typeof written) => ({
      ...io[name],
      write: (text: string) => {
        written[name] += text
      },
    })
    const kept = { ...io, stdout: keeping('stdout'), stderr: keeping('stderr') }
    const exitCode = await list({ ...context, io: kept })
    if (exitCode === exitCodes.usage) {
      io.stderr.write(written.stderr)
      return exitCode
    }
    const text = written.stdout + written.stderr
    if (text !== shown) {
      if (io.stdout.clear !== undefined) io.stdout.clear()
      else if (shown !== undefined) io.stdout.write('\n')
      io.stdout.write(written.stdout)
      io.stderr.write(written.stderr)
      shown = text
    }
  }
  return exitCodes.done
}
