/**
 * The agent loads, starts and stops the units that this machine should have, and carries out orders (one-time
 * start, stop or restart commands). It changes nothing while the registry cannot be read or the machine is not
 * registered. Source: docs/rules/fleet.md §6.
 *
 * One round: observe the registry and systemd (`observe.ts`), plan (`target.ts`, `round-plan.ts`), and run the steps
 * (`step-runner.ts`). Each phase sends events to the state machines of the units (`unit-fsm.ts`).
 */

import { createTrigger } from '@cluster/prelude'
import { type MachineTargetUnits, type Policy, planMachine, type TargetUnit } from '@cluster/scheduler'
import type { UnitRuntimeState } from '@cluster/unit-manager'
import type { LocalMachineIdentity } from '../controller.ts'
import type { ObservedCluster } from '../observed-cluster.ts'
import { runReconcileLoop } from '../reconcile-loop.ts'
import type { ClusterView } from '../registry/cluster-view.ts'
import { affectsMachine } from './change-filter.ts'
import type { AtMostOneClaims } from './claims.ts'
import { createDataLossGuard } from './data-loss-guard.ts'
import { planDuplicateUnloads } from './duplicates.ts'
import { hasRunToCompletion } from './ended-runs.ts'
import { createLoadedTexts } from './loaded-texts.ts'
import {
  createManagedUnits,
  isLoadedOrLoadFailed,
  summarizeUnit,
  type UnitSummary,
  unitBatchArrivalWindowMs,
} from './managed-units.ts'
import { markFencedUnits, observeUnits, pendingUnitCommands } from './observe.ts'
import type { RegistrationStatus } from './registration.ts'
import { type AgentRoundPlan, machineOfWaitReasonKind, planAgentRound } from './round-plan.ts'
import { createStepRunner, type StepRunnerOptions } from './step-runner.ts'
import { currentUnitsFromSystemd, targetUnitsForMachine } from './target.ts'
import { stepsForTask, type TextChange, textChangeOf } from './text-changes.ts'
import type { ManagedUnit } from './unit-fsm.ts'

export type AgentOptions = Omit<StepRunnerOptions, 'managed' | 'onSlowUnloadEnded'> & {
  readonly observed: Pick<ObservedCluster, 'view' | 'onChange'>
  readonly policy: Policy
  readonly machine: () => LocalMachineIdentity
  readonly registrationStatus: () => RegistrationStatus
  readonly claims: Pick<AtMostOneClaims, 'keep' | 'of'>
  /** Time between two rounds when nothing triggers one. */
  readonly intervalMs: number
}

export function createAgent(options: AgentOptions) {
  const { machine, registrationStatus, observed, runtimeCache, checkpointer, claims, policy, intervalMs } = options
  const { events, onActed, clock, random } = options
  const trigger = createTrigger(clock)
  const ownId = machine().id
  const here = { machine: ownId, bootId: checkpointer.record().bootId, hostId: machine().hostId }
  const managed = createManagedUnits(checkpointer.record().orders)
  const { run: runSteps, writeCheckpoint } = createStepRunner({
    ...options,
    managed,
    onSlowUnloadEnded: trigger.notify,
  })
  const texts = createLoadedTexts(options.units, managed, checkpointer)
  const dataLossGuard = createDataLossGuard(checkpointer, events)
  let refusedBefore: ReadonlySet<string> = new Set()

  observed.onChange((change) => {
    const view = observed.view()
    if (view === undefined) return
    dataLossGuard.observe(view, change.resync)
    const isWaiting = managed.entries().some(([, { activity }]) => activity.kind === 'held')
    const isKnown = (unit: string): boolean => isLoadedOrLoadFailed(managed.get(unit))
    if (affectsMachine(change, { view, ownId, isKnownHere: isKnown, isWaiting })) trigger.notify()
  })

  const logRefused = ({ refused }: MachineTargetUnits): void => {
    for (const { unit, verdict } of refused) {
      if (!refusedBefore.has(unit)) events.unitKeptOff({ unit, rule: verdict.kind })
    }
    refusedBefore = new Set(refused.map(({ unit }) => unit))
  }

  /** Whether the agent may act on a unit: the registry's entry can be trusted, and no earlier unload is still running. */
  const isActionable = (view: ClusterView, unit: string): boolean =>
    !view.unreadableUnits.has(unit) && !dataLossGuard.protects(unit) && managed.get(unit).activity.kind !== 'unloading'

  /** Marks a service that has already run to completion, so that the planner loads it but does not run it again. */
  const withEndedRun = (unit: TargetUnit, view: ClusterView, change: TextChange | undefined): TargetUnit =>
    (managed.get(unit.name).lifecycle.kind === 'absent' || change === 'restore') &&
    hasRunToCompletion(view.units.get(unit.name), here)
      ? { ...unit, hasEnded: true }
      : unit

  /** What each launched unit needs whose text has changed. Settings that are loaded already are adopted at once. */
  const findTextChanges = (runtimes: ReadonlyMap<string, UnitRuntimeState>, view: ClusterView) => {
    const changes = new Map<string, TextChange>()
    for (const [unit, runtime] of runtimes) {
      const stored = view.units.get(unit)
      if (stored === undefined) continue
      const change = textChangeOf({ stored, state: managed.get(unit), runtime, optionsOf: texts.optionsOf, here })
      if (change === 'settings' && runtime.hash === stored.hash) {
        managed.dispatch(unit, { type: 'text-adopted', hash: stored.hash })
        writeCheckpoint()
        onActed()
      } else if (change !== undefined) changes.set(unit, change)
    }
    return changes
  }

  const mayAwaitFollower = (unit: string): boolean => {
    const { activity } = managed.get(unit)
    const sinceMs = activity.kind === 'held' ? activity.followerWaitSinceMs : undefined
    return sinceMs === undefined || clock.monotonicMs() - sinceMs < unitBatchArrivalWindowMs
  }

  /** Records which unit starts the plan postpones, and why. Returns whether a reason changed and must be published. */
  const updateHolds = ({ held }: AgentRoundPlan): boolean => {
    const before = new Map<string, string>()
    for (const [unit, { activity }] of managed.entries()) {
      if (activity.kind !== 'held') continue
      before.set(unit, activity.reason.text)
      if (!held.has(unit)) managed.dispatch(unit, { type: 'released' })
    }
    for (const [unit, reason] of held) managed.dispatch(unit, { type: 'held', reason, nowMs: clock.monotonicMs() })
    return before.size !== held.size || [...held].some(([unit, { text }]) => before.get(unit) !== text)
  }

  /** Resolves to the time until the next round is due; `Infinity` if only the interval applies. */
  const reconcile = async (signal: AbortSignal): Promise<number> => {
    // After fleetd restarts, renew the locks of `AtMostOne=true` units first: they could expire during registration.
    if (registrationStatus() === 'joining' || observed.view() === undefined) claims.keep(await runtimeCache.list())
    const view = observed.view()
    const status = registrationStatus()
    // An unreadable registry is not an empty one: running units keep running.
    if (view === undefined || status === 'joining') return Number.POSITIVE_INFINITY
    const runtimes = await runtimeCache.list()
    claims.keep(runtimes)
    const checkpoint = checkpointer.record()
    if (observeUnits(managed, { runtimes, view, here, checkpoint, nowMs: clock.monotonicMs(), random })) onActed()
    if (status === 'displaced') return await runSteps(planDuplicateUnloads(runtimes, view, ownId), view, new Map())

    markFencedUnits(managed, runtimes, view, claims.of)
    const target = targetUnitsForMachine(view, machine(), policy)
    logRefused(target)
    await texts.refresh(runtimes, view)
    const changes = findTextChanges(runtimes, view)
    const wanted = target.units
      .filter(({ name }) => isActionable(view, name))
      .map((unit) => withEndedRun(unit, view, changes.get(unit.name)))
    const current = currentUnitsFromSystemd(runtimes, managed.get).filter(({ name }) => isActionable(view, name))
    const tasks = planMachine({ units: wanted, isCertain: target.isCertain }, current, policy)
    const plan = planAgentRound({
      tasks: tasks.flatMap((task) => (task.kind === 'reload' ? [] : stepsForTask(task, changes.get(task.unit)))),
      orders: target.isCertain ? pendingUnitCommands(managed, wanted, view, ownId, clock.nowMs()) : [],
      wanted: new Set(wanted.map(({ name }) => name)),
      runtimes,
      view,
      ownId,
      claimOf: claims.of,
      mayWait: mayAwaitFollower,
    })
    if (updateHolds(plan)) onActed()
    if (signal.aborted) return Number.POSITIVE_INFINITY
    const loads = plan.steps.flatMap(({ kind, unit }) => (kind === 'load' ? [unit] : []))
    await texts.saveBeforeLoad(loads, runtimes)
    const retryInMs = await runSteps(plan.steps, view, new Map(wanted.map((unit) => [unit.name, unit])))
    const isAwaitingFollower = [...plan.held.values()].some(({ kind }) => kind === machineOfWaitReasonKind)
    return isAwaitingFollower ? Math.min(retryInMs, unitBatchArrivalWindowMs / 2) : retryInMs
  }
  const round = async (signal: AbortSignal): Promise<number> => Math.min(intervalMs, await reconcile(signal))

  return {
    /** Triggers a round now. */
    notify: trigger.notify,
    /** What the agent knows about each unit beyond systemd's state. Includes units that it could not load. */
    summaries(): ReadonlyMap<string, UnitSummary> {
      const stored = observed.view()?.units
      const known = managed.entries().filter(([, unit]) => isLoadedOrLoadFailed(unit))
      const summaryOf = (name: string, unit: ManagedUnit): UnitSummary => ({
        ...summarizeUnit(unit, stored?.get(name)?.hash),
        updatedInvocation: checkpointer.record().updatedRuns[name]?.invocation,
      })
      return new Map(known.map(([name, unit]) => [name, summaryOf(name, unit)]))
    },
    run: (signal: AbortSignal): Promise<void> =>
      runReconcileLoop({ trigger, round, onFailure: events.agentFailed, random }, signal),
  }
}
