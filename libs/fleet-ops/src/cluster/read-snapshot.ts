/** Reads all units, unit states and machines from the API, as input for `why` and `what-if`. */

import type { FleetClient } from '@cluster/fleet-api'
import { type OpsContext, unlessFailed } from '../context.ts'
import { type FleetSnapshot, toFleetSnapshot } from './cluster-snapshot.ts'
import { type MachinesById, machinesById } from './machine-label.ts'

/** Lists all steps, units, unit states, machines and homes. @throws FleetApiError */
export async function readSnapshot(fleet: FleetClient, signal?: AbortSignal): Promise<FleetSnapshot> {
  // In this order, a step that is over has moved its unit in the snapshot.
  const steps = await fleet.listSteps(signal)
  const [units, states, known, homes] = await Promise.all([
    fleet.listUnits(signal),
    fleet.listStates({}, signal),
    readKnownMachines({ fleet, signal }),
    fleet.listHomes(signal),
  ])
  return toFleetSnapshot(units, [...known.values()], states, homes, steps)
}

/** Lists all machines, also those that are down. @throws FleetApiError */
export const readKnownMachines = async ({ fleet, signal }: OpsContext): Promise<MachinesById> =>
  machinesById(await fleet.listKnownMachines(signal))

/** {@link readKnownMachines} for output that can do without names: it is empty if the request fails. */
export const readKnownMachinesOrNone = async (context: OpsContext): Promise<MachinesById> =>
  (await unlessFailed(readKnownMachines(context))) ?? new Map()

/** Lists the machines that are up, by ID. @throws FleetApiError */
export const readMachines = async ({ fleet, signal }: OpsContext): Promise<MachinesById> =>
  machinesById(await fleet.listMachines(signal))
