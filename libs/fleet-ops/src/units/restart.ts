/**
 * Rolling restart: one unit at a time, and a global unit one machine at a time. The first failure ends it. Of several
 * members of one group, each stays ready before the next is touched, and with a budget each is a step of the leader.
 */
import type { FleetUnit } from '@cluster/fleet-api/browser'
import { groupBy } from '@cluster/prelude/internal'
import { groupOf } from '@cluster/rollout/internal'
import { readFleetSettings } from '@cluster/unit-file'
import { isGlobalUnit } from '../cluster/cluster-snapshot.ts'
import type { OpsContext } from '../context.ts'
import type { OperationEvents, RestartEvent } from '../events.ts'
import { storedUnitSource, type UnitSource } from '../files/unit-source.ts'
import { type StartingUnit, type StartWaitOptions, waitForStart } from '../wait/wait-for-start.ts'
import { isServing, waitForStableStart } from '../wait/wait-until-stable.ts'
import { findUnitStates } from './lookup.ts'
import { relaunch } from './relaunch.ts'
import { requestRestartStep } from './restart-step.ts'

/** The options of `restartUnits`. */
export type RestartOptions = {
  /** Limit of each wait. Absent: no limit. */
  readonly timeoutMs?: number | undefined
  /** Names of units to skip silently unless they are running, such as the matches of a pattern. */
  readonly onlyIfRunning?: ReadonlySet<string> | undefined
  /** Members that are unavailable already do not count against a budget. */
  readonly isForced?: boolean | undefined
  /** The file that failure reasons should cite. Default: the stored text. */
  readonly sourceOf?: ((unit: FleetUnit) => UnitSource) | undefined
}

/** How one member is restarted. */
type Turn = StartWaitOptions &
  Pick<RestartOptions, 'isForced'> & {
    /** The command restarts other members of the group too. */
    readonly isOneOfSeveral: boolean
    /** One of those comes later. */
    readonly isFollowed: boolean
  }

const isRunning = ({ name, options, targetState, currentState }: FleetUnit): boolean =>
  (isGlobalUnit(name, options) ? targetState : currentState) === 'launched'

const hasBudget = ({ name, options }: Pick<FleetUnit, 'name' | 'options'>): boolean =>
  readFleetSettings(name, options).maxUnavailable !== undefined

/**
 * Restarts the units in the order given, and waits until each is up before it touches the next.
 * @returns whether every restart has succeeded; the events tell why one has not
 * @throws FleetApiError if the signal fires, or if fleetd refuses the polling or stays unreachable
 */
export async function* restartUnits(
  context: OpsContext,
  given: readonly FleetUnit[],
  { timeoutMs, onlyIfRunning, isForced, sourceOf = storedUnitSource }: RestartOptions = {},
): OperationEvents<RestartEvent> {
  const units = await withBrokenMembersFirst(context, given)
  const groups = groupBy(units.filter(isRunning), ({ name }) => groupOf(name))
  let hasFailed = false
  for (const [index, stored] of units.entries()) {
    const { name, options, currentState } = stored
    const [global, wasRunning] = [isGlobalUnit(name, options), isRunning(stored)]
    if ((!wasRunning || stored.targetState === 'loaded') && onlyIfRunning?.has(name) === true) continue
    if (!wasRunning && currentState !== 'loaded') {
      yield { kind: 'not-restartable', unit: name, stored }
      hasFailed = true
      continue
    }
    const statesBefore = await findUnitStates(context.fleet, [name], context.signal)
    const unit: StartingUnit = { name, options, isGlobal: global, source: sourceOf(stored), statesBefore }
    yield { kind: 'restart-begun', unit: name, stored, remaining: units.slice(index + 1).map((other) => other.name) }
    // A stop is still under way. Without this, the unit would run again while its target state says that it should not.
    if (wasRunning && stored.targetState === 'loaded')
      await context.fleet.setTargetState(name, 'launched', context.signal)
    const members = groups.get(groupOf(stored.name)) ?? []
    const place = { isOneOfSeveral: members.length > 1, isFollowed: members.length > 1 && members.at(-1) !== stored }
    const restart = global ? restartGlobal : wasRunning ? restartMember : startLoaded
    if (!(yield* restart(context, unit, { targetState: 'launched', timeoutMs, isForced, ...place }))) return false
    yield { kind: 'restart-finished', unit: name, wasRunning: wasRunning && !global }
  }
  return !hasFailed
}

/** A member that is not ready uses up the budget, so the others of its group would wait for its restart for ever. */
async function withBrokenMembersFirst({ fleet, signal }: OpsContext, units: readonly FleetUnit[]) {
  const names = units.filter((unit) => groupOf(unit.name) !== unit.name && hasBudget(unit)).map(({ name }) => name)
  const states = names.length > 1 ? await findUnitStates(fleet, names, signal) : []
  const broken = new Set(states.filter((state) => !isServing(state)).map(({ name }) => name))
  return units.toSorted((one, other) => Number(broken.has(other.name)) - Number(broken.has(one.name)))
}

async function* startLoaded(context: OpsContext, unit: StartingUnit, turn: Turn): OperationEvents<RestartEvent> {
  yield { kind: 'starting-loaded', unit: unit.name }
  await context.fleet.setTargetState(unit.name, 'launched', context.signal)
  yield { kind: 'restart-requested', unit: unit.name }
  return yield* waitForStart(context, [unit], turn)
}

async function* restartMember(context: OpsContext, unit: StartingUnit, turn: Turn): OperationEvents<RestartEvent> {
  const { onlyOn: machineId } = unit
  const starting = yield* turn.isOneOfSeveral && hasBudget(unit)
    ? requestRestartStep(context, unit, { ...turn, machineId })
    : relaunch(context, unit, { kind: 'restart', machineId }, turn.timeoutMs)
  if (machineId === undefined) yield { kind: 'restart-requested', unit: unit.name }
  if (starting === undefined) return false
  return yield* turn.isFollowed ? waitForStableStart(context, starting, turn) : waitForStart(context, [starting], turn)
}

/** One machine at a time, so that the unit is never down on all of them. */
async function* restartGlobal(context: OpsContext, unit: StartingUnit, turn: Turn): OperationEvents<RestartEvent> {
  const { name, statesBefore } = unit
  if (statesBefore.some((state) => state.report === undefined)) {
    yield { kind: 'global-restart-unsupported', unit: name }
    return false
  }
  const machineIds = statesBefore
    .toSorted((one, other) => (hasBudget(unit) ? Number(isServing(one)) - Number(isServing(other)) : 0))
    .map(({ machineId }) => machineId)
  if (machineIds.length === 0) yield { kind: 'on-no-machine', unit: name }
  for (const [index, machineId] of machineIds.entries()) {
    const skipped = machineIds.slice(index + 1)
    const place = {
      isOneOfSeveral: turn.isOneOfSeveral || machineIds.length > 1,
      isFollowed: turn.isFollowed || skipped.length > 0,
    }
    if (!(yield* restartMember(context, { ...unit, onlyOn: machineId }, { ...turn, ...place }))) {
      if (skipped.length > 0) yield { kind: 'machines-skipped', unit: name, machineIds: skipped }
      return false
    }
    yield { kind: 'machine-restarted', unit: name, machineId }
  }
  return true
}
