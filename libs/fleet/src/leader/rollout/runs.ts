/** Converts a published unit state into the planner's `Run`. Pure. */
import { isUnitReady, type UnitFailureReason } from '@cluster/fleet-api/browser'
import { getOrCreate } from '@cluster/prelude/internal'
import type { Problem, Run } from '@cluster/rollout'
import { hasEnded } from '@cluster/unit-manager'
import type { UnitState } from '../../registry/codec.ts'

const runs = new WeakMap<UnitState, Run>()

/** The run that a state describes. */
export const runOf = (state: UnitState): Run => getOrCreate(runs, state, () => readRun(state))

function readRun(state: UnitState): Run {
  const {
    fetch,
    health,
    invocation,
    isOutdated,
    job,
    order,
    reason,
    restartLoop,
    restarts = 0,
    start,
  } = state.report ?? {}
  const check = health?.status === 'passing' || health?.text === undefined ? undefined : { text: health.text }
  // The process serves on after a failed reload, but it will never have the new files.
  const failedReload =
    isOutdated && reason?.kind === 'reload-failed' ? { hash: state.hash, problem: problemOf(reason) } : undefined
  return {
    hash: state.hash,
    status: statusOf(state),
    // Until systemd begins a queued restart, the old process is active and passes its check.
    isOutdated:
      isOutdated === true ||
      (job?.result === 'running' && (job.kind === 'restart' || job.kind === 'stop') && isUnitReady(state)),
    isActivating: state.activeState === 'activating' || undefined,
    invocation,
    restarts,
    order,
    problem: problemOf(reason) ?? check ?? problemOf(start?.reason ?? restartLoop),
    // Neither a restart nor another machine helps while the leader withholds a secret.
    isHeld: ['start-after', 'fetching', 'secret-withheld'].includes(reason?.kind ?? ''),
    pending: fetch ? { hash: fetch.hash, problem: problemOf(fetch.reason) } : failedReload,
  }
}

const problemOf = (reason: UnitFailureReason | undefined): Problem | undefined =>
  reason && { text: reason.text, log: reason.log }

function statusOf(state: UnitState): Run['status'] {
  const { activeState, subState, loadState, report: { job, reason, start } = {} } = state
  if (isUnitReady(state)) return activeState === 'inactive' || subState === 'exited' ? 'succeeded' : 'ready'
  if (!hasEnded(activeState)) return 'unready'
  if (reason?.kind === 'start-after') return 'held'
  if (start?.outcome === 'skipped') return 'skipped'
  if (
    (reason?.kind === 'stopped' && reason.about === undefined) ||
    (job?.kind === 'stop' && job.result === 'done' && state.report?.order !== undefined)
  )
    return 'stopped'
  // A global unit has no record of its end.
  if (start?.outcome === 'ended' && reason === undefined) return 'succeeded'
  if (start === undefined || start.status === 'pending') return 'unready'
  // Other failures of a start, such as a dependency that is not loaded yet, are retried by the agent.
  const isGivenUp =
    activeState === 'failed' || loadState === 'bad-setting' || (state.report?.hasEnded === true && reason !== undefined)
  return isGivenUp ? 'failed' : 'unready'
}
