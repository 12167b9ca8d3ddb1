/** Reads all units, unit states and machines from the API, as input for `why` and `what-if`. */

import type { FleetClient, FleetUnitState } from '@cluster/fleet-api/browser'
import type { OpsContext } from '../context.ts'
import { type ClusterSnapshot, toClusterSnapshot } from './cluster-snapshot.ts'
import { type MachinesById, machinesById } from './machine-label.ts'

/** A {@link ClusterSnapshot} with the API's full records of machines and unit states. */
export type FleetSnapshot = Omit<ClusterSnapshot, 'states'> & {
  readonly machines: MachinesById
  readonly states: readonly FleetUnitState[]
}

/** Lists all units, unit states and machines, in three parallel requests. @throws FleetApiError */
export async function readSnapshot(fleet: FleetClient, signal?: AbortSignal): Promise<FleetSnapshot> {
  const [units, states, machines] = await Promise.all([
    fleet.listUnits(signal),
    fleet.listStates({}, signal),
    fleet.listMachines(signal),
  ])
  return { ...toClusterSnapshot(units, machines, states), states, machines: machinesById(machines) }
}

/** Lists the machines that are up, by ID. @throws FleetApiError */
export const readMachines = async ({ fleet, signal }: OpsContext): Promise<MachinesById> =>
  machinesById(await fleet.listMachines(signal))

/** The states of one unit: one for each machine that has it. */
export const statesForUnit = ({ states }: Pick<FleetSnapshot, 'states'>, unit: string): readonly FleetUnitState[] =>
  states.filter(({ name }) => name === unit)
