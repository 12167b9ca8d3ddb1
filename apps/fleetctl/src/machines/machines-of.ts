/** Where is a unit? */

import type { FleetClient, FleetUnit } from '@cluster/fleet-api'
import { isGlobal } from '@cluster/fleet-ops'

/** The machines that have a unit, or could not load it; of a scheduled one only where it is placed. */
export async function machinesOf(
  fleet: FleetClient,
  { name, options, machineId }: FleetUnit,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const machines = (await fleet.listStates({ unit: name }, signal)).map((state) => state.machineId)
  return isGlobal(name, options) ? machines : machines.filter((id) => id === machineId)
}
