/**
 * A machine that is not in the cluster, because another live one has its ID, may run copies of units that run
 * elsewhere. This decides which ones to end. Pure.
 */
import { hasEnded, type UnitRuntime } from '@cluster/unit-manager'
import type { ClusterView } from '../registry/cluster-view.ts'
import type { Step } from './round-plan.ts'

/**
 * Tasks that end copies. Units that are placed on the ID in question are copies only if the other machine says that it
 * runs them itself: a second daemon on the very same machine must not end what the first one runs.
 */
export function unloadDuplicates(
  runtimes: ReadonlyMap<string, UnitRuntime>,
  { units, machines, states }: ClusterView,
  ownId: string,
): readonly Step[] {
  return [...runtimes].flatMap(([unit, { invocationId }]) => {
    const place = units.get(unit)?.machine
    if (place === undefined || !machines.has(place)) return []
    if (place === ownId) {
      const state = states.get(unit)?.get(ownId)
      const other = state?.report?.invocation
      if (state === undefined || hasEnded(state.activeState) || other === undefined || other === invocationId) return []
    }
    return [{ kind: 'unload', unit, reason: `machine ${place} has it, and this machine is not in the cluster` }]
  })
}
