/** Converts a published unit state into the planner's `Run`. Pure. */
import { isExecuting, reasonMeanings, type UnitFailureReason, type UnitStatus, unitStatusOf } from '@cluster/fleet-api'
import type { Problem, QuiesceRequest, Run } from '@cluster/rollout'
import { hasEnded } from '@cluster/unit-manager'
import type { ClusterView } from '../../registry/cluster-view.ts'
import type { UnitState } from '../../registry/codec.ts'

/** The run of a unit on a machine. The states of a machine that cannot publish them are no data. */
export function runOnMachine({ states, machines }: ClusterView, unit: string, machine: string): Run | undefined {
  const state = states.get(unit)?.get(machine)
  return state === undefined || machines.get(machine)?.isStale ? undefined : runOf(state)
}

/** Whether systemd has a start job for the unit, and has not begun it. */
export function isStartQueued({ states }: ClusterView, unit: string, machine: string): boolean {
  const state = states.get(unit)?.get(machine)
  const job = state?.report?.job
  return state !== undefined && hasEnded(state.activeState) && job?.result === 'running' && job.kind !== 'stop'
}

/** See `Observation.jobRunSinceMs`. */
export function jobRunSinceMs(view: ClusterView, unit: string, machine: string, wallMs: number): number | undefined {
  const run = view.machines.has(machine) ? runOnMachine(view, unit, machine) : undefined
  if (run === undefined) return undefined
  const active = view.records.jobRuns.get(unit)?.active.find(({ machineId }) => machineId === machine)
  return active?.sinceMs ?? (run.isExecuting ? wallMs : undefined)
}

/**
 * See `Observation.isAcknowledged`. An agent can write only its own states, so it answers only for its own machine. The
 * original fleetd knows no handshake, and its states have no report.
 */
export function isAcknowledged(view: ClusterView, { unit, id }: QuiesceRequest, machine: string): boolean {
  const state = view.states.get(unit)?.get(machine)
  if (state === undefined || !view.machines.has(machine) || view.machines.get(machine)?.isStale) return false
  const isPassedOn = view.records.jobRuns.get(unit)?.requests.some((request) => request.id === id) === true
  return state.report === undefined || (isPassedOn && state.report.quiesced?.includes(id) === true)
}

/** The run that a state describes. */
export function runOf(state: UnitState): Run {
  const { report = {} } = state
  const { fetch, health, invocation, isOutdated, job, order, reason, restartLoop, restarts = 0, start } = report
  const failure = reason ?? report.lastFailure
  const status = unitStatusOf({ state })
  const check = health?.status === 'passing' || health?.text === undefined ? undefined : { text: health.text }
  // The old run serves on after a failed reload, or the restart of a mount in use, but it will never have the new text.
  // While the unit is outdated, a failed restart was for an earlier text.
  const keepsOldText =
    isOutdated === true ? reason?.kind === 'reload-failed' : job?.kind === 'restart' && reason?.kind === 'busy'
  const failedChange = keepsOldText ? { hash: state.hash, problem: problemOf(reason) } : undefined
  const meaning = reason && reasonMeanings[reason.kind]
  const refused =
    report.refusedText !== undefined && meaning?.isPermanent
      ? { hash: report.refusedText, problem: problemOf(reason), isRefused: true as const }
      : undefined
  return {
    hash: state.hash,
    status: runStatusOf(status, state),
    // Until systemd begins a queued restart, the old process is active and passes its check.
    isOutdated:
      isOutdated === true ||
      keepsOldText ||
      (job?.result === 'running' &&
        (job.kind === 'restart' || job.kind === 'stop') &&
        (status.isServing || status.isReady)),
    isActivating: state.activeState === 'activating' || undefined,
    isAlive: !hasEnded(state.activeState) || undefined,
    isStopping: isStopping(state) || undefined,
    isExecuting: isExecuting(state) || undefined,
    isSuspended: (reason?.kind === 'job-runs' && reason.about !== undefined) || undefined,
    isRestarting: status.kind === 'restarting' || undefined,
    invocation,
    restarts,
    order,
    problem: problemOf(failure) ?? check ?? problemOf(start?.reason ?? restartLoop),
    isHeld: meaning?.isHeld === true,
    isPaused: reason?.kind === 'paused' || undefined,
    isDataMissing: reason?.kind === 'data-missing' || undefined,
    pending: fetch
      ? { hash: fetch.hash, problem: problemOf(withImageRemedy(fetch.reason)) }
      : (refused ?? failedChange),
  }
}

/** A process that crashes passes through `deactivating` too, but without a job. */
function isStopping({ activeState, report: { job, reason } = {} }: UnitState): boolean {
  if (hasEnded(activeState)) return reason?.kind === 'still-elsewhere'
  if (job?.result !== 'running' || job.kind === 'reload') return false
  // A unit is still active while systemd first stops the units that are ordered after it.
  return activeState === 'deactivating' || (activeState === 'active' && job.kind !== 'start')
}

/** After the rollback no state has the hint, and the text of a registry does not say what to do. */
const withImageRemedy = (reason: UnitFailureReason | undefined): UnitFailureReason | undefined =>
  reason?.kind === 'image' && reason.hint !== undefined ? { ...reason, text: `${reason.text}; ${reason.hint}` } : reason

const problemOf = (reason: UnitFailureReason | undefined): Problem | undefined =>
  reason && { text: reason.text, line: reason.line?.slice(0, 500), log: reason.log, invocation: reason.invocation }

/** A run between two crashes is `ready` here: the planner's own timers decide whether it passes. */
function runStatusOf({ kind, isServing, endedBy, reason }: UnitStatus, state: UnitState): Run['status'] {
  if (isServing) return state.subState === 'exited' ? 'succeeded' : 'ready'
  if (reason?.kind === 'paused') return 'held'
  if (kind === 'finished') return 'succeeded'
  if (kind === 'skipped') return kind
  if (endedBy !== undefined) return endedBy === 'operator' ? 'stopped' : 'failed'
  return reason?.kind === 'start-after' && hasEnded(state.activeState) ? 'held' : 'unready'
}
