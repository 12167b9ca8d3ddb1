/** The outcome of a stop or unload, from the published states. Source: docs/rules/fleet.md §10.3, trap 23. Pure. */
import { type FleetUnitState, hasTakenOrder, type UnitReason } from '@cluster/fleet-api/browser'
import { hasReached, isActive, isUnchanged, staleStateMs, type UnitStatus } from './unit-status.ts'

export type StopOutcome =
  | { readonly kind: 'stopped' }
  /** Global, and on original machines, which do not tell how far they are. */
  | { readonly kind: 'unknown' }
  /** systemd would not, or could not: these machines still run it. */
  | { readonly kind: 'failed'; readonly states: readonly FleetUnitState[] }

/** What is known of a stop before its outcome. */
export type ExpectedStop = {
  readonly targetState: 'loaded' | 'inactive'
  readonly isGlobal: boolean
  /** The states from before. */
  readonly before: readonly FleetUnitState[]
  /** ID of the order that stops it; absent where the target state does. */
  readonly order?: string | undefined
}

/**
 * What came of a stop so far. A unit that no machine has is stopped, too: it can never be loaded where none qualifies.
 *
 * @returns `undefined` while a machine is still at it
 */
export function checkStop(
  { targetState, isGlobal, before, order }: ExpectedStop,
  status: UnitStatus,
  elapsedMs: number,
): StopOutcome | undefined {
  const { unit, states } = status
  const ends = states.map((state) => {
    const own = before.find(({ machineId }) => machineId === state.machineId)
    const isFromBefore =
      order === undefined ? elapsedMs < staleStateMs && isUnchanged(own, state) : !hasTakenOrder(state.report, order)
    // Something may have started it again before anybody looked: a socket with a client that waits.
    const isAgain = own !== undefined && own.report?.invocation !== state.report?.invocation
    return isAgain && isActive(state) && hasDoneStop(state)
      ? { state: { ...state, report: { ...state.report, reason: startedAgain } }, end: 'failed' as const }
      : { state, end: endOfStop(state, isFromBefore) }
  })
  if (ends.some(({ end }) => end === undefined)) return undefined
  const failed = ends.flatMap(({ state, end }) => (end === 'failed' ? [state] : []))
  if (failed.length > 0) return { kind: 'failed', states: failed }
  if (isGlobal || unit === undefined) {
    if (states.some(({ report }) => report === undefined)) return { kind: 'unknown' }
    return targetState === 'loaded' || states.length === 0 ? { kind: 'stopped' } : undefined
  }
  const isNowhere = unit.currentState === 'inactive' && unit.machineId === undefined
  return isNowhere || hasReached(targetState, status) ? { kind: 'stopped' } : undefined
}

const startedAgain: UnitReason = { kind: 'started-again', text: 'it has ended, and something has started it again' }

const hasDoneStop = ({ report }: FleetUnitState): boolean =>
  report?.job?.kind === 'stop' && report.job.result === 'done'

/** Of a machine that reports; fleet's own word is all there is of an original one. */
function endOfStop(state: FleetUnitState, isFromBefore: boolean): 'stopped' | 'failed' | undefined {
  const { report } = state
  if (report === undefined || !isActive(state)) return 'stopped'
  const { job } = report
  if (isFromBefore || job?.result === 'running' || hasDoneStop(state)) return undefined
  // A reason beside another job is about the run that is to be stopped.
  return job?.kind === 'stop' ? 'failed' : undefined
}
