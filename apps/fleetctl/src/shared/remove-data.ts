/** The end of `data remove` and of `destroy --data`: deletes the copies of the preview, and says which are gone. */
import { exitCodes } from '@cluster/cli'
import {
  type DataRemoval,
  describeKeptCopy,
  describeStoredCopy,
  type MachinesById,
  withMachineLabels,
} from '@cluster/fleet-ops/internal'
import type { FleetContext } from '../context.ts'
import { printErrorLines } from '../print/messages.ts'

/** Returns the exit code, which is 1 if a copy stays. With JSON, only the errors are printed. */
export function printRemoval(
  context: FleetContext,
  { removed, kept }: DataRemoval,
  machines: MachinesById,
  output: string,
) {
  for (const copy of output === 'json' ? [] : removed)
    context.io.stdout.write(`${withMachineLabels(`Deleted ${describeStoredCopy(copy)}`, machines)}\n`)
  if (kept.length === 0) return exitCodes.done
  return printErrorLines(
    context,
    ...kept.map((copy) => withMachineLabels(describeKeptCopy(copy), machines)),
    'If you delete a copy by hand, run "fleetctl data remove" again, so that the cluster forgets it',
  )
}
