/**
 * The leader notes the machines that refuse a unit: they have a unit of that name themselves, or lack something for its
 * first start. The engine then moves the unit on. The note is stored, because the machine's report vanishes when the
 * unit has left.
 */
import type { RegistryChange } from '../../observed-cluster.ts'
import type { ClusterView } from '../../registry/cluster-view.ts'
import { withCompanions } from '../../registry/data-copies.ts'
import { isRefusedBy } from '../../registry/view-constraints.ts'
import type { LeaderLoop } from '../context.ts'

/** A unit that so many machines refuse probably runs on none, so it stays on the next one and shows the reason. */
export const refusalsMax = 8
const refusalTtlSeconds = 3600
const checkEveryMs = 60_000

export const recordRefusals: LeaderLoop = ({ registry, signal, reconcile }, first) => {
  /** Units that a machine may refuse. */
  const suspects = new Set(first.states.keys())
  const onChange = ({ keys }: RegistryChange, view: ClusterView): boolean => {
    for (const key of keys) {
      if (key.kind !== 'unit-state') continue
      // A companion that was starting may have kept the home until now.
      const units = view.records.unitData.get(key.unit)?.firstStart ? withCompanions(view, key.unit) : [key.unit]
      for (const unit of units) if (isRefusedBy(view, unit, key.machine)) suspects.add(unit)
    }
    return suspects.size > 0
  }
  const round = async (view: ClusterView): Promise<number> => {
    for (const name of [...suspects]) {
      const [machine = '', before] = [view.units.get(name)?.machine, view.records.refusals.get(name)]
      const known = before?.machines ?? []
      if (!isRefusedBy(view, name, machine) || known.includes(machine) || known.length >= refusalsMax)
        suspects.delete(name)
      else {
        const key = registry.engine.keys.refusals(name)
        await key.put(
          { machines: [...known, machine] },
          { onlyIf: key.holds(before), ttlSeconds: refusalTtlSeconds, signal },
        )
      }
    }
    return checkEveryMs
  }
  return reconcile({ round, onChange })
}
