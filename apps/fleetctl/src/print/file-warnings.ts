/** Prints the warnings of the units that have written a directory's files on a machine. */
import type { FleetUnit } from '@cluster/fleet-api'
import type { FleetContext } from '../context.ts'
import { printStderr } from './messages.ts'

/** Reads the log of each `NAME-files.service` among the units, and ignores the others. */
export async function printFileWarnings(
  context: FleetContext,
  units: readonly Pick<FleetUnit, 'name' | 'options'>[],
): Promise<void> {
  for (const { name: unit, options } of units) {
    if (!/-files(?:@.+)?\.service$/.test(unit) || !options.some(({ name }) => name === 'StandardInputData')) continue
    const { readFileWriterWarnings } = await import('../files/quadlet-files.ts')
    for (const warning of await readFileWriterWarnings(context, unit))
      printStderr(context, `${unit}: warning: ${warning}`)
  }
}
