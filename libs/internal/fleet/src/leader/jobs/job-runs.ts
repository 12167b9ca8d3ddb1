/**
 * Follows the runs of oneshots in the states that agents publish. The leader stores the beginning of a run, so that any
 * later leader notices a run that never ended, and the result, so that it outlives a move and a reboot. Pure.
 */
import { isExecuting } from '@cluster/fleet-api'
import { type GroupSteps, isUpdating, type QuiesceRequest, quoteLengthMax } from '@cluster/rollout'
import { describeUnit } from '@cluster/unit-file/internal'
import { backupRecordOf } from '../../registry/backup-records.ts'
import type { ClusterView, RegistryUnit } from '../../registry/cluster-view.ts'
import type { UnitState } from '../../registry/codec.ts'
import type { ActiveRun, EndedRun, JobRuns } from '../../registry/job-runs-codec.ts'

export type JobRunsInput = {
  readonly view: ClusterView
  /** Whether the loss of a machine that is not registered is confirmed. */
  readonly isLost: (machine: string) => boolean
  readonly wallMs: number
}

/** `none`: the run has no result, because it was skipped, or the next one began before its end was published. */
type Outcome = Pick<EndedRun, 'result' | 'cause' | 'reason'> | 'running' | 'none'

/** Limit on each list. Only a global unit has more than one entry. */
const machinesMax = 50
const stopped: Outcome = { result: 'interrupted', cause: 'stopped' }

/** The record of a unit after one more view; `undefined` if there is nothing to store. */
export function nextJobRuns(name: string, input: JobRunsInput): JobRuns | undefined {
  const { view, wallMs } = input
  const [unit, before] = [view.units.get(name), view.records.jobRuns.get(name)]
  if (view.unreadableUnits.has(name)) return before
  if (unit?.settings?.isOneshot !== true) return undefined
  const { global } = unit.requirements
  const active: ActiveRun[] = []
  let last = (before?.last ?? []).filter(({ machineId }) => !global || view.records.machineRecord.has(machineId))
  const record = ({ machineId, invocation }: Pick<ActiveRun, 'machineId' | 'invocation'>, outcome: Outcome): void => {
    if (typeof outcome === 'string') return
    last = last.filter((other) => global && other.machineId !== machineId)
    if (!global || outcome.result !== 'success') last.push({ machineId, invocation, ...outcome, atMs: wallMs })
  }

  for (const run of before?.active ?? []) {
    const outcome = outcomeOf(run, unit, input)
    if (outcome === 'running') active.push(run)
    record(run, outcome)
  }
  for (const state of view.states.get(name)?.values() ?? []) {
    const { machine: machineId, report: { invocation, order } = {} } = state
    const machine = view.machines.get(machineId)
    const isFollowed = isWantedOn(unit, machineId) || (isSpared(state) && isExecuting(state))
    if (machine === undefined || machine.isStale || !isFollowed || invocation === undefined) continue
    if (active.some((run) => run.machineId === machineId)) continue
    const known = last.find((run) => run.machineId === machineId && run.invocation === invocation)
    // If only its fleetd was away, the run has gone on.
    const hasSurvived = known?.cause === 'machine-lost'
    if (isExecuting(state)) {
      const launchedHash = unit.targetState === 'launched' ? state.hash : undefined
      active.push({ machineId, bootId: machine.bootId, invocation, launchedHash, order, sinceMs: wallMs })
      if (hasSurvived) last = last.filter((run) => run !== known)
      continue
    }
    // A oneshot with `RemainAfterExit=` may have been stopped after its run.
    const isConclusive = !state.report?.wasStopped || describeUnit(unit).endsAfterRun
    if ((known === undefined || hasSurvived) && isConclusive) record({ machineId, invocation }, resultOf(state))
  }

  const judged = active.slice(0, machinesMax).map((run) => ({ ...run, ...standingOf(view, unit, run.machineId) }))
  const runs = { active: judged, last: last.slice(0, machinesMax) }
  const requests = quiesceRequests(view).filter((request) => request.unit === name)
  return active.length + last.length + requests.length === 0 ? undefined : { ...runs, requests }
}

const isWantedOn = ({ targetState, machine, requirements }: RegistryUnit, id: string): boolean =>
  (targetState === 'launched' || targetState === 'loaded') && (requirements.global || machine === id)

/** Whether the agent postpones a change of the job: see `agent/run-guards.ts`. */
const isSpared = (state: UnitState | undefined): boolean => state?.report?.reason?.kind === 'job-runs'

/** What the agent cannot see for itself, and needs to tell an operator's command from a change that has missed the run. */
function standingOf(
  view: ClusterView,
  { name, targetState }: RegistryUnit,
  machine: string,
): Pick<ActiveRun, 'isAwaited' | 'mayBeEnded'> {
  const { records } = view
  const askers = requestHolders(view).filter(({ quiesce }) => quiesce?.some(({ unit }) => unit === name))
  const isAwaited =
    askers.length > 0 && askers.every(({ waitsFor, steps }) => waitsFor?.kind === 'job' && !steps?.length)
  const application = records.application.get(records.owner.get(name) ?? '')
  // The leader unloads a job only in an update, and when the steps are over.
  const mayBeRemoval = isUpdating(application?.state) && !askers.some(({ steps }) => steps?.length)
  const isUnloaded = (targetState === 'inactive' && !mayBeRemoval) || application?.state === 'destroying'
  const moved = askers.flatMap(({ steps = [] }) => steps.map(({ unit }) => unit))
  const commands = [
    isUpdating(application?.state) ? application : undefined,
    view.machines.get(machine)?.cordon,
    records.rebootRequest.get(machine),
    backupRecordOf(view, name)?.record.transfer,
    ...[name, ...moved].map((unit) => records.stepRequest.get(unit)),
  ]
  const mayBeEnded = isUnloaded || commands.some((command) => command?.isForced)
  return { isAwaited: isAwaited || undefined, mayBeEnded: mayBeEnded || undefined }
}

function outcomeOf(run: ActiveRun, unit: RegistryUnit, { view, isLost }: JobRunsInput): Outcome {
  const machine = view.machines.get(run.machineId)
  if (machine === undefined) return isLost(run.machineId) ? { result: 'interrupted', cause: 'machine-lost' } : 'running'
  if (machine.bootId !== run.bootId) return { result: 'interrupted', cause: 'rebooted' }
  const state = view.states.get(unit.name)?.get(run.machineId)
  // A step waits until the result is stored, so a unit that is taken away before that was cut off.
  const isUnwanted =
    !isWantedOn(unit, run.machineId) ||
    machine.shutdown !== undefined ||
    (run.launchedHash !== undefined && unit.targetState !== 'launched')
  const isTakenAway = isUnwanted && !isSpared(state)
  if (state === undefined) return isTakenAway ? stopped : 'running'
  const { invocation, order, isOutdated } = state.report ?? {}
  const isRestarted = order !== run.order || isOutdated === true || (run.launchedHash ?? state.hash) !== state.hash
  if (invocation !== run.invocation) {
    if (isRestarted || isTakenAway) return stopped
    // While fleetd is away, systemd forgets a run that has succeeded, but not a failure.
    return invocation === undefined ? resultOf(state) : 'none'
  }
  const outcome = resultOf(state)
  if (typeof outcome === 'string' || state.activeState === 'active') return outcome
  // A program that handles SIGTERM exits with a status of its own, as if it had not been stopped.
  return isTakenAway || (isRestarted && outcome.result === 'failed') ? stopped : outcome
}

function resultOf(state: UnitState): Outcome {
  const { activeState, report: { reason, restartLoop, wasStopped } = {} } = state
  if (isExecuting(state) || activeState === 'deactivating') return 'running'
  if (wasStopped) return stopped
  if (activeState === 'failed' || activeState === 'activating')
    return { result: 'failed', reason: (reason ?? restartLoop)?.text.slice(0, quoteLengthMax) }
  return reason?.kind === 'condition' ? 'none' : { result: 'success' }
}

type RequestHolder = Partial<Pick<GroupSteps, 'steps' | 'quiesce'>> & {
  readonly waitsFor?: { readonly kind: string } | undefined
}

function requestHolders({ records }: ClusterView): readonly RequestHolder[] {
  const { slots = [], waits = [] } = records.rebootSlots.get('') ?? {}
  return [...records.steps.values(), ...slots, ...waits]
}

/** The requests that groups and reboots have stored. */
export const quiesceRequests = (view: ClusterView): readonly QuiesceRequest[] =>
  requestHolders(view).flatMap(({ quiesce = [] }) => quiesce)
