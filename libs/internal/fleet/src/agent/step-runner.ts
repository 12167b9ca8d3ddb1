/**
 * The last phase of a round: skips steps that are in back-off, writes the checkpoint, executes the rest, and feeds the
 * results into each unit's state machine.
 */

import type { TargetUnit } from '@cluster/scheduler/internal'
import { diagnoseError } from '@cluster/unit-manager'
import { match, P } from 'ts-pattern'
import type { LocalMachineIdentity } from '../controller.ts'
import type { ClusterView } from '../registry/cluster-view.ts'
import { type BackOff, backOffAfterFailure, backOffRemainingMs, retryDelaysByUnit } from './back-off.ts'
import type { AgentContext } from './context.ts'
import { type RunUnitStepsOptions, runUnitSteps } from './execute.ts'
import type { ManagedUnits } from './managed-units.ts'
import { unitHashAndTarget } from './observe.ts'
import { transferPauseOf } from './pauses.ts'
import { type AgentStep, isStartOrRestart } from './round-plan.ts'
import { isScheduledHereOrGlobal, targetStateOnMachine } from './target.ts'
import { stepBackOffKey, type UnitEvent } from './unit-fsm.ts'

export type StepRunnerOptions = Pick<
  AgentContext,
  'units' | 'observed' | 'runtimeCache' | 'checkpointer' | 'events' | 'clock' | 'random'
> & {
  readonly managed: ManagedUnits
  readonly machine: () => LocalMachineIdentity
  /** Called after every step, because the state to publish may have changed. */
  readonly onActed: () => void
  /** Called when a slow unload or an `ExecReload=`, which went on after its reconcile round, has finished. */
  readonly onBackgroundStepEnded: () => void
}

/** Pairs of a unit name and either its file's hash or the ID of a start, stop or restart command. */
type ByUnit = readonly (readonly [unit: string, value: string])[]

/** `run` runs a round's steps. It resolves to the time until the earliest retry, or `Infinity`. */
export function createStepRunner(options: StepRunnerOptions) {
  const { units, managed, runtimeCache, checkpointer, events, onActed, onBackgroundStepEnded, clock, random } = options
  let jobIds = 0
  let isReloadPending = true
  let reloadBackOff: BackOff | undefined

  /** Saves the checkpoint, including the starts, operator commands and pauses that are about to be sent to systemd. */
  const writeCheckpoint = (starts: ByUnit = [], orders: ByUnit = [], pauses: readonly string[] = []): void => {
    const launched = new Map<string, string>()
    const taken = new Map<string, string>()
    const endedElsewhere: string[] = []
    for (const [unit, { lifecycle, refusal, takenOrder, hasEndedElsewhere }] of managed.entries()) {
      if (hasEndedElsewhere) endedElsewhere.push(unit)
      if (lifecycle.kind === 'launched' && refusal === undefined) launched.set(unit, lifecycle.launchedHash)
      if (takenOrder !== undefined) taken.set(unit, takenOrder)
    }
    checkpointer.update({
      launched: Object.fromEntries([...launched, ...starts]),
      endedElsewhere: endedElsewhere.filter((unit) => starts.every(([started]) => started !== unit)),
      starting: [...starts.map(([unit]) => unit), ...pauses],
      orders: Object.fromEntries([...taken, ...orders]),
    })
  }

  const backOffReload = (nowMs: number): BackOff => {
    reloadBackOff = backOffAfterFailure(reloadBackOff, 'reload', nowMs, random.next())
    return reloadBackOff
  }
  const backOffUnit = (step: AgentStep, error: unknown, view: ClusterView, nowMs: number): BackOff | undefined => {
    const { unit } = step
    const reason = diagnoseError(
      unit,
      view.units.get(unit)?.text ?? '',
      error,
      step.kind === 'stop' || step.kind === 'unload' ? 'stop' : 'start',
    )
    const target = unitHashAndTarget(view, unit)
    const stored = view.units.get(unit)
    const wasLeaving = (stored !== undefined && !isScheduledHereOrGlobal(stored, options.machine().id)) || undefined
    const failed = { step, reason, hash: stored?.hash, wasLeaving, target, nowMs, jitter: random.next() }
    return managed.dispatch(unit, { type: 'step-failed', ...failed }).backOff
  }

  const reloadUnit = async (step: AgentStep, hash: string): Promise<void> => {
    const { unit, order } = step
    const reload = { hash }
    managed.dispatch(unit, { type: 'reload-begun', reload, order })
    onActed()
    try {
      await units.reloadUnit(unit)
      managed.dispatch(unit, { type: 'reload-ended', reload })
      events.agentTask(step)
    } catch (error) {
      const failure = { ...diagnoseError(unit, '', error), kind: 'reload-failed' as const }
      managed.dispatch(unit, { type: 'reload-ended', reload, failure })
      events.agentTaskFailed(step, error, 0)
    }
    runtimeCache.invalidate()
    writeCheckpoint()
    onActed()
    onBackgroundStepEnded()
  }

  const targetStateIn = (view: ClusterView, unit: string) => targetStateOnMachine(view, unit, options.machine())

  const run = async (
    steps: readonly AgentStep[],
    view: ClusterView,
    targets: ReadonlyMap<string, TargetUnit>,
    mustWait: RunUnitStepsOptions['mustWait'] = async () => false,
  ) => {
    const nowMs = clock.monotonicMs()
    const delays = retryDelaysByUnit(steps, {
      remainingMs: (step) =>
        backOffRemainingMs(
          managed.get(step.unit).backOff,
          stepBackOffKey(step, unitHashAndTarget(view, step.unit)),
          nowMs,
        ),
      reloadRemainingMs: isReloadPending ? backOffRemainingMs(reloadBackOff, 'reload', nowMs) : 0,
    })
    let retryInMs = Math.min(...delays.values())
    const ready = steps.filter(({ unit }) => !delays.has(unit))
    if (ready.length === 0) return retryInMs

    const starts = ready.flatMap((step) => {
      const target = targets.get(step.unit)
      return isStartOrRestart(step) && target?.targetState === 'launched' ? [[step.unit, target.hash] as const] : []
    })
    const orders = ready.flatMap(({ unit, order }) => (order === undefined ? [] : [[unit, order] as const]))
    // The agent stops these units for a handshake or a transfer, and has to start them again afterwards.
    const pauses = ready.flatMap(({ kind, unit, order }) =>
      kind === 'stop' && order === undefined && targets.get(unit)?.targetState === 'launched' ? unit : [],
    )
    if (starts.length + orders.length + pauses.length > 0) {
      // Checkpoint first: after a crash, the next fleetd still knows these starts and pauses, and repeats no operator command.
      writeCheckpoint(starts, orders, pauses)
      await checkpointer.flushed()
    }
    for (const [unit] of starts) managed.dispatch(unit, { type: 'starting' })
    const outcome = await runUnitSteps(ready, {
      units,
      content: (unit) => view.units.get(unit),
      isWithdrawn(unit) {
        const now = options.observed.view() ?? view
        const isPaused = transferPauseOf(now, unit, options.machine().id) !== undefined
        return isPaused || targetStateIn(now, unit) !== targetStateIn(view, unit)
      },
      mustWait,
      onDone(step) {
        if (step.kind === 'reload') reloadBackOff = undefined
        else if (step.kind !== 'reload-unit')
          managed.dispatch(step.unit, doneEvent(step, targets.get(step.unit), view, ++jobIds))
        const adopted = step.kind === 'load' && step.keepsRun ? targets.get(step.unit) : undefined
        if (adopted !== undefined) managed.dispatch(adopted.name, { type: 'text-adopted', hash: adopted.hash })
        runtimeCache.invalidate()
        events.agentTask(step)
        onActed()
      },
      onFailed(step, error) {
        const failedAtMs = clock.monotonicMs()
        const backOff = step.kind === 'reload' ? backOffReload(failedAtMs) : backOffUnit(step, error, view, failedAtMs)
        const delayMs = (backOff?.untilMs ?? failedAtMs) - failedAtMs
        runtimeCache.invalidate()
        retryInMs = Math.min(retryInMs, delayMs)
        events.agentTaskFailed(step, error, Math.round(delayMs))
        onActed()
      },
      onSlow(unit, ended) {
        managed.dispatch(unit, { type: 'unload-slow' })
        void ended.then(() => {
          managed.dispatch(unit, { type: 'slow-unload-ended' })
          writeCheckpoint()
          onBackgroundStepEnded()
        })
      },
      beginUnitReload: (step) => void reloadUnit(step, targets.get(step.unit)?.hash ?? ''),
      isReloadPending,
      clock,
    })
    isReloadPending = outcome.isReloadPending
    for (const [unit] of starts) managed.dispatch(unit, { type: 'round-ended' })
    writeCheckpoint()
    return retryInMs
  }
  return { run, writeCheckpoint: (): void => writeCheckpoint() }
}

function doneEvent(
  step: Exclude<AgentStep, { kind: 'reload-unit' }>,
  target: TargetUnit | undefined,
  view: ClusterView,
  jobId: number,
): UnitEvent {
  const { kind, order } = step
  const hash = view.units.get(step.unit)?.hash
  const launchedHash = target?.targetState === 'launched' ? target.hash : undefined
  return match(kind)
    .returnType<UnitEvent>()
    .with('load', () => ({ type: 'loaded', hash, hasEndedElsewhere: target?.hasEnded === true }))
    .with('unload', () => ({ type: 'unloaded' }))
    .with('stop', () => ({ type: 'stopped', isTargetLaunched: launchedHash !== undefined, order }))
    .with(P.union('start', 'restart'), () => ({ type: 'started', jobId, launchedHash, order }))
    .exhaustive()
}
