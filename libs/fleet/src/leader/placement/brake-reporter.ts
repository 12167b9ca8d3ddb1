/**
 * Reports whether the brake keeps units from moving after a mass loss of machines: to the log, and to the registry,
 * where every API server and the next leader read it.
 */

import type { Revision } from '@cluster/kv'
import { renderBrakeReason } from '@cluster/scheduler/internal'
import type { ControllerContext } from '../../controller.ts'
import type { ClusterView } from '../../registry/cluster-view.ts'
import { encodeRescheduleBrake, type RescheduleBrakeState } from '../../registry/codec.ts'
import type { RescheduleBrakeVerdict } from './brake-tracker.ts'
import type { PlacedUnitCounts } from './incremental-plan.ts'

/** @param onWrite called with the revision of each write */
export function createRescheduleBrakeReporter(context: ControllerContext, onWrite: (revision: Revision) => void) {
  const { registry, events, clock } = context
  let loggedMachines = ''
  return {
    /** Logs when the reschedule brake engages, applies to a different set of lost machines, or disengages. */
    log({ state, wasReleased }: RescheduleBrakeVerdict): void {
      if (state.kind === 'held') {
        const machines = state.reason.lostMachines
        const isNews = loggedMachines !== machines.join()
        loggedMachines = machines.join()
        events.brakeHolds({ text: renderBrakeReason(state.reason), machines, units: state.reason.wouldMove }, isNews)
      } else if (state.kind === 'idle') {
        const how = wasReleased ? 'somebody released it' : 'the machines are back'
        if (loggedMachines !== '') events.brakeEnds({ how })
        loggedMachines = ''
      }
    },
    /** Stores whether rescheduling is paused (`brake/held`), and prunes `brake/release`. Call it only on the leader. */
    async publish(
      view: ClusterView,
      { state }: RescheduleBrakeVerdict,
      unitsOn: PlacedUnitCounts['on'],
      signal: AbortSignal,
    ) {
      if (state.kind !== 'as-before') {
        const sinceMs = view.brake?.sinceMs ?? Math.floor(clock.nowMs())
        const record = state.kind === 'held' ? { ...state.reason, sinceMs } : undefined
        if (!isSameRecord(record, view.brake)) {
          const written = await registry.engine.keys.brake().set(record, { signal })
          if (written.ok) onWrite(written.value)
        }
      }
      // An operator's permission to move units off a lost machine ends when that machine returns or has no units left.
      const release = view.brakeRelease
      if (release === undefined) return
      const left = release.machines.filter((id) => !view.machines.has(id) && unitsOn.has(id))
      if (left.length > 0 && release.machines.every((id) => !view.machines.has(id))) return
      const narrowed = await registry.engine.narrowBrakeRelease(release, left, signal)
      if (narrowed.ok) onWrite(narrowed.value)
    },
    /** Forgets what was logged, because another machine is the leader. */
    reset(): void {
      loggedMachines = ''
    },
  }
}

const isSameRecord = (one: RescheduleBrakeState | undefined, other: RescheduleBrakeState | undefined): boolean =>
  (one && encodeRescheduleBrake(one)) === (other && encodeRescheduleBrake(other))
