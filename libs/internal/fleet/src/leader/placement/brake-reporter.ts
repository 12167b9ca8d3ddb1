/**
 * Reports whether the brake keeps units from moving after a mass loss of machines: to the log, and to the registry,
 * where every API server and the next leader read it.
 */

import { factKey } from '@cluster/rollout'
import { renderBrakeReason } from '@cluster/scheduler/internal'
import { brakeReleaseTtlSeconds } from '../../registry/api-writes.ts'
import type { ClusterView } from '../../registry/cluster-view.ts'
import type { LeaderContext } from '../context.ts'
import type { RescheduleBrakeVerdict } from './brake-tracker.ts'
import type { PlacedUnitCounts } from './incremental-plan.ts'

/** The returned function logs when the brake engages, applies to a different set of lost machines, or disengages. */
export function createBrakeLog(events: LeaderContext['events']) {
  let logged: readonly string[] = []
  return ({ state, wasReleased }: RescheduleBrakeVerdict, view: ClusterView): void => {
    if (state.kind === 'held') {
      const machines = state.reason.lostMachines
      const isNews = logged.join() !== machines.join()
      logged = machines
      events.brakeHolds({ text: renderBrakeReason(state.reason), machines, units: state.reason.wouldMove }, isNews)
    } else if (state.kind === 'idle') {
      const missing = logged.filter((id) => !view.machines.has(id)).length
      const outcome =
        missing === 0 ? 'the machines are back' : `it no longer waits for the missing machines (${missing})`
      if (logged.length > 0) events.brakeEnds({ how: wasReleased ? 'somebody released it' : outcome })
      logged = []
    }
  }
}

/** Stores whether rescheduling is paused (`brake/held`), and prunes `brake/release`. */
export async function publishBrake(
  { registry, clock, signal }: LeaderContext,
  view: ClusterView,
  { state }: RescheduleBrakeVerdict,
  unitsOn: PlacedUnitCounts['on'],
) {
  if (state.kind !== 'as-before') {
    const sinceMs = view.brake?.sinceMs ?? Math.floor(clock.nowMs())
    const record = state.kind === 'held' ? { ...state.reason, sinceMs } : undefined
    if (factKey(record) !== factKey(view.brake)) await registry.engine.keys.brake().swap(view.brake, record, signal)
  }
  // An operator's permission to move units off a lost machine ends when that machine returns or has no units left.
  const release = view.brakeRelease
  if (release === undefined) return
  const left = release.machines.filter((id) => !view.machines.has(id) && unitsOn.has(id))
  if (left.length > 0 && release.machines.every((id) => !view.machines.has(id))) return
  const key = registry.engine.keys.brakeRelease()
  const options = { onlyIf: key.holds(release), signal }
  if (left.length === 0) await key.delete(options)
  else await key.put({ machines: left }, { ...options, ttlSeconds: brakeReleaseTtlSeconds })
}
