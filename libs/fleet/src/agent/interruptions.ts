/** A unit that lost its permit has not ended by itself. It is started again, and so are the units that ended with it. */
import { isUp, type UnitRuntime } from '@cluster/unit-manager'
import type { ClusterView } from '../registry/cluster-view.ts'
import type { Claims } from './claims.ts'
import { requiredUnits } from './unit-dependencies.ts'
import type { UnitRecords } from './unit-record.ts'

/** Counts such units as not launched, so that the planner starts them. */
export function noteInterruptions(
  records: UnitRecords,
  runtimes: ReadonlyMap<string, UnitRuntime>,
  { units }: ClusterView,
  claimOf: Claims['of'],
): void {
  const startAgain = (unit: string): void => {
    const record = records.of(unit)
    const runtime = runtimes.get(unit)
    if (runtime === undefined || isUp(runtime) || record.hasStartJob || units.get(unit)?.ended !== undefined) return
    if (record.progress?.state === 'launched') record.progress = { state: 'loaded', hash: record.progress.hash }
  }
  for (const [unit, runtime] of runtimes) {
    if (runtime.atMostOne === undefined) continue
    const record = records.of(unit)
    const isInterrupted = runtime.atMostOne.wasInterrupted && !isUp(runtime)
    if (isInterrupted) startAgain(unit)
    // Once only: one of them may be down for a reason of its own.
    const wasResumed = record.isResumed
    record.isResumed = isInterrupted && claimOf(unit).kind === 'held'
    if (wasResumed || !record.isResumed) continue
    const down = new Set([unit])
    for (const name of down) {
      startAgain(name)
      for (const other of runtimes.keys())
        if (requiredUnits(other, units.get(other)?.options ?? []).includes(name)) down.add(other)
    }
  }
}
