/** The timers of a cluster, with their last and next runs. */
import type { FleetUnit, FleetUnitState, JobResult } from '@cluster/fleet-api'
import { describeInterruption } from '@cluster/fleet-api'
import { triggeredUnitName } from '@cluster/unit-file/internal'
import { isGlobalUnit } from './cluster-snapshot.ts'

/** A timer on one machine. Times are milliseconds since 1970. */
export type TimerStatus = {
  readonly name: string
  /** The unit that it starts. */
  readonly activates: string
  /** Absent if it has no machine. */
  readonly machineId: string | undefined
  /** Absent if it is stopped, has elapsed for good, or waits for its unit to end. */
  readonly nextMs: number | undefined
  readonly lastMs: number | undefined
  /** How the last run of its unit went, also on an earlier machine; absent if there was none. */
  readonly result: 'running' | JobResult['result'] | undefined
  /** With `failed` and `interrupted`: why. */
  readonly reason: string | undefined
}

/** One entry for each timer that should be loaded, and for each machine of a global one; the next to elapse first. */
export function listTimers(units: readonly FleetUnit[], states: readonly FleetUnitState[]): readonly TimerStatus[] {
  const byPlace = new Map(states.map((state) => [`${state.name} ${state.machineId}`, state]))
  const byName = new Map(units.map((unit) => [unit.name, unit]))
  const timers = units.flatMap(({ name, options, targetState, machineId: placedOn }) => {
    const activates = name.endsWith('.timer') ? triggeredUnitName(name, options) : undefined
    if (activates === undefined || targetState === 'inactive') return []
    const global = isGlobalUnit(name, options) ? states.filter((state) => state.name === name) : []
    return (global.length > 0 ? global.map(({ machineId }) => machineId) : [placedOn]).map((machineId): TimerStatus => {
      const { nextElapseMs, lastTriggerMs } = byPlace.get(`${name} ${machineId}`)?.report?.timer ?? {}
      const stored = byName.get(activates)?.lastRuns?.find((run) => global.length === 0 || run.machineId === machineId)
      const outcome = outcomeOf(byPlace.get(`${activates} ${machineId}`), stored)
      return { name, activates, machineId, nextMs: nextElapseMs, lastMs: lastTriggerMs, ...outcome }
    })
  })
  return timers.sort((one, other) => (one.nextMs ?? Number.MAX_VALUE) - (other.nextMs ?? Number.MAX_VALUE))
}

/** Only the leader's record knows of an interruption, and of a run before a move or a reboot. */
function outcomeOf(
  state: FleetUnitState | undefined,
  stored: JobResult | undefined,
): Pick<TimerStatus, 'result' | 'reason'> {
  const result = state && resultOf(state)
  if (stored === undefined || result === 'running' || (result !== undefined && stored.result !== 'interrupted'))
    return { result, reason: result === 'failed' ? state?.report?.reason?.text : undefined }
  return {
    result: stored.result,
    reason: stored.result === 'interrupted' ? describeInterruption(stored.cause) : stored.reason,
  }
}

function resultOf({ activeState, subState, report }: FleetUnitState): TimerStatus['result'] {
  if (activeState === 'failed' || subState === 'auto-restart') return 'failed'
  if (activeState !== 'inactive') return subState === 'exited' ? 'success' : 'running'
  if (report?.reason !== undefined) return 'failed'
  return report?.invocation === undefined ? undefined : 'success'
}
