/**
 * The agent's state machine for one unit: what the agent knows beyond what systemd reports. `nextUnitState` is the only function
 * that changes this state. Pure: time and jitter arrive in the events.
 *
 * Three parts of the state change independently:
 *
 *     lifecycle   absent ─loaded→ loaded ─started→ launched      stopped, interrupted: back to loaded
 *                                                                unloaded, or gone from systemd: back to absent
 *     activity    idle ⇄ held      idle ⇄ starting      idle ⇄ unloading
 *     startJob    none ─started→ queued ─start-job-ended, start-job-refused→ finished      stopped, unloaded: back to none
 */
import type { AgentUnitReport, UnitFailureReason } from '@cluster/fleet-api'
import type { UnitRuntimeState } from '@cluster/unit-manager'
import { match, P } from 'ts-pattern'
import { type BackOff, backOffAfterFailure } from './back-off.ts'
import { type AgentStep, isStartOrRestart, machineOfWaitReasonKind, type PendingUnitCommand } from './round-plan.ts'

/** How far the agent has brought the unit. `hash` is the hash of the file on disk, as last read or written. */
export type UnitLifecycle =
  | { readonly kind: 'absent' }
  /** The file exists but systemd does not find it: the agent crashed in the middle of a load. */
  | { readonly kind: 'unlinked'; readonly hash: string | undefined }
  | { readonly kind: 'loaded'; readonly hash: string | undefined }
  /** Started from the unit file with `launchedHash`, and not stopped by the agent since. It may have exited. */
  | { readonly kind: 'launched'; readonly hash: string | undefined; readonly launchedHash: string }

/** What the agent is doing with the unit right now. */
export type AgentUnitActivity =
  | { readonly kind: 'idle' }
  /** The start is postponed. `followerWaitSinceMs`: when it began to wait for a unit that `MachineOf=` moves here. */
  | { readonly kind: 'held'; readonly reason: UnitFailureReason; readonly followerWaitSinceMs: number | undefined }
  /** The current round is about to ask systemd for the start. */
  | { readonly kind: 'starting' }
  /** A slow unload continues in the background. Rounds skip the unit until it ends. */
  | { readonly kind: 'unloading' }

/** The last start job that systemd accepted from this process. `id` differs for each one. */
export type StartJob = { readonly kind: 'none' } | { readonly kind: 'queued' | 'finished'; readonly id: number }

/** A failed load, start, stop or unload. It is reported until the unit's hash, target state or invocation changes. */
export type StepFailure = Pick<AgentUnitReport, 'job'> & {
  readonly step: AgentStep['kind']
  readonly reason: UnitFailureReason
  /** Hash of the registry's text at the time of the step. */
  readonly hash?: string | undefined
  readonly target: string
  readonly invocation: string | undefined
  /** The step was to take the unit off this machine. */
  readonly wasLeaving?: true | undefined
}

/** A run of `ExecReload=` with the text of this hash. It is under way until it has a `failure`, or is dropped. */
export type UnitReload = { readonly hash: string; readonly failure?: UnitFailureReason | undefined }

/** The state of one unit. Wherever a `target` appears, it is a value of `unitHashAndTarget`. */
export type ManagedUnit = {
  readonly lifecycle: UnitLifecycle
  readonly activity: AgentUnitActivity
  readonly startJob: StartJob
  readonly failure?: StepFailure | undefined
  readonly backOff?: BackOff | undefined
  /** Since when systemd has refused to start the unit with this hash and target state. */
  readonly refusal?: { readonly target: string; readonly sinceMs: number } | undefined
  /** systemd's InvocationID, as last observed. */
  readonly invocation?: string | undefined
  /** ID of the last start, stop or restart command that the agent carried out or tried. */
  readonly takenOrder?: string | undefined
  /** An operator's start, stop or restart that is still pending. It is kept here because its key may expire first. */
  readonly dueOrder?: PendingUnitCommand | undefined
  /** The `AtMostOne=true` unit has its lock again, and its dependents were already marked for a restart. */
  readonly isResumed?: true | undefined
  /** Present while a reload is under way, and after it has failed until the next reload or invocation. */
  readonly reload?: UnitReload | undefined
  /** The invocation that was stopped with a required unit, and that the agent has marked for a new start. */
  readonly resumedInvocation?: string | undefined
  /** The invocation that the unit had when its text was replaced, while it was not launched. */
  readonly outdatedInvocation?: string | undefined
  /** Hash of the text that the current invocation ran before the agent first restarted it for another text. */
  readonly replacedHash?: string | undefined
  /** The unit counts as launched only because another machine has reported its end. */
  readonly hasEndedElsewhere?: true | undefined
}

/** The inputs of a back-off. `jitter` is a random number in [0, 1). */
type Retry = { readonly target: string; readonly nowMs: number; readonly jitter: number }

type Observed = {
  readonly type: 'observed'
  /** `undefined`: systemd does not have the unit. */
  readonly runtime: Pick<UnitRuntimeState, 'invocationId' | 'takenBy'> | undefined
  readonly target: string
  /** `here`: scheduled on this machine, or global. */
  readonly placement: 'here' | 'elsewhere' | 'destroyed'
  readonly hasOrders: boolean
}

type StepFailed = Retry &
  Pick<StepFailure, 'reason' | 'hash' | 'wasLeaving'> & { readonly type: 'step-failed'; readonly step: AgentStep }

/** The events of a unit's state machine. `order` is the ID of a one-time start, stop or restart command. */
export type UnitEvent =
  // Observations of systemd and the registry.
  | { readonly type: 'adopted'; readonly lifecycle: UnitLifecycle; readonly hasEndedElsewhere?: true | undefined }
  | Observed
  | { readonly type: 'start-job-ended' }
  | (Retry & { readonly type: 'start-job-refused' })
  | { readonly type: 'interrupted' }
  | { readonly type: 'resumed'; readonly invocation: string }
  | { readonly type: 'fencing-checked'; readonly isResumed: boolean }
  | { readonly type: 'order-inherited'; readonly order: string }
  | { readonly type: 'order-forgotten' }
  // Events from the planning phase of a reconcile round.
  | { readonly type: 'order-due'; readonly order: PendingUnitCommand | undefined }
  | { readonly type: 'held'; readonly reason: UnitFailureReason; readonly nowMs: number }
  | { readonly type: 'released' }
  /** The run goes on, and now counts as a run of the text with this hash. */
  | { readonly type: 'text-adopted'; readonly hash: string }
  | { readonly type: 'starting' }
  | { readonly type: 'round-ended' }
  // Events for the results of load, start, stop and unload calls.
  | { readonly type: 'loaded'; readonly hash: string | undefined; readonly hasEndedElsewhere: boolean }
  /** `launchedHash` is absent if the target state is only `loaded`, and a one-time start command started the unit. */
  | {
      readonly type: 'started'
      readonly jobId: number
      readonly launchedHash?: string | undefined
      readonly order?: string | undefined
    }
  | { readonly type: 'stopped'; readonly isTargetLaunched: boolean; readonly order?: string | undefined }
  | { readonly type: 'reload-begun'; readonly reload: UnitReload; readonly order?: string | undefined }
  /** `reload` is the object of `reload-begun`, so that the end of a reload that was dropped changes nothing. */
  | { readonly type: 'reload-ended'; readonly reload: UnitReload; readonly failure?: UnitFailureReason | undefined }
  | { readonly type: 'unloaded' }
  | { readonly type: 'unload-slow' }
  | { readonly type: 'slow-unload-ended' }
  | StepFailed

const absent: UnitLifecycle = { kind: 'absent' }
const idle: AgentUnitActivity = { kind: 'idle' }
const noJob: StartJob = { kind: 'none' }

/** The state of a unit that the agent knows nothing about. */
export const initialManagedUnit: ManagedUnit = { lifecycle: absent, activity: idle, startJob: noJob }

/** The state after an event. An event that does not apply in the current state leaves it unchanged. */
export const nextUnitState = (unit: ManagedUnit, event: UnitEvent): ManagedUnit =>
  match(event)
    .returnType<ManagedUnit>()
    .with({ type: 'observed' }, (observed) => afterObservation(unit, observed))
    .with({ type: 'adopted' }, ({ lifecycle, hasEndedElsewhere }) =>
      unit.lifecycle.kind === 'absent' ? { ...unit, lifecycle, hasEndedElsewhere } : unit,
    )
    .with({ type: 'start-job-ended' }, () =>
      unit.startJob.kind === 'queued'
        ? { ...unit, startJob: { ...unit.startJob, kind: 'finished' }, backOff: undefined, refusal: undefined }
        : unit,
    )
    .with({ type: 'start-job-refused' }, (retry) =>
      unit.startJob.kind === 'queued'
        ? { ...afterRefusal(unit, retry), startJob: { ...unit.startJob, kind: 'finished' } }
        : unit,
    )
    // Set an interrupted unit back to `loaded`, so that the planner starts it again.
    .with({ type: 'interrupted' }, () =>
      unit.lifecycle.kind === 'launched' && unit.startJob.kind !== 'queued'
        ? { ...unit, lifecycle: { kind: 'loaded', hash: unit.lifecycle.hash } }
        : unit,
    )
    .with({ type: 'resumed' }, ({ invocation }) =>
      unit.startJob.kind === 'queued'
        ? unit
        : { ...nextUnitState(unit, { type: 'interrupted' }), resumedInvocation: invocation },
    )
    .with({ type: 'reload-begun' }, ({ reload, order = unit.takenOrder }) => ({ ...unit, reload, takenOrder: order }))
    .with({ type: 'reload-ended' }, ({ reload, failure }) => {
      if (unit.reload !== reload) return unit
      return failure
        ? { ...unit, reload: { ...reload, failure } }
        : { ...withLaunchedHash(unit, reload.hash), reload: undefined }
    })
    .with({ type: 'fencing-checked' }, ({ isResumed }) => ({ ...unit, isResumed: isResumed || undefined }))
    .with({ type: 'order-inherited' }, ({ order }) =>
      order > (unit.takenOrder ?? '') ? { ...unit, takenOrder: order } : unit,
    )
    .with({ type: 'order-forgotten' }, () => ({ ...unit, takenOrder: undefined }))
    .with({ type: 'order-due' }, ({ order }) => ({ ...unit, dueOrder: order }))
    .with({ type: 'held' }, ({ reason, nowMs }) => {
      const sinceMs = unit.activity.kind === 'held' ? unit.activity.followerWaitSinceMs : undefined
      const followerWaitSinceMs = sinceMs ?? (reason.kind === machineOfWaitReasonKind ? nowMs : undefined)
      // Waiting for another unit is not a failure of this one, so the back-off ends when the hold begins. Every round
      // repeats this event, and a load or stop that fails during the hold must keep its back-off.
      const backOff = unit.activity.kind === 'held' ? unit.backOff : undefined
      return { ...unit, activity: { kind: 'held', reason, followerWaitSinceMs }, backOff }
    })
    .with({ type: 'released' }, () => leave(unit, 'held'))
    .with({ type: 'text-adopted' }, ({ hash }) => ({ ...withLaunchedHash(unit, hash), reload: undefined }))
    .with({ type: 'starting' }, () => ({ ...unit, activity: { kind: 'starting' } }))
    .with({ type: 'round-ended' }, () => leave(unit, 'starting'))
    .with({ type: 'loaded' }, (loaded) => ({
      ...unit,
      lifecycle: afterLoad(unit.lifecycle, loaded),
      ...(unit.lifecycle.kind === 'loaded' &&
        unit.lifecycle.hash !== loaded.hash && { outdatedInvocation: unit.invocation }),
      hasEndedElsewhere: loaded.hasEndedElsewhere || undefined,
      failure: undefined,
    }))
    .with({ type: 'started' }, ({ jobId, launchedHash, order = unit.takenOrder }) => ({
      ...leave(unit, 'starting'),
      lifecycle:
        launchedHash === undefined
          ? unit.lifecycle
          : { kind: 'launched', hash: unitFileHashOnDisk(unit), launchedHash },
      startJob: { kind: 'queued', id: jobId },
      replacedHash: unit.replacedHash ?? unitFileHashAtLaunch(unit),
      takenOrder: order,
      reload: undefined,
      hasEndedElsewhere: undefined,
      failure: undefined,
    }))
    .with({ type: 'stopped' }, ({ isTargetLaunched, order }) => ({
      ...afterStop(unit),
      // The load is still due. A stop that every round repeats, as for a transfer, must not end its back-off.
      backOff: unit.failure?.step === 'load' ? unit.backOff : undefined,
      // A one-time stop keeps the target state. The unit stays `launched`, or the planner would start it again.
      lifecycle:
        order !== undefined && isTargetLaunched ? unit.lifecycle : { kind: 'loaded', hash: unitFileHashOnDisk(unit) },
      takenOrder: order ?? unit.takenOrder,
    }))
    .with({ type: 'unloaded' }, () => ({ ...afterStop(unit), lifecycle: absent }))
    .with({ type: 'unload-slow' }, () => ({ ...unit, activity: { kind: 'unloading' } }))
    .with({ type: 'slow-unload-ended' }, () => leave(unit, 'unloading'))
    .with({ type: 'step-failed' }, (failed) => afterFailure(leave(unit, 'starting'), failed))
    .exhaustive()

/** Hash of the unit's file on disk, as last read or written. */
export const unitFileHashOnDisk = ({ lifecycle }: ManagedUnit): string | undefined =>
  lifecycle.kind === 'absent' ? undefined : lifecycle.hash

/** Hash of the unit file that the unit was launched with; `undefined` if it is not launched. */
export const unitFileHashAtLaunch = ({ lifecycle }: ManagedUnit): string | undefined =>
  lifecycle.kind === 'launched' ? lifecycle.launchedHash : undefined

/** The key under which a step's failures are counted. Unloads have their own, so a failed start never delays one. */
export const stepBackOffKey = ({ kind }: Pick<AgentStep, 'kind'>, target: string): string =>
  kind === 'unload' ? kind : target

/** Whether the unit's `ExecReload=` is under way. */
export const isReloadRunning = ({ reload }: ManagedUnit): boolean =>
  reload !== undefined && reload.failure === undefined

const withLaunchedHash = (unit: ManagedUnit, launchedHash: string): ManagedUnit =>
  unit.lifecycle.kind === 'launched' ? { ...unit, lifecycle: { ...unit.lifecycle, launchedHash } } : unit

const leave = (unit: ManagedUnit, activity: AgentUnitActivity['kind']): ManagedUnit =>
  unit.activity.kind === activity ? { ...unit, activity: idle } : unit

const afterLoad = (
  before: UnitLifecycle,
  { hash, hasEndedElsewhere }: Extract<UnitEvent, { type: 'loaded' }>,
): UnitLifecycle =>
  match({ before, hash, hasEndedElsewhere })
    .returnType<UnitLifecycle>()
    // A service that ended on another machine is loaded but not run again.
    .with({ hasEndedElsewhere: true, hash: P.string }, (load) => ({ kind: 'launched', hash, launchedHash: load.hash }))
    // The unit file of a running unit has changed: `hash` now differs from `launchedHash`, so the planner restarts it.
    .with({ before: { kind: 'launched' } }, (load) => ({ ...load.before, hash }))
    .otherwise(() => ({ kind: 'loaded', hash }))

/** A stop cancels a queued start job, and clears the record that systemd refused an earlier start. */
const afterStop = (unit: ManagedUnit): ManagedUnit => ({
  ...unit,
  startJob: noJob,
  reload: undefined,
  hasEndedElsewhere: undefined,
  failure: undefined,
  backOff: undefined,
  refusal: unit.startJob.kind === 'queued' ? undefined : unit.refusal,
})

function afterObservation(unit: ManagedUnit, observed: Observed): ManagedUnit {
  const { runtime, placement, hasOrders } = observed
  const isDestroyed = placement === 'destroyed'
  const isSameRun = runtime !== undefined && runtime.invocationId === unit.invocation
  // `Restart=` has begun a new run, which needs no reload of the text that is on disk.
  const begunWith = !isSameRun && unit.reload?.hash === unitFileHashOnDisk(unit) ? unit.reload?.hash : undefined
  const updated = {
    ...(begunWith === undefined ? unit : withLaunchedHash(unit, begunWith)),
    reload: isSameRun ? unit.reload : undefined,
    resumedInvocation: isSameRun ? unit.resumedInvocation : undefined,
    replacedHash: isSameRun ? unit.replacedHash : undefined,
    invocation: runtime?.invocationId,
    hasEndedElsewhere: runtime?.invocationId === undefined ? unit.hasEndedElsewhere : undefined,
    refusal: isDestroyed ? undefined : unit.refusal,
    failure: unit.failure !== undefined && stillApplies(unit.failure, observed) ? unit.failure : undefined,
  }
  if (runtime !== undefined) return updated
  return {
    ...updated,
    lifecycle: absent,
    startJob: noJob,
    isResumed: undefined,
    hasEndedElsewhere: undefined,
    takenOrder: hasOrders ? unit.takenOrder : undefined,
    backOff: isDestroyed ? undefined : unit.backOff,
  }
}

function stillApplies(failure: StepFailure, { runtime, target, placement }: Observed): boolean {
  if (failure.target !== target || failure.invocation !== runtime?.invocationId) return false
  if (failure.wasLeaving && placement === 'here') return false
  if (runtime === undefined) return placement === 'here'
  return failure.reason.kind !== 'name-taken' || runtime.takenBy !== undefined
}

function afterFailure(unit: ManagedUnit, failed: StepFailed): ManagedUnit {
  const { step, reason, hash, wasLeaving, target, nowMs, jitter } = failed
  const job: AgentUnitReport['job'] =
    step.kind === 'load' || step.kind === 'reload-unit'
      ? undefined
      : { kind: step.kind === 'unload' ? 'stop' : step.kind, result: 'failed' }
  const failure = { step: step.kind, reason, hash, job, target, invocation: unit.invocation, wasLeaving }
  if (isStartOrRestart(step) && step.order === undefined) return { ...afterRefusal(unit, failed), failure }
  const backOff = backOffAfterFailure(unit.backOff, stepBackOffKey(step, target), nowMs, jitter)
  return { ...unit, failure, backOff, takenOrder: step.order ?? unit.takenOrder }
}

const afterRefusal = (unit: ManagedUnit, { target, nowMs, jitter }: Retry): ManagedUnit => ({
  ...unit,
  refusal: unit.refusal?.target === target ? unit.refusal : { target, sinceMs: nowMs },
  backOff: backOffAfterFailure(unit.backOff, target, nowMs, jitter),
})
