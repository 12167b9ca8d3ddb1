/** Restarts `AtMostOne=true` units that were stopped because their permit expired, and the units that depend on them. */
import { isUp, type UnitRuntime } from '@cluster/unit-manager'
import type { ClusterView } from '../registry/cluster-view.ts'
import type { Claims } from './claims.ts'
import type { ManagedUnits } from './managed-units.ts'
import { requiredUnits } from './unit-dependencies.ts'

/** Marks such units as interrupted, so that the planner starts them again. */
export function observeInterruptions(
  managed: ManagedUnits,
  runtimes: ReadonlyMap<string, UnitRuntime>,
  { units }: ClusterView,
  claimOf: Claims['of'],
): void {
  const interrupt = (unit: string): void => {
    const runtime = runtimes.get(unit)
    if (runtime === undefined || isUp(runtime) || units.get(unit)?.ended !== undefined) return
    managed.dispatch(unit, { type: 'interrupted' })
  }
  for (const [unit, runtime] of runtimes) {
    if (runtime.atMostOne === undefined) continue
    const isInterrupted = runtime.atMostOne.wasInterrupted && !isUp(runtime)
    if (isInterrupted) interrupt(unit)
    const wasResumed = managed.get(unit).isResumed
    const isResumed = isInterrupted && claimOf(unit).kind === 'held'
    managed.dispatch(unit, { type: 'permit-checked', isResumed })
    // Dependents are restarted only once: one of them may be down for a reason of its own.
    if (wasResumed || !isResumed) continue
    const down = new Set([unit])
    for (const name of down) {
      interrupt(name)
      for (const other of runtimes.keys())
        if (requiredUnits(other, units.get(other)?.options ?? []).includes(name)) down.add(other)
    }
  }
}
