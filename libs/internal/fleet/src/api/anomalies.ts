/** `anomalies`, an extension of fleet's API: the faults that the lists of machines, units and states do not show. */
import type { FleetAnomalies } from '@cluster/fleet-api'
import type { ClusterView } from '../registry/cluster-view.ts'
import type { RouteHandler } from './context.ts'
import { valuesByKeyOrder } from './pages.ts'

export const getAnomalies: RouteHandler<'anomalies'> = async ({ readView }, { signal }) =>
  toAnomalies(await readView(1, signal))

export function toAnomalies({ machines, records, unreadableUnits }: ClusterView): FleetAnomalies {
  const sorted = valuesByKeyOrder(machines)
  const unreached = sorted.flatMap(({ id, unreached = [] }) => unreached.map((each) => ({ machineId: id, ...each })))
  return {
    duplicateMachines: [...records.duplicateMachine]
      .filter(([machineId]) => machines.has(machineId))
      .map(([machineId, { publicIp }]) => ({ machineId, primaryIp: publicIp })),
    staleMachines: sorted.flatMap(({ id, isStale }) => (isStale ? [id] : [])),
    unreachedMembers: unreached.length === 0 ? undefined : unreached,
    unreadableUnits: valuesByKeyOrder(unreadableUnits).map(({ name, problem }) => ({ name, problem })),
  }
}
