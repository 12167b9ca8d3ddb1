/** Reads all units, unit states and machines from the API, as input for `why` and `what-if`. */

import {
  catchUnsupportedRoute,
  type FleetClient,
  type FleetHomes,
  type FleetSteps,
  type FleetUnit,
  type FleetUnitState,
} from '@cluster/fleet-api/browser'
import { emptyOnError, type OpsContext } from '../context.ts'
import { type ClusterSnapshot, toClusterSnapshot } from './cluster-snapshot.ts'
import { isMachineUp, type MachineDetails, type MachinesById, machinesById } from './machine-label.ts'

/** A {@link ClusterSnapshot} with the API's full records of machines and unit states. */
export type FleetSnapshot = Omit<ClusterSnapshot, 'states'> & {
  /** The machines that are up. */
  readonly machines: MachinesById
  /** All machines, also those that are down. Use these to find and to label machines. */
  readonly knownMachines: MachinesById
  readonly states: readonly FleetUnitState[]
}

/** Lists all units, unit states, machines and homes, in parallel requests. `steps` names the spares. @throws FleetApiError */
export async function readSnapshot(
  fleet: FleetClient,
  signal?: AbortSignal,
  steps?: FleetSteps,
): Promise<FleetSnapshot> {
  const [units, states, known, homes] = await Promise.all([
    fleet.listUnits(signal),
    fleet.listStates({}, signal),
    listKnownMachines(fleet, signal),
    catchUnsupportedRoute(fleet.listHomes(signal)),
  ])
  return toFleetSnapshot(units, known, states, homes === 'unsupported' ? undefined : homes, steps)
}

/** Builds a snapshot from the API's lists. @param known all machines, also those that are down */
export function toFleetSnapshot(
  units: readonly FleetUnit[],
  known: readonly MachineDetails[],
  states: readonly FleetUnitState[] = [],
  homes?: FleetHomes,
  steps?: FleetSteps,
): FleetSnapshot {
  const spares = steps?.groups.flatMap((group) => group.spares ?? [])
  const up = known.filter(isMachineUp)
  return {
    ...toClusterSnapshot(units, up, states, homes, spares),
    states,
    machines: machinesById(up),
    knownMachines: machinesById(known),
  }
}

/** Lists all machines, also those that are down. An original fleetd knows only those that are up. @throws FleetApiError */
export const readKnownMachines = async ({ fleet, signal }: OpsContext): Promise<MachinesById> =>
  machinesById(await listKnownMachines(fleet, signal))

/** {@link readKnownMachines} for output that can do without names: it is empty if the request fails. */
export const readKnownMachinesOrNone = async ({ fleet, signal }: OpsContext): Promise<MachinesById> =>
  machinesById(await emptyOnError(listKnownMachines(fleet, signal)))

async function listKnownMachines(fleet: FleetClient, signal?: AbortSignal): Promise<readonly MachineDetails[]> {
  const known = await catchUnsupportedRoute(fleet.listKnownMachines(signal))
  return known === 'unsupported' ? await fleet.listMachines(signal) : known
}

/** Lists the machines that are up, by ID. @throws FleetApiError */
export const readMachines = async ({ fleet, signal }: OpsContext): Promise<MachinesById> =>
  machinesById(await fleet.listMachines(signal))
