/** A client of this fleetd's own API that reads the watched view of the registry, and so puts no load on the store. */
import type { FleetClient } from '@cluster/fleet-api'
import { createFleetClient, createInProcessTransport } from '@cluster/fleet-api'
import { FleetError } from '../errors.ts'
import type { ObservedCluster } from '../observed-cluster.ts'
import type { ClusterView } from '../registry/cluster-view.ts'
import type { ApiContext } from './context.ts'
import { knownMachines } from './inventory.ts'
import { toFleetMachine } from './machines.ts'
import { createApi } from './router.ts'
import { allStates } from './states.ts'
import { toFleetUnit } from './units.ts'
import { usageOf } from './usage.ts'

/** The lists skip pagination and JSON, which take most of the time in a large cluster. They are in no particular order. */
export function createCachedClient(options: ApiContext, observed: Pick<ObservedCluster, 'view'>): FleetClient {
  const readView = async (): Promise<ClusterView> => {
    const view = observed.view()
    if (view === undefined) throw new FleetError('fleet/silent-store', 'the watch of the store is interrupted')
    return view
  }
  return {
    ...createFleetClient('this fleetd', createInProcessTransport(createApi({ ...options, readView }))),
    listMachines: async () => [...(await readView()).machines.values()].map(toFleetMachine),
    listKnownMachines: async () => knownMachines(await readView()),
    listUnits: () => readView().then((view) => [...view.units.values()].map((unit) => toFleetUnit(view, unit, 'list'))),
    listUsage: async () => (options.readUsage ? usageOf(await readView(), options.readUsage) : []),
    listStates: async ({ unit, machineId } = {}) =>
      allStates(await readView()).filter(
        (state) => state.name === (unit ?? state.name) && state.machineId === (machineId ?? state.machineId),
      ),
  }
}
