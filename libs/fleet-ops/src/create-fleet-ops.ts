/** Implements `FleetOps` on a client of the API. */

import type { FleetBackup, FleetClient } from '@cluster/fleet-api'
import { assert, isPromiseLike, systemClock } from '@cluster/prelude'
import { hashOptions, withDefaultServiceSuffix } from '@cluster/unit-file/internal'
import { toOpsError } from './api-errors.ts'
import { createApplicationMethods } from './applications/application-methods.ts'
import type { FilesContext } from './applications/apply.ts'
import { checkArguments, methodParameters } from './arguments.ts'
import { isGlobalUnit } from './cluster/cluster-snapshot.ts'
import { drain } from './cluster/drain.ts'
import { findMachine, findMachines, findUpMachine } from './cluster/find-machine.ts'
import { readInventory } from './cluster/inventory.ts'
import { readKnownMachines } from './cluster/read-snapshot.ts'
import { followRebalance, proposeRebalance } from './cluster/rebalance.ts'
import type { OpsContext } from './context.ts'
import { listData } from './data/list-data.ts'
import { requireArrived, requireSaved, requireVerified } from './data/outcome-errors.ts'
import { findUnusedCopies, removeCopies, requireRemoved } from './data/remove-data.ts'
import { requireBackup, runBackup } from './data/run-backup.ts'
import { runVerification } from './data/run-verification.ts'
import { followTransfer, isRestoreDueAgain, timeLeftMs } from './data/transfer.ts'
import type { RebalanceMoveOutcome } from './effects/rebalance.ts'
import {
  FleetOpsError,
  failureEventToError,
  foundOrThrow,
  notFoundError,
  submissionToOpsError,
  timeoutError,
} from './errors.ts'
import type { OperationEvents } from './events.ts'
import { explainUnit } from './explain/explain-unit.ts'
import { createMemoryFileReader } from './files/read-unit-files.ts'
import { isGlobPattern } from './files/unit-argument.ts'
import { storedUnitSource } from './files/unit-source.ts'
import type { CallOptions, FleetOps, FleetOpsEvent, ReadOptions, TransferOptions, WaitCondition } from './fleet-ops.ts'
import { readClusterStatus, readUnitStatuses } from './health/status.ts'
import { createLogMethods } from './logs/log-methods.ts'
import { readMirror } from './mirror/cluster-mirror.ts'
import { predict } from './predict/predict.ts'
import { resolveQuestionNames } from './predict/question-names.ts'
import { planWhatIf, whatIfErrorLines } from './predict/what-if.ts'
import { selectUnitsToRun } from './units/load-only.ts'
import { findUnitStates } from './units/lookup.ts'
import { requireNames, requireOneUnit, unknownNameError } from './units/require-name.ts'
import { parseName, resolveName, toUnitSelection } from './units/resolve-names.ts'
import { restartUnits } from './units/restart.ts'
import { activateUnits } from './units/start.ts'
import { stopUnits } from './units/stop.ts'
import { submitUnits } from './units/submit.ts'
import { defaultTimeoutMs, runOperation } from './wait/poll.ts'
import { pollUnits } from './wait/poll-units.ts'
import { isStopped, type UnitWithStates } from './wait/unit-status.ts'
import { waitForStart } from './wait/wait-for-start.ts'

type Surroundings = Pick<FilesContext, 'clock' | 'openDirectory'>

/** The operations on a client, which it does not close. Without `openDirectory`, `apply` takes no path. */
export function createFleetOps(fleet: FleetClient, surroundings: Surroundings = {}): FleetOps {
  const base = { ...surroundings, fleet }
  const { followLogs, followEvents, ...calls }: FleetOps = {
    ...createApplicationMethods(base),
    ...createLogMethods(base),
    ...createClusterMethods(base),
  }
  // The casts are safe: a wrapper has the signature of its method, and the names are the keys of `calls`.
  const checked = Object.entries(calls).map(([name, call]) => [name, checkedCall(name as keyof FleetOps, call)])
  return {
    ...(Object.fromEntries(checked) as typeof calls),
    followLogs: checkedStream('followLogs', followLogs),
    followEvents: checkedStream('followEvents', followEvents),
  }
}

/** The options are the last parameter of every method. */
function signalOf(method: keyof FleetOps, args: readonly unknown[]): AbortSignal | undefined {
  // The cast is safe after `checkArguments`.
  const options = args[Object.keys(methodParameters[method]).length - 1] as ReadOptions | undefined
  return options?.signal
}

/** Checks the arguments before the call, and turns its failure into a `FleetOpsError`. */
const checkedCall =
  (method: keyof FleetOps, call: (...args: never) => Promise<unknown>) =>
  async (...args: unknown[]): Promise<unknown> => {
    checkArguments(method, methodParameters[method], args)
    try {
      return await Reflect.apply(call, undefined, args)
    } catch (error) {
      throw toOpsError(error, signalOf(method, args))
    }
  }

/** As `checkedCall`, for a stream. Its signal is the usual way to end it, so an abort is no error. */
const checkedStream = <Args extends unknown[], Item>(
  method: keyof FleetOps,
  open: (...args: Args) => AsyncIterable<Item>,
) =>
  async function* (...args: Args): AsyncGenerator<Item> {
    checkArguments(method, methodParameters[method], args)
    try {
      yield* open(...args)
    } catch (error) {
      if (signalOf(method, args)?.aborted !== true) throw toOpsError(error)
    }
  }

/** The methods for units, machines and data. */
function createClusterMethods({ fleet, clock }: OpsContext) {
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
    async listUnits(name, { signal } = {}) {
      const context = { fleet, clock, signal }
      const all = await readUnitStatuses(context)
      if (name === undefined) return all
      const named = new Set((await resolveName(context, name)).units.map((unit) => unit.name))
      return all.filter((unit) => named.has(unit.name))
    },
    listMachines: ({ signal } = {}) => readInventory({ fleet, signal }),
    async cordon(machines, { signal } = {}) {
      for (const machineId of await findMachineIds({ fleet, signal }, machines))
        await fleet.cordon({ machineId, drain: false }, signal)
    },
    async uncordon(machines, { signal } = {}) {
      for (const machineId of await findMachineIds({ fleet, signal }, machines)) await fleet.uncordon(machineId, signal)
    },
    listData: async ({ signal } = {}) => listData(await readMirror({ fleet, signal })),
    listUnusedData: (of, { signal } = {}) => fleet.listDataCopies({ of }, signal),
    async removeData(name, { signal, machine } = {}) {
      const context = { fleet, signal }
      const [machineId] = machine === undefined ? [] : await findMachineIds(context, machine)
      return requireRemoved(await removeCopies(context, await findUnusedCopies(context, name, machineId)))
    },
    async backUp(name, { signal, timeoutMs, onEvent } = {}) {
      const context = { fleet, clock, signal }
      const running = runBackup(context, await requireBackup(context, name), { timeoutMs })
      return requireSaved(await runOperation(running, onEvent))
    },
    async verifyBackup(name, { signal, timeoutMs, onEvent } = {}) {
      const context = { fleet, clock, signal }
      const running = runVerification(context, await requireBackup(context, name), { timeoutMs })
      return requireVerified(await runOperation(running, onEvent))
    },
    restore: (name, options) => transfer({ fleet, clock }, 'restore', name, options),
    moveWithData: (name, options) => transfer({ fleet, clock }, 'move', name, options),
    async drain(machines, { signal, timeoutMs: copyTimeoutMs, onEvent, movesData, isForced } = {}) {
      const machineIds = await findMachineIds({ fleet, signal }, machines, findUpMachine)
      const snapshot = await readMirror({ fleet, signal })
      const options = { snapshot, timeoutMs: copyTimeoutMs ?? defaultTimeoutMs, copyTimeoutMs, movesData, isForced }
      const result = await runOperation(drain({ fleet, clock, signal }, machineIds, options), (event) => {
        onEvent?.(event)
        if (event.kind === 'transfer-ended') requireArrived(event.outcome)
      })
      if (result.isCalledOff) throw new FleetOpsError('fleet-ops/refused', 'another client has cancelled the drain')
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
      const resolved =
        'machines' in question
          ? { ...question, machines: await findMachineIds({ fleet, signal }, question.machines, findUpMachine) }
          : await resolveQuestionNames({ fleet, signal }, question)
      const plan = planWhatIf(resolved, snapshot)
      if (!plan.ok) throw new FleetOpsError('fleet-ops/refused', whatIfErrorLines(plan.error, () => []).join(' '))
      assert(plan.value.kind === 'changes', 'only lose-sets plans sets of machines')
      return predict(snapshot, plan.value)
    },
  } satisfies Partial<FleetOps>
}

async function findMachineIds(context: OpsContext, names: string | readonly string[], find = findMachine) {
  return foundOrThrow(findMachines([names].flat(), await readKnownMachines(context), find)).map(({ id }) => id)
}

async function rebalance(
  { fleet, clock }: OpsContext,
  { signal, timeoutMs = defaultTimeoutMs, onEvent, maxMoves }: Parameters<FleetOps['rebalance']>[0] = {},
): Promise<readonly RebalanceMoveOutcome[]> {
  const context = { fleet, clock, signal }
  const proposal = await proposeRebalance(context, { maxMoves })
  if (proposal.kind === 'under-way')
    throw new FleetOpsError('fleet-ops/refused', 'another rebalance is under way', {
      hint: 'wait until it has ended',
    })
  const { plan } = proposal
  if (plan.moves.length === 0) return []
  await fleet.startRebalance({ moves: plan.moves }, signal)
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
  const [to] = request.to === undefined ? [] : await findMachineIds(context, request.to)
  const started = await fleet.startTransfer(unit, { ...request, to, kind }, signal)
  if (started === 'no-such-unit') throw notFoundError(unit)
  const startMs = clock.monotonicMs()
  const outcome = await runOperation(followTransfer(context, started, { timeoutMs }), onEvent)
  if (!isRestoreDueAgain(outcome, request.to)) return requireArrived(outcome)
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
  const check = (_: string, status: UnitWithStates) => {
    const answer: unknown = holds(status)
    // A promise is truthy, so it would end the wait at once.
    if (isPromiseLike(answer))
      throw new FleetOpsError('fleet-ops/invalid-argument', 'condition must return true or false, not a promise')
    return { isDone: Boolean(answer) }
  }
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
