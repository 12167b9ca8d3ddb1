/**
 * The outcome of a start or load on one machine. Our agents report it. Original agents publish only systemd's three
 * states, so the client derives it: docs/rules/fleet.md §3.1, §10.3, trap 22. Pure.
 */
import { type FleetUnitState, hasTakenOrder, type UnitReason } from '@cluster/fleet-api/browser'
import type { UnitOption } from '@cluster/unit-file'
import { isSameState, isUp, staleStateMs } from './unit-status.ts'

export type StartOutcome =
  /** The unit is active: a service runs, a socket listens, a timer waits. After a load: systemd has loaded it. */
  | { readonly kind: 'up' }
  /** The unit ran and exited successfully. */
  | { readonly kind: 'ended' }
  /** systemd skipped the unit because one of its conditions is not met. */
  | { readonly kind: 'skipped' }
  /** `reason` is the last known one, for a state whose report has none. */
  | { readonly kind: 'failed'; readonly reason?: UnitReason | undefined }

/** The request whose outcome is awaited. */
export type ExpectedStart = {
  readonly targetState: 'loaded' | 'launched'
  readonly options: readonly UnitOption[]
  /** States with another hash belong to an older text. */
  readonly expectedHash?: string | undefined
  /** The machine's state before the request. */
  readonly before?: FleetUnitState | undefined
  /** ID of the order that starts the unit; absent if a change of its target state does. */
  readonly order?: string | undefined
  /** Names of the units that are started together with this one. */
  readonly together?: readonly string[] | undefined
  /** How long an original agent has to bring the unit up. */
  readonly originalTimeoutMs: number
}

/** Takes the machine's latest state and the time since fleet reported the unit as launched; `undefined` while pending. */
export type StartChecker = (state: FleetUnitState, elapsedMs: number) => StartOutcome | undefined

/** If a unit fails for lack of another one that is being started with it, allow this long for the agent's retry. */
const dependencyGraceMs = 5000

/** Creates the checker for one unit on one machine. */
export function createStartChecker(expected: ExpectedStart): StartChecker {
  const { targetState, expectedHash, before, order, together = [] } = expected
  const checkOriginal = createOriginalChecker(expected)
  let blockedSinceMs: number | undefined
  return (state, elapsedMs) => {
    const { report, loadState } = state
    if (report === undefined) return targetState === 'loaded' ? { kind: 'up' } : checkOriginal(state, elapsedMs)
    if (expectedHash !== undefined && state.hash !== expectedHash) return undefined
    if (targetState === 'loaded') {
      if (loadState === 'loaded') return { kind: 'up' }
      return elapsedMs < staleStateMs && isSameState(before, state) ? undefined : { kind: 'failed' }
    }
    // An agent takes no order for a unit that it cannot load.
    if (order !== undefined && !hasTakenOrder(report, order))
      return loadState === 'loaded' || elapsedMs < staleStateMs ? undefined : { kind: 'failed' }
    // While the agent's retry is running, the report has no reason, but the start still has the one of its failure.
    const blocker = (report.reason ?? report.start?.reason)?.about
    if (blocker !== undefined && together.includes(blocker)) {
      blockedSinceMs ??= elapsedMs
      if (elapsedMs - blockedSinceMs < dependencyGraceMs) return undefined
    }
    return reportedOutcome(state)
  }
}

function reportedOutcome(state: FleetUnitState): StartOutcome | undefined {
  const { start, reason } = state.report ?? {}
  if (start === undefined || start.status === 'pending') return undefined
  if (start.status === 'failed') return { kind: 'failed', reason: start.reason }
  const { outcome = 'up' } = start
  // The agent never takes `succeeded` back, but a caller that waits late must not hear that a crashed unit is up.
  const hasCrashed = state.activeState === 'failed' || (!isUp(state) && reason !== undefined)
  return outcome === 'up' && hasCrashed ? { kind: 'failed' } : { kind: outcome }
}

/** Whether systemd refused to restart the unit, for example because its new text is invalid, and the old run continues. */
export function isRestartRefused(state: FleetUnitState): boolean {
  const { job, reason } = state.report ?? {}
  return (
    isUp(state) && reason !== undefined && job !== undefined && !['running', 'done', 'skipped'].includes(job.result)
  )
}

/** A oneshot must stay inactive this long to count as finished: at first the state may predate the start. */
const oneshotSettleMs = 1000

/** As in the original fleetctl, `active` is success and the timeout is failure. A finished oneshot is success, too. */
function createOriginalChecker({ options, originalTimeoutMs }: ExpectedStart): StartChecker {
  const isOneshot =
    options.findLast(({ section, name }) => section === 'Service' && name === 'Type')?.value === 'oneshot'
  let wasActivating = false
  let inactiveSinceMs: number | undefined
  return (state, elapsedMs) => {
    const { loadState, activeState, subState } = state
    if (loadState === 'loaded' && isUp(state)) return { kind: 'up' }
    if (loadState === 'loaded' && activeState === 'inactive' && isOneshot) {
      inactiveSinceMs ??= elapsedMs
      if (wasActivating || elapsedMs - inactiveSinceMs >= oneshotSettleMs) return { kind: 'ended' }
    } else {
      inactiveSinceMs = undefined
    }
    wasActivating ||= activeState === 'activating' && subState !== 'auto-restart'
    return elapsedMs >= originalTimeoutMs ? { kind: 'failed' } : undefined
  }
}
