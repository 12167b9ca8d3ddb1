/** The cluster as the API lists it, read once, for advice. */

import type { FleetClient, FleetUnitState } from '@cluster/fleet-api'
import { type ClusterPicture, pictureOf } from '@cluster/fleet-ops'
import { type Machines, machinesById } from '../print/machine-cell.ts'

export type FleetPicture = Omit<ClusterPicture, 'states'> & {
  readonly machines: Machines
  readonly states: readonly FleetUnitState[]
}

/** All units, their states and machines; throws what the client throws. */
export async function readPicture(fleet: FleetClient, signal: AbortSignal): Promise<FleetPicture> {
  const [units, states, machines] = await Promise.all([
    fleet.listUnits(signal),
    fleet.listStates({}, signal),
    fleet.listMachines(signal),
  ])
  return { ...pictureOf(units, machines, states), states, machines: machinesById(machines) }
}

/** What machines say of one unit. */
export const statesOf = ({ states }: Pick<FleetPicture, 'states'>, unit: string): readonly FleetUnitState[] =>
  states.filter(({ name }) => name === unit)
