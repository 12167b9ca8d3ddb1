/**
 * Runs the units that this machine should have, and carries out orders. It does what `systemctl` would do for a person
 * on this machine. It changes nothing while the registry cannot be read, or while the machine is not registered.
 * Source: docs/rules/fleet.md §6.
 *
 * One round: read the registry and systemd (`take-stock`), plan (`target`, `round-plan`), do the steps (`execute`), and
 * write the results into the record of each unit (`note-step`).
 */
import { type Clock, createTrigger, type Random } from '@cluster/prelude'
import { type MachineTarget, type Policy, planMachine, type TargetUnit } from '@cluster/scheduler'
import type { UnitManager } from '@cluster/unit-manager'
import type { FleetEvents } from '../events.ts'
import type { ObservedCluster } from '../observed-cluster.ts'
import { runReconcileLoop } from '../reconcile-loop.ts'
import type { ClusterView } from '../registry/cluster-view.ts'
import { type BackOff, backOffAfterFailure, remainingMs } from './back-off.ts'
import { affectsMachine } from './change-filter.ts'
import type { Checkpointer } from './checkpoint.ts'
import type { Claims } from './claims.ts'
import { createDataLossGuard } from './data-loss-guard.ts'
import { dueOrders } from './due-orders.ts'
import { unloadDuplicates } from './duplicates.ts'
import { staysEnded } from './ended-runs.ts'
import { executeSteps, type ReloadTask } from './execute.ts'
import { noteInterruptions } from './interruptions.ts'
import { noteDone, noteFailure } from './note-step.ts'
import { noteRefusal, observeUnits, targetKeyOf } from './observe.ts'
import type { RegistrationStatus } from './registration.ts'
import { retryDelaysOf } from './retry-delays.ts'
import { awaitsFollower, planRound, type RoundPlan, type Step, type UnitTask } from './round-plan.ts'
import type { RuntimeCache } from './runtime-cache.ts'
import { currentUnitsOf, machineTargetOf, type OwnMachineInput } from './target.ts'
import { createUnitRecords, isKnownHere, type KnownUnit, knownUnitOf, togetherMs } from './unit-record.ts'

export type Agent = {
  readonly run: (signal: AbortSignal) => Promise<void>
  /** Something changed: look now. */
  readonly notify: () => void
  /** What the agent knows of units beyond what systemd says; also of those that it could not load. */
  readonly known: () => ReadonlyMap<string, KnownUnit>
}

export type AgentOptions = {
  readonly machine: () => OwnMachineInput
  readonly registrationStatus: () => RegistrationStatus
  readonly observed: Pick<ObservedCluster, 'view' | 'onChange'>
  readonly units: UnitManager
  readonly runtimeCache: RuntimeCache
  readonly claims: Pick<Claims, 'keep' | 'of'>
  readonly checkpointer: Checkpointer
  readonly policy: Policy
  /** How often to look without any event. */
  readonly intervalMs: number
  readonly events: FleetEvents
  /** Called after every round that did something: what is published of the units may have changed. */
  readonly onActed: () => void
  readonly clock: Clock
  readonly random: Random
}

export function createAgent(options: AgentOptions): Agent {
  const {
    machine,
    registrationStatus,
    observed,
    units,
    runtimeCache,
    checkpointer,
    policy,
    intervalMs,
    events,
    onActed,
  } = options
  const { claims, clock, random } = options
  const trigger = createTrigger(clock)
  const ownId = machine().id
  const here = { machine: ownId, bootId: checkpointer.record().bootId }
  const records = createUnitRecords(checkpointer.record().orders)
  const dataLossGuard = createDataLossGuard(checkpointer, events)
  let refusedBefore: ReadonlySet<string> = new Set()
  let stepsDone = 0
  let isReloadPending = true
  /** After a reload that failed. */
  let reloadWait: BackOff | undefined

  observed.onChange((change) => {
    const view = observed.view()
    if (view === undefined) return
    dataLossGuard.observe(view, change.resync)
    const isWaiting = records.all().some(({ heldBy }) => heldBy !== undefined)
    const isKnown = (unit: string): boolean => isKnownHere(records.find(unit))
    if (affectsMachine(change, { view, ownId, isKnownHere: isKnown, isWaiting })) trigger.notify()
  })

  /** @param ahead what is about to be done */
  const remember = (ahead: { readonly starts: Texts; readonly orders: Texts } = { starts: [], orders: [] }): void => {
    const all = records.all()
    const launched = all.flatMap(({ name, progress, refusal }) =>
      progress?.state === 'launched' && progress.launchedHash !== undefined && refusal === undefined
        ? [[name, progress.launchedHash] as const]
        : [],
    )
    const orders = all.flatMap(({ name, order }) => (order === undefined ? [] : [[name, order] as const]))
    checkpointer.update({
      launched: Object.fromEntries([...launched, ...ahead.starts]),
      starting: ahead.starts.map(([unit]) => unit),
      orders: Object.fromEntries([...orders, ...ahead.orders]),
    })
  }

  const sayRefused = ({ refused }: MachineTarget): void => {
    for (const { unit, verdict } of refused) {
      if (!refusedBefore.has(unit)) events.unitKeptOff({ unit, rule: verdict.kind })
    }
    refusedBefore = new Set(refused.map(({ unit }) => unit))
  }

  /** Whether a unit can be dealt with: the store knows what is wanted, and no earlier step is still at work on it. */
  const isTouchable = (view: ClusterView, unit: string): boolean =>
    !view.unreadableUnits.has(unit) && !dataLossGuard.protects(unit) && records.find(unit)?.isStopping !== true

  /** What has ended elsewhere is loaded here as what it is: launched, and over. */
  const asItComesHere = (unit: TargetUnit, view: ClusterView): TargetUnit =>
    records.find(unit.name)?.progress === undefined && staysEnded(view.units.get(unit.name), here)
      ? { ...unit, hasEnded: true }
      : unit

  const round = async (signal: AbortSignal): Promise<number> => {
    // After a restart, permits run out while this machine registers and reads the registry.
    if (registrationStatus() === 'joining' || observed.view() === undefined) claims.keep(await runtimeCache.list())
    const view = observed.view()
    const standsAs = registrationStatus()
    // No view is not an empty view: what runs goes on running.
    if (view === undefined || standsAs === 'joining') return intervalMs
    const runtimes = await runtimeCache.list()
    claims.keep(runtimes)
    const stock = { runtimes, view, here, remembered: checkpointer.record(), nowMs: clock.monotonicMs(), random }
    if (observeUnits(records, stock)) onActed()
    if (standsAs === 'displaced') return await act(unloadDuplicates(runtimes, view, ownId), view, new Map())

    noteInterruptions(records, runtimes, view, claims.of)
    const target = machineTargetOf(view, machine(), policy)
    sayRefused(target)
    const wanted = target.units.filter(({ name }) => isTouchable(view, name)).map((unit) => asItComesHere(unit, view))
    const current = currentUnitsOf(runtimes, (unit) => records.find(unit)?.progress).filter(({ name }) =>
      isTouchable(view, name),
    )
    const plan = planRound({
      tasks: planMachine({ units: wanted, isCertain: target.isCertain }, current, policy).filter(isUnitTask),
      orders: target.isCertain ? dueOrders(records, wanted, view, ownId, clock.nowMs()) : [],
      wanted: new Set(wanted.map(({ name }) => name)),
      runtimes,
      view,
      ownId,
      claimOf: claims.of,
      mayWait: (unit) => clock.monotonicMs() - (records.find(unit)?.aloneSinceMs ?? clock.monotonicMs()) < togetherMs,
    })
    if (noteHeld(plan)) onActed()
    if (signal.aborted) return intervalMs
    const lookAgainInMs = await act(plan.steps, view, new Map(wanted.map((unit) => [unit.name, unit])))
    const isAnyAlone = [...plan.held.values()].some(({ kind }) => kind === awaitsFollower)
    return isAnyAlone ? Math.min(lookAgainInMs, togetherMs / 2) : lookAgainInMs
  }

  /** Which starts are put off. Returns whether that is news. */
  const noteHeld = ({ held }: RoundPlan): boolean => {
    let isNews = false
    for (const unit of held.keys()) records.of(unit)
    for (const record of records.all()) {
      const reason = held.get(record.name)
      if (reason?.text !== record.heldBy?.text) isNews = true
      record.heldBy = reason
      // What it waits for is no failure of its own.
      if (reason !== undefined) record.wait = undefined
      if (reason === undefined) record.aloneSinceMs = undefined
      else if (reason.kind === awaitsFollower) record.aloneSinceMs ??= clock.monotonicMs()
    }
    return isNews
  }

  /** Does what may be done now. Returns after how many milliseconds to look again. */
  const act = async (
    steps: readonly Step[],
    view: ClusterView,
    target: ReadonlyMap<string, TargetUnit>,
  ): Promise<number> => {
    const nowMs = clock.monotonicMs()
    const waits = retryDelaysOf(steps, {
      remainingMs: ({ kind, unit }) => remainingMs(records.find(unit)?.wait, attemptOf(kind, view, unit), nowMs),
      reloadRemainingMs: isReloadPending ? remainingMs(reloadWait, 'reload', nowMs) : 0,
    })
    let lookAgainInMs = Math.min(intervalMs, ...waits.values())
    const ready = steps.filter(({ unit }) => !waits.has(unit))
    if (ready.length === 0) return lookAgainInMs

    const starts = ready.flatMap(({ kind, unit }) => {
      const wanted = target.get(unit)
      return isStart(kind) && wanted?.targetState === 'launched' ? [[unit, wanted.hash] as const] : []
    })
    const ordered = ready.flatMap(({ unit, order }) => (order === undefined ? [] : [[unit, order] as const]))
    if (starts.length > 0 || ordered.length > 0) {
      // Before anything happens: a later stop ends what was started, and no order is carried out twice, whatever
      // becomes of this process in between.
      remember({ starts, orders: ordered })
      await checkpointer.flushed()
    }
    for (const [unit] of starts) records.of(unit).isBeingStarted = true
    const outcome = await executeSteps(ready, {
      units,
      content: (unit) => view.units.get(unit),
      onDone(step) {
        if (step.kind === 'reload') reloadWait = undefined
        else {
          const record = records.of(step.unit)
          if (isStart(step.kind)) record.isBeingStarted = false
          noteDone(record, step, target.get(step.unit), view.units.get(step.unit)?.hash, ++stepsDone)
        }
        runtimeCache.invalidate()
        events.agentTask(step)
        onActed()
      },
      onFailed(step, error) {
        const waitMs = step.kind === 'reload' ? reloadFailed() : stepFailed(step, error, view)
        runtimeCache.invalidate()
        lookAgainInMs = Math.min(lookAgainInMs, waitMs)
        events.agentTaskFailed(step, error, Math.round(waitMs))
        onActed()
      },
      onSlow(unit, ended) {
        records.of(unit).isStopping = true
        void ended.then(() => {
          records.of(unit).isStopping = false
          remember()
          trigger.notify()
        })
      },
      isReloadPending,
      clock,
    })
    isReloadPending = outcome.isReloadPending
    for (const record of records.all()) record.isBeingStarted = false
    remember()
    return lookAgainInMs
  }

  /** Both return the time until the next try. */
  const reloadFailed = (): number => {
    const nowMs = clock.monotonicMs()
    reloadWait = backOffAfterFailure(reloadWait, 'reload', nowMs, random)
    return reloadWait.untilMs - nowMs
  }
  const stepFailed = (step: Step, error: unknown, view: ClusterView): number => {
    const { kind, unit, order } = step
    const record = records.of(unit)
    const nowMs = clock.monotonicMs()
    record.isBeingStarted = false
    noteFailure(record, step, error, view.units.get(unit), targetKeyOf(view, unit))
    if (isStart(kind) && order === undefined) return noteRefusal(record, targetKeyOf(view, unit), nowMs, random)
    record.wait = backOffAfterFailure(record.wait, attemptOf(kind, view, unit), nowMs, random)
    return record.wait.untilMs - nowMs
  }

  return {
    notify: trigger.notify,
    known() {
      const wanted = observed.view()?.units
      return new Map(
        records
          .all()
          .filter(isKnownHere)
          .map((record) => [record.name, knownUnitOf(record, wanted?.get(record.name)?.hash)]),
      )
    },
    run: (signal) => runReconcileLoop({ trigger, round, onFailure: events.agentFailed, random }, signal),
  }
}

/** By unit: a hash, or the ID of an order. */
type Texts = readonly (readonly [unit: string, text: string])[]

const isUnitTask = (task: UnitTask | ReloadTask): task is UnitTask => task.kind !== 'reload'

const isStart = (kind: Step['kind']): boolean => kind === 'start' || kind === 'restart'

/** What a failure counts against. A unit that cannot start leaves this machine at once all the same. */
const attemptOf = (kind: Step['kind'], view: ClusterView, unit: string): string =>
  kind === 'unload' ? kind : targetKeyOf(view, unit)
