/**
 * Stop and unload. Both consider the target state and the actual state of a unit, and both continue with the other
 * units if one request fails (docs/rules/fleet.md §10.3, trap 23).
 */
import type { FleetUnit, FleetUnitState } from '@cluster/fleet-api'
import { triggeredUnitName } from '@cluster/unit-file/internal'
import { match } from 'ts-pattern'
import { isGlobalUnit } from '../cluster/cluster-snapshot.ts'
import { isAborted, type OpsContext } from '../context.ts'
import type { OperationEvents, StopEvent } from '../events.ts'
import { createThrottledPlacementQuery, isUnschedulable, pollUnits, type UnitPollResult } from '../wait/poll-units.ts'
import { type AwaitedStopRequest, checkStopOutcome } from '../wait/stop-outcome.ts'
import { isActiveOrChanging, type UnitWithStates } from '../wait/unit-status.ts'
import { createWithdrawalCheck, isStopInForce } from '../wait/withdrawal.ts'

/** The options of `stopUnits`. */
export type StopOptions = {
  /** `stop` keeps the unit loaded on its machine; `unload` removes it from the machine. */
  readonly verb: 'stop' | 'unload'
  /** The current states of the units, as the client lists them. */
  readonly states: readonly FleetUnitState[]
  /** Names of units to skip silently unless there is something to stop, such as the matches of a pattern. */
  readonly onlyIfRunning?: ReadonlySet<string> | undefined
  /** Return after the requests, without waiting for results. Default: false. */
  readonly noBlock?: boolean | undefined
  /** How long to wait for the units to stop. Absent: no limit. */
  readonly timeoutMs?: number | undefined
}

type StoppingUnit = AwaitedStopRequest & { readonly name: string }

/**
 * Requests the stop of every unit, then waits until their machines have stopped them.
 * @returns whether every unit has stopped; the events tell why one has not
 * @throws FleetApiError if the signal fires, or if fleetd refuses the polling or stays unreachable
 */
export async function* stopUnits(
  context: OpsContext,
  units: readonly FleetUnit[],
  options: StopOptions,
): OperationEvents<StopEvent> {
  const stopping: StoppingUnit[] = []
  let hasFailed = false
  for (const unit of units) {
    yield { kind: 'stop-begun', unit: unit.name, stored: unit }
    try {
      const requested = yield* requestStop(context, unit, options)
      if (requested === 'failed') hasFailed = true
      else if (requested !== 'done') stopping.push(requested)
    } catch (error) {
      if (isAborted(error)) throw error
      // The leader may destroy a spare at any time.
      const isOptional = options.onlyIfRunning?.has(unit.name) === true
      if (isOptional && (await context.fleet.getUnit(unit.name, context.signal).catch(() => unit)) === undefined)
        continue
      yield { kind: 'request-failed', unit: unit.name, error }
      hasFailed = true
    }
  }
  if (stopping.length === 0) return !hasFailed
  if (options.noBlock !== true) return (yield* waitForStop(context, stopping, options)) && !hasFailed
  for (const unit of stopping) if (!unit.isGlobal) yield { kind: 'triggered', unit: unit.name, isGlobal: false }
  return !hasFailed
}

/** How to stop a unit. `order` sends a one-time stop command, for a running unit whose target state is `loaded`. */
type StopStep = 'retarget' | 'order' | 'wait' | 'nothing' | 'refuse'

const targetStateOf = { stop: 'loaded', unload: 'inactive' } as const

/** What `stopUnits` would do with a unit, given its states. It sends nothing. */
export function planStop(
  { name, options, targetState = 'inactive' }: FleetUnit,
  states: readonly FleetUnitState[],
  verb: StopOptions['verb'],
): StopStep {
  if (targetState !== targetStateOf[verb] && targetState !== 'inactive') return 'retarget'
  const isRunning = states.some(isActiveOrChanging)
  return match({ verb, targetState, isRunning, isGlobal: isGlobalUnit(name, options) })
    .returnType<StopStep>()
    .with({ verb: 'stop', targetState: 'loaded', isRunning: true }, () => 'order')
    .with({ isRunning: true }, () => 'wait')
    .with({ verb: 'stop', targetState: 'inactive', isGlobal: false }, () => 'refuse')
    .otherwise(() => 'nothing')
}

/** Asks fleetd to stop or unload one unit. @returns the unit if there is something to wait for */
async function* requestStop(
  { fleet, signal }: OpsContext,
  stored: FleetUnit,
  { verb, states, onlyIfRunning }: StopOptions,
): AsyncGenerator<StopEvent, StoppingUnit | 'done' | 'failed'> {
  const { name: unit, options } = stored
  const targetState = targetStateOf[verb]
  const before = states.filter(({ name }) => name === unit)
  const stopping: StoppingUnit = { name: unit, isGlobal: isGlobalUnit(unit, options), before, targetState }
  const isOptional = onlyIfRunning?.has(unit) === true
  switch (planStop(stored, before, verb)) {
    case 'refuse':
      if (isOptional) return 'done'
      yield { kind: 'stop-refused', unit }
      return 'failed'
    case 'nothing':
      if (stopping.isGlobal) yield { kind: 'triggered', unit, isGlobal: true }
      else if (!isOptional) yield { kind: 'already-stopped', unit }
      return 'done'
    case 'retarget':
      await fleet.setTargetState(unit, targetState, signal)
      if (stopping.isGlobal) yield { kind: 'triggered', unit, isGlobal: true }
      yield { kind: 'stop-requested', unit, targetState }
      return stopping
    case 'order': {
      const order = await fleet.order(unit, { kind: 'stop' }, signal)
      yield { kind: 'stop-requested', unit }
      return { ...stopping, order }
    }
    case 'wait':
      return stored.targetState === targetState ? stopping : { ...stopping, targetState: 'inactive' }
  }
}

/** Wait this long before asking whether a silent machine is lost: it may just not have published a unit state yet. */
const firstStateMs = 1000

async function* waitForStop(
  context: OpsContext,
  units: readonly StoppingUnit[],
  { verb, timeoutMs }: StopOptions,
): OperationEvents<StopEvent> {
  const names = units.map(({ name }) => name)
  const ends = new Map<string, 'stopped' | 'failed' | 'lost' | 'withdrawn'>()
  const checkerOf = (expected: StoppingUnit) => {
    const unit = expected.name
    const why = createThrottledPlacementQuery(context, unit, firstStateMs)
    const isWithdrawn = createWithdrawalCheck()
    return async (status: UnitWithStates, elapsedMs: number): Promise<UnitPollResult<StopEvent>> => {
      const { currentState, machineId, targetState = 'inactive' } = status.unit ?? {}
      const outcome = checkStopOutcome(expected, status, elapsedMs)
      if (outcome === undefined) {
        if (isWithdrawn(isStopInForce(expected.targetState, targetState), elapsedMs)) {
          ends.set(unit, 'withdrawn')
          return { isDone: true, events: [{ kind: 'stop-withdrawn', unit, targetState }] }
        }
        const isLost = machineId !== undefined && status.states.length === 0 && isUnschedulable(await why(elapsedMs))
        if (!isLost) return { isDone: false }
        ends.set(unit, 'lost')
        return { isDone: true, events: [{ kind: 'machine-lost', unit, machineId }] }
      }
      ends.set(unit, outcome.kind)
      if (outcome.kind === 'failed')
        return { isDone: true, events: [{ kind: 'stop-failed', unit, states: outcome.states }] }
      if (expected.isGlobal || status.unit === undefined) return { isDone: true }
      return { isDone: true, events: [{ kind: 'reached', unit, currentState, machineId }] }
    }
  }
  const checkers = new Map(units.map((unit) => [unit.name, checkerOf(unit)]))
  yield { kind: 'stop-wait-begun', units: names, targetState: targetStateOf[verb] }
  const timedOut = yield* pollUnits<StopEvent>(context, {
    names,
    goal: 'stopped',
    check: (name, status, elapsedMs) => checkers.get(name)?.(status, elapsedMs) ?? { isDone: true },
    timeoutMs,
  })
  const endedAs = (kind: string): readonly string[] => names.filter((name) => ends.get(name) === kind)
  const [stopped, failed] = [endedAs('stopped'), endedAs('failed')]
  if (verb === 'stop') yield* findTriggers(context, [...stopped, ...failed])
  yield { kind: 'stop-wait-ended', stopped, timedOut }
  return timedOut.length + failed.length + endedAs('lost').length + endedAs('withdrawn').length === 0
}

/** Names of the launched sockets, timers, paths and automounts that can start a unit. */
export const findTriggeringUnits = (unit: string, units: readonly FleetUnit[]): readonly string[] =>
  units.flatMap(({ name, options, targetState }) =>
    targetState === 'launched' && triggeredUnitName(name, options) === unit ? [name] : [],
  )

/** Like `systemctl stop`, warn about stopped units that a socket, timer or path can start again. */
async function* findTriggers({ fleet, signal }: OpsContext, names: readonly string[]): AsyncGenerator<StopEvent> {
  const triggerable = names.filter((name) => /\.(service|mount)$/.test(name))
  if (triggerable.length === 0) return
  const units = await fleet.listUnits(signal)
  for (const unit of triggerable) {
    const triggers = findTriggeringUnits(unit, units)
    if (triggers.length > 0) yield { kind: 'has-triggers', unit, triggers }
  }
}
