/** `--watch` of the lists: the list again, each time that it is another one. */

import { exitCodes } from '@cluster/cli'
import { clusterChanges } from '@cluster/fleet-ops'
import type { FleetContext } from './context.ts'

/** Until somebody ends it. A fleetd that is away for a while ends nothing. */
export async function watch(list: (context: FleetContext) => Promise<number>, context: FleetContext): Promise<number> {
  const { io } = context
  let shown: string | undefined
  for await (const _ of clusterChanges(context)) {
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
