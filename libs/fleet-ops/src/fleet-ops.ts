/** The operations as promises: each resolves when the cluster has confirmed the change, or rejects with the reason. */

import type { ApplicationStatus, FleetBackup, FleetClient, FleetUnitState } from '@cluster/fleet-api'
import type { Clock } from '@cluster/prelude'
import { assert, systemClock } from '@cluster/prelude'
import type { SourceTree } from '@cluster/rollout'
import { hashOptions, withDefaultServiceSuffix } from '@cluster/unit-file/internal'
import type { ApplicationFiles } from './applications/apply.ts'
import type { CommitOptions } from './applications/commit-revision.ts'
import type { PreviewedPlan } from './applications/preview.ts'
import { isGlobalUnit } from './cluster/cluster-snapshot.ts'
import { type DrainEvent, type DrainOptions, drain } from './cluster/drain.ts'
import { followRebalance, proposeRebalance, type RebalanceEvent } from './cluster/rebalance.ts'
import type { OpsContext } from './context.ts'
import type { BackupEvent } from './data/backups.ts'
import { type DataEntry, listData } from './data/list-data.ts'
import { requireArrived, requireSaved } from './data/outcome-errors.ts'
import { requireBackup, runBackup, runFirstBackups } from './data/run-backup.ts'
import { followTransfer, hasLostItsHome, type TransferEvent, timeLeftMs } from './data/transfer.ts'
import type { DrainResult } from './effects/drain.ts'
import type { RebalanceMoveOutcome } from './effects/rebalance.ts'
import type { ApplicationEvent } from './effects/rollout.ts'
import {
  FleetOpsError,
  failureEventToError,
  notFoundError,
  submissionToOpsError,
  throwRefused,
  timeoutError,
} from './errors.ts'
import type { OperationEvents, RestartEvent, StopEvent, SubmitEvent } from './events.ts'
import { explainUnit, type UnitExplanation } from './explain/explain-unit.ts'
import { createMemoryFileReader } from './files/read-unit-files.ts'
import { isGlobPattern } from './files/unit-argument.ts'
import { storedUnitSource } from './files/unit-source.ts'
import type { ClusterStatus } from './health/assess.ts'
import { readClusterStatus } from './health/status.ts'
import { readMirror } from './mirror/cluster-mirror.ts'
import { predict } from './predict/predict.ts'
import type { Prediction } from './predict/prediction.ts'
import { resolveQuestionNames } from './predict/question-names.ts'
import { planWhatIf, type WhatIfQuestion, whatIfErrorLines } from './predict/what-if.ts'
import { selectUnitsToRun } from './units/load-only.ts'
import { findUnitStates } from './units/lookup.ts'
import { requireNames, requireOneUnit, unknownNameError } from './units/require-name.ts'
import { parseName, resolveName, toUnitSelection } from './units/resolve-names.ts'
import { restartUnits } from './units/restart.ts'
import { activateUnits } from './units/start.ts'
import { stopUnits } from './units/stop.ts'
import { submitUnits } from './units/submit.ts'
import { runOperation } from './wait/poll.ts'
import { pollUnits } from './wait/poll-units.ts'
import { isStopped, type UnitWithStates } from './wait/unit-status.ts'
import { waitForStart } from './wait/wait-for-start.ts'

/** Any event of an operation on units or machines. */
export type FleetOpsEvent = SubmitEvent | RestartEvent | StopEvent | DrainEvent

/** The options that the methods of `FleetOps` take. */
export type CallOptions<Event = FleetOpsEvent> = {
  /** Cancels the call. Changes that were already sent stay in effect. */
  readonly signal?: AbortSignal | undefined
  /** Limit of each wait. Default: 5 minutes, and none while data is copied; `Infinity` for none. */
  readonly timeoutMs?: number | undefined
  /** Receives progress and warnings. */
  readonly onEvent?: ((event: Event) => void) | undefined
}

/** The options of `restore` and `moveWithData`. */
export type TransferOptions = CallOptions<TransferEvent> & {
  /** The full ID of a machine. Default: for a restore the home, if it is up; otherwise the best other machine. */
  readonly to?: string | undefined
  /** Wait neither for running jobs nor for instances that are unavailable already. */
  readonly isForced?: boolean | undefined
}

/** What to wait for. `running`: the current unit file has started. `stopped`: no machine runs it. Or a predicate. */
export type WaitCondition = 'running' | 'stopped' | ((status: UnitWithStates) => boolean)

/**
 * Cluster operations as promises. A name is a unit (`web@1`, with `.service` by default), a template (`web@`), a pattern
 * (`web-*`) or an application (`shop/`), as in fleetctl. Errors are FleetOpsError or FleetApiError.
 */
export type FleetOps = {
  /** Stores a unit or a template without starting it. Replaces a stored text only while the unit is inactive. */
  readonly submit: (name: string, text: string, options?: CallOptions) => Promise<void>
  /**
   * Stores or replaces the unit, and resolves when that text runs or, for a oneshot, has exited successfully. Without
   * `text`, starts the stored unit, or a new instance of the stored template. Resolves to the state on each machine.
   */
  readonly start: (name: string, text?: string, options?: CallOptions) => Promise<readonly FleetUnitState[]>
  /** Resolves when no machine runs the unit. It stays loaded. */
  readonly stop: (name: string, options?: CallOptions) => Promise<void>
  /** Resolves when the unit is running again. Restarts a global unit one machine at a time. */
  readonly restart: (name: string, options?: CallOptions) => Promise<readonly FleetUnitState[]>
  /** Waits without changing anything, for example for a unit that another client starts. */
  readonly waitFor: (name: string, condition: WaitCondition, options?: CallOptions) => Promise<void>
  /**
   * Deploys or updates an application, as `fleetctl apply` does. Resolves when the update is done, or paused for a canary.
   * @throws FleetOpsError `fleet-ops/invalid-unit` or `fleet-ops/refused` if nothing was changed;
   * `fleet-ops/rolled-back` or `fleet-ops/halted` if an instance failed; `fleet-ops/backup-failed` if the update is done,
   * but the first backup of a unit with `Backup=` has failed
   */
  readonly apply: (
    name: string,
    files: ApplicationFiles | SourceTree,
    options?: CallOptions<ApplicationEvent> & Omit<CommitOptions, 'isNamed'>,
  ) => Promise<ApplicationStatus>
  /**
   * What `apply` would do, as `fleetctl diff` shows it. It changes nothing; a reason against it is one of the `refusals`.
   * @throws FleetOpsError `fleet-ops/invalid-unit`
   */
  readonly diff: (
    name: string,
    files: ApplicationFiles | SourceTree,
    options?: Pick<CallOptions, 'signal'> & Omit<CommitOptions, 'isNamed'>,
  ) => Promise<PreviewedPlan>
  /** Every volume and directory in which units keep data, with its machine and its backup. */
  readonly listData: (options?: Pick<CallOptions, 'signal'>) => Promise<readonly DataEntry[]>
  /** Backs up a unit with `Backup=` now, and resolves to the snapshot. @throws FleetOpsError `fleet-ops/backup-failed` */
  readonly backUp: (name: string, options?: CallOptions<BackupEvent>) => Promise<NonNullable<FleetBackup['latest']>>
  /**
   * Starts a unit with the data of a snapshot, by default the last good one. Resolves when the unit is ready.
   * @throws FleetOpsError `fleet-ops/refused` if nothing was changed; `fleet-ops/transfer-failed`
   */
  readonly restore: (name: string, options?: TransferOptions & { readonly snapshot?: string }) => Promise<FleetBackup>
  /** Moves a unit with `Backup=` and its data. Resolves and rejects as `restore` does. */
  readonly moveWithData: (name: string, options?: TransferOptions) => Promise<FleetBackup>
  /** Moves the units off machines, given by full ID. Units that fit nowhere else are listed in `staying`. */
  readonly drain: (
    machineIds: readonly string[],
    options?: CallOptions & Pick<DrainOptions, 'movesData'>,
  ) => Promise<DrainResult>
  /**
   * Evens out the load with at most `maxMoves` moves (default 5), and resolves to the outcome of each.
   * @throws FleetOpsError `fleet-ops/refused` if another rebalance is under way; `fleet-ops/timeout`
   */
  readonly rebalance: (
    options?: CallOptions<RebalanceEvent> & { readonly maxMoves?: number | undefined },
  ) => Promise<readonly RebalanceMoveOutcome[]>
  /** The health of the store, the machines and the units, with a list of problems, as `fleetctl status` shows it. */
  readonly status: (options?: Pick<CallOptions, 'signal'>) => Promise<ClusterStatus>
  /** Explains where a stored unit runs, or why it cannot be scheduled and which changes would help. */
  readonly why: (name: string, options?: Pick<CallOptions, 'signal'>) => Promise<UnitExplanation>
  /** Predicts what a change would cause, without making it. Check `isSafe`. */
  readonly whatIf: (
    question: Exclude<WhatIfQuestion, { kind: 'lose-sets' }>,
    options?: Pick<CallOptions, 'signal'>,
  ) => Promise<Prediction>
}

const defaultTimeoutMs = 300_000

/**
 * The operations of `fleetctl` as promises, on a client from `connectFleet` or a test cluster. It sends nothing before
 * the first call, and does not close the client. `clock` defaults to the system clock.
 */
export function createFleetOps(fleet: FleetClient, { clock }: { readonly clock?: Clock | undefined } = {}): FleetOps {
  const callOf = (name: string, { signal, timeoutMs = defaultTimeoutMs, onEvent }: CallOptions = {}): Call => ({
    context: { fleet, clock, signal },
    name,
    timeoutMs,
    onEvent,
  })
  return {
    submit: (name, text, options) => complete(callOf(name, options), (call) => submit(call, text)),
    start: (name, text, options) => completeWithStates(callOf(name, options), (call) => start(call, text)),
    stop: (name, options) => complete(callOf(name, options), stop),
    restart: (name, options) => completeWithStates(callOf(name, options), restart),
    async waitFor(typed, condition, options) {
      const call = callOf(typed, options)
      for (const name of await findAwaitedUnits(call, condition))
        await complete({ ...call, name }, (each) => waitFor(each, condition))
    },
    async apply(name, files, { signal, timeoutMs, onEvent, ...options } = {}) {
      // Loaded on demand, because building a revision needs the linter and the Quadlet converter.
      const { awaitUpdate, commitFiles } = await import('./applications/apply.ts')
      const context = { fleet, clock, signal }
      const plan = await commitFiles(context, name, files, options)
      const limitMs = timeoutMs ?? (options.isRestore ? undefined : defaultTimeoutMs)
      const status = await awaitUpdate(context, plan, limitMs, onEvent)
      if (status.state !== 'done') return status
      for (const outcome of await runOperation(runFirstBackups(context, status, { timeoutMs }), onEvent))
        requireSaved(outcome)
      return status
    },
    async diff(name, files, { signal, ...options } = {}) {
      const { previewFiles } = await import('./applications/apply.ts')
      return (await previewFiles({ fleet, clock, signal }, name, files, { ...options, isDryRun: true })).plan
    },
    listData: async ({ signal } = {}) => listData(await readMirror({ fleet, signal })),
    async backUp(name, { signal, timeoutMs, onEvent } = {}) {
      const context = { fleet, clock, signal }
      const running = runBackup(context, await requireBackup(context, name), { timeoutMs })
      return requireSaved(await runOperation(running, onEvent))
    },
    restore: (name, options) => transfer({ fleet, clock }, 'restore', name, options),
    moveWithData: (name, options) => transfer({ fleet, clock }, 'move', name, options),
    async drain(machineIds, { signal, timeoutMs: copyTimeoutMs, onEvent, movesData } = {}) {
      const snapshot = await readMirror({ fleet, signal })
      const unknown = machineIds.find((id) => !snapshot.machines.has(id))
      if (unknown !== undefined)
        throw new FleetOpsError('fleet-ops/not-found', `machine ${unknown} is not up`, { hint: 'give its full ID' })
      const options = { snapshot, timeoutMs: copyTimeoutMs ?? defaultTimeoutMs, copyTimeoutMs, movesData }
      const result = await runOperation(drain({ fleet, clock, signal }, machineIds, options), (event) => {
        onEvent?.(event)
        if (event.kind === 'transfer-ended') requireArrived(event.outcome)
      })
      if (result.isCalledOff) throw new FleetOpsError('fleet-ops/refused', 'another client has called the drain off')
      if (result.isOver || result.isBlocked) return result
      const units = [...result.leaving, ...result.stopping, ...result.starting].join(', ')
      throw new FleetOpsError('fleet-ops/timeout', `${units} did not move in time`, { hint: 'the drain continues' })
    },
    rebalance: (options) => rebalance({ fleet, clock }, options),
    status: ({ signal } = {}) => readClusterStatus({ fleet, clock, signal }),
    async why(typed, options) {
      const { context } = callOf(typed, options)
      const { name } = await requireOneUnit(context, typed)
      const argument = { name, path: name, typed, otherPaths: [] }
      const found = await explainUnit(context, argument, createMemoryFileReader(new Map()))
      if (!found.ok)
        throw found.error === 'not-found'
          ? await unknownNameError(context, parseName(typed))
          : submissionToOpsError(found.error)
      return found.value.answer
    },
    async whatIf(question, { signal } = {}) {
      const snapshot = await readMirror({ fleet, signal })
      const plan = planWhatIf(await resolveQuestionNames({ fleet, signal }, question), snapshot)
      if (!plan.ok) throw new FleetOpsError('fleet-ops/refused', whatIfErrorLines(plan.error, () => []).join(' '))
      assert(plan.value.kind === 'changes', 'only lose-sets plans sets of machines')
      return predict(snapshot, plan.value)
    },
  }
}

async function rebalance(
  { fleet, clock }: OpsContext,
  { signal, timeoutMs = defaultTimeoutMs, onEvent, maxMoves }: Parameters<FleetOps['rebalance']>[0] = {},
): Promise<readonly RebalanceMoveOutcome[]> {
  const context = { fleet, clock, signal }
  const proposal = await proposeRebalance(context, { maxMoves })
  if (proposal.kind === 'under-way')
    throw new FleetOpsError('fleet-ops/refused', 'another rebalance is under way', {
      hint: "wait for it, or withdraw its moves with the client's cancelRebalance",
    })
  const { plan } = proposal
  if (plan.moves.length === 0) return []
  await fleet.startRebalance({ moves: plan.moves }, signal).catch(throwRefused)
  const outcomes: RebalanceMoveOutcome[] = []
  const isOver = await runOperation(followRebalance(context, plan.moves, { timeoutMs }), (event) => {
    onEvent?.(event)
    if (event.kind === 'ended') outcomes.push(event)
  })
  if (isOver) return outcomes
  const message = `${plan.moves.length - outcomes.length} of ${plan.moves.length} moves did not end in time`
  throw new FleetOpsError('fleet-ops/timeout', message, { hint: 'the rebalance continues' })
}

async function transfer(
  { fleet, clock = systemClock }: OpsContext,
  kind: 'move' | 'restore',
  typed: string,
  { signal, timeoutMs, onEvent, ...request }: TransferOptions & { readonly snapshot?: string | undefined } = {},
): Promise<FleetBackup> {
  const context = { fleet, clock, signal }
  const { unit } = await requireBackup(context, typed)
  const started = await fleet.startTransfer(unit, { ...request, kind }, signal).catch(throwRefused)
  if (started === 'no-such-unit') throw notFoundError(unit)
  const startMs = clock.monotonicMs()
  const outcome = await runOperation(followTransfer(context, started, { timeoutMs }), onEvent)
  if (request.to !== undefined || !hasLostItsHome(outcome)) return requireArrived(outcome)
  const again = { ...request, snapshot: outcome.transfer.snapshot?.id ?? request.snapshot, signal, onEvent }
  return await transfer(context, kind, unit, {
    ...again,
    timeoutMs: timeLeftMs(timeoutMs, clock.monotonicMs() - startMs),
  })
}

type Call = {
  readonly context: OpsContext
  readonly name: string
  readonly timeoutMs: number
  readonly onEvent: CallOptions['onEvent']
}

/** Runs an operation, and throws at the first event that reports a failure. */
async function complete(call: Call, operation: (call: Call) => OperationEvents<FleetOpsEvent>): Promise<void> {
  const isDone = await runOperation(operation(call), (event) => {
    call.onEvent?.(event)
    const error = failureEventToError(event)
    if (error !== undefined) throw error
  })
  assert(isDone, `an operation on ${call.name} yields the reason of its failure`)
}

async function completeWithStates(call: Call, operation: (call: Call) => OperationEvents<FleetOpsEvent>) {
  await complete(call, operation)
  const names = (await resolveName(call.context, call.name)).units.map((unit) => unit.name)
  return await findUnitStates(call.context.fleet, names, call.context.signal)
}

/** A single unit need not exist yet. Nothing waits for a load-only unit to run. */
async function findAwaitedUnits({ context, name }: Call, condition: WaitCondition): Promise<readonly string[]> {
  const resolved = await resolveName(context, name)
  if (resolved.kind === 'unit') return [resolved.name]
  if (!resolved.exists) throw await unknownNameError(context, resolved)
  const { toRun } = await selectUnitsToRun(context, toUnitSelection([resolved]))
  return (condition === 'running' ? toRun : resolved.units).map((unit) => unit.name)
}

function submitText({ context, name }: Call, verb: 'submit' | 'start', text: string | undefined) {
  if (text !== undefined && (isGlobPattern(name) || name.includes('/')))
    throw new FleetOpsError('fleet-ops/invalid-unit', `${name} is not a unit name`, { hint: 'give no path or pattern' })
  const files = createMemoryFileReader(new Map(text === undefined ? [] : [[withDefaultServiceSuffix(name), text]]))
  return submitUnits(context, { verb, args: [name], files, replace: text !== undefined, isRolling: true })
}

async function* submit(call: Call, text: string): OperationEvents<FleetOpsEvent> {
  return (yield* submitText(call, 'submit', text)) !== undefined
}

async function* start(call: Call, text: string | undefined): OperationEvents<FleetOpsEvent> {
  const submitted = yield* submitText(call, 'start', text)
  if (submitted === undefined) return false
  // Wait for this unit file's hash even if the file was stored already: another client may have sent it a moment ago.
  const units = submitted.map((unit) => ({ ...unit, expectedHash: hashOptions(unit.options) }))
  return yield* activateUnits(call.context, units, { verb: 'start', timeoutMs: call.timeoutMs })
}

async function* restart({ context, name, timeoutMs }: Call): OperationEvents<FleetOpsEvent> {
  const selection = await requireNames(context, [name])
  const { toRun } = await selectUnitsToRun(context, selection)
  return yield* restartUnits(context, toRun, { timeoutMs, onlyIfRunning: selection.implied })
}

async function* stop({ context, name, timeoutMs }: Call): OperationEvents<FleetOpsEvent> {
  const { units } = await requireNames(context, [name])
  const names = units.map((unit) => unit.name)
  const states = await findUnitStates(context.fleet, names, context.signal)
  return yield* stopUnits(context, units, { verb: 'stop', states, onlyIfRunning: new Set(names), timeoutMs })
}

async function* waitFor({ context, name, timeoutMs }: Call, condition: WaitCondition): OperationEvents<FleetOpsEvent> {
  const holds = typeof condition === 'function' ? condition : preconditions[condition]
  const check = (_: string, status: UnitWithStates) => ({ isDone: holds(status) })
  const [late] = yield* pollUnits(context, { names: [name], goal: 'condition', check, timeoutMs })
  if (late !== undefined) throw timeoutError(late, 'meet the condition')
  if (condition !== 'running') return true
  const unit = await context.fleet.getUnit(name, context.signal)
  if (unit === undefined) throw notFoundError(name)
  const { options } = unit
  const source = storedUnitSource(unit)
  const starting = { name, options, isGlobal: isGlobalUnit(name, options), source, statesBefore: [] }
  const wait = { targetState: 'launched', timeoutMs } as const
  return yield* waitForStart(context, [{ ...starting, expectedHash: hashOptions(options) }], wait)
}

const preconditions = {
  running: ({ unit }: UnitWithStates) => unit?.targetState === 'launched',
  stopped: isStopped,
}
