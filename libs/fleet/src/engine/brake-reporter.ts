/** Reports the brake's state: to the log, and to the registry, where every API and the next leader read it. */
import type { Revision } from '@cluster/kv'
import type { Clock } from '@cluster/prelude'
import { brakeText } from '@cluster/scheduler'
import type { FleetEvents } from '../events.ts'
import type { ClusterView } from '../registry/cluster-view.ts'
import { type BrakeRecord, encodeBrakeRecord } from '../registry/codec.ts'
import type { EngineWrites } from '../registry/engine-writes.ts'
import type { BrakeVerdict } from './brake-tracker.ts'

export type BrakeReporter = {
  /** Logs when the brake begins to hold, holds other machines, or lets go. */
  readonly log: (verdict: BrakeVerdict) => void
  /** Updates `brake/held` and `brake/release`. Call it only on the leader. */
  readonly publish: (
    view: ClusterView,
    verdict: BrakeVerdict,
    unitsOn: ReadonlyMap<string, number>,
    signal: AbortSignal,
  ) => Promise<void>
  /** Forgets what was logged, because another machine is the leader. */
  readonly reset: () => void
}

export type BrakeReporterOptions = {
  readonly registry: Pick<EngineWrites, 'writeBrake' | 'narrowBrakeRelease'>
  readonly events: Pick<FleetEvents, 'brakeHolds' | 'brakeEnds'>
  readonly clock: Clock
  /** Called with the revision of each write. */
  readonly onWrite: (revision: Revision) => void
}

export function createBrakeReporter({ registry, events, clock, onWrite }: BrakeReporterOptions): BrakeReporter {
  let loggedMachines = ''
  return {
    log({ state, wasReleased }) {
      if (state.kind === 'held') {
        const machines = state.reason.lostMachines
        const isNews = loggedMachines !== machines.join()
        loggedMachines = machines.join()
        events.brakeHolds({ text: brakeText(state.reason), machines, units: state.reason.wouldMove }, isNews)
      } else if (state.kind === 'idle') {
        const how = wasReleased ? 'somebody released it' : 'the machines are back'
        if (loggedMachines !== '') events.brakeEnds({ how })
        loggedMachines = ''
      }
    },
    async publish(view, { state }, unitsOn, signal) {
      if (state.kind !== 'as-before') {
        const sinceMs = view.brake?.sinceMs ?? clock.nowMs()
        const record = state.kind === 'held' ? { ...state.reason, sinceMs } : undefined
        if (!isSameRecord(record, view.brake)) {
          const revision = await registry.writeBrake(record, signal)
          if (revision !== undefined) onWrite(revision)
        }
      }
      // A release applies to a machine only until it returns or has no units left.
      const release = view.brakeRelease
      if (release === undefined) return
      const left = release.machines.filter((id) => !view.machines.has(id) && unitsOn.has(id))
      if (left.length > 0 && release.machines.every((id) => !view.machines.has(id))) return
      const narrowed = await registry.narrowBrakeRelease(release, left, signal)
      if (narrowed.ok) onWrite(narrowed.value)
    },
    reset() {
      loggedMachines = ''
    },
  }
}

const isSameRecord = (one: BrakeRecord | undefined, other: BrakeRecord | undefined): boolean =>
  (one && encodeBrakeRecord(one)) === (other && encodeBrakeRecord(other))
