/** Rolling restart: one unit at a time, and a global unit one machine at a time. The first failure ends it. */
import type { FleetUnit } from '@cluster/fleet-api/browser'
import { isGlobalUnit } from '../cluster/cluster-snapshot.ts'
import type { OpsContext } from '../context.ts'
import type { OperationEvents, RestartEvent } from '../events.ts'
import { storedUnitSource, type UnitSource } from '../files/unit-source.ts'
import { type StartingUnit, type StartWaitOptions as Wait, waitForStart } from '../wait/wait-for-start.ts'
import { findUnitStates } from './lookup.ts'
import { relaunch } from './relaunch.ts'

export type RestartOptions = {
  /** Limit of each wait. Absent: no limit. */
  readonly timeoutMs?: number | undefined
  /** Names of units to skip silently unless they are running, such as the matches of a pattern. */
  readonly onlyIfRunning?: ReadonlySet<string> | undefined
  /** The file that failure reasons should cite. Default: the stored text. */
  readonly sourceOf?: ((unit: FleetUnit) => UnitSource) | undefined
}

/** Restarts the units in the order given, and waits until each is up before it touches the next. */
export async function* restartUnits(
  context: OpsContext,
  units: readonly FleetUnit[],
  { timeoutMs, onlyIfRunning, sourceOf = storedUnitSource }: RestartOptions = {},
): OperationEvents<RestartEvent> {
  const wait = { targetState: 'launched', timeoutMs } as const
  let hasFailed = false
  for (const [index, stored] of units.entries()) {
    const { name, options, currentState, targetState } = stored
    const global = isGlobalUnit(name, options)
    const isRunning = (global ? targetState : currentState) === 'launched'
    if (!isRunning && onlyIfRunning?.has(name) === true) continue
    if (!isRunning && currentState !== 'loaded') {
      yield { kind: 'not-restartable', unit: name, stored }
      hasFailed = true
      continue
    }
    const statesBefore = await findUnitStates(context.fleet, [name], context.signal)
    const unit: StartingUnit = { name, options, isGlobal: global, source: sourceOf(stored), statesBefore }
    yield { kind: 'restart-begun', unit: name, stored, remaining: units.slice(index + 1).map((other) => other.name) }
    const restart = global ? restartGlobal : isRunning ? restartScheduled : startLoaded
    if (!(yield* restart(context, unit, wait))) return false
    yield { kind: 'restart-finished', unit: name, wasRunning: isRunning && !global }
  }
  return !hasFailed
}

async function* startLoaded(context: OpsContext, unit: StartingUnit, wait: Wait): OperationEvents<RestartEvent> {
  yield { kind: 'starting-loaded', unit: unit.name }
  await context.fleet.setTargetState(unit.name, 'launched', context.signal)
  yield { kind: 'restart-requested', unit: unit.name }
  return yield* waitForStart(context, [unit], wait)
}

async function* restartScheduled(context: OpsContext, unit: StartingUnit, wait: Wait): OperationEvents<RestartEvent> {
  const starting = yield* relaunch(context, unit, { kind: 'restart' }, wait.timeoutMs)
  yield { kind: 'restart-requested', unit: unit.name }
  return starting !== undefined && (yield* waitForStart(context, [starting], wait))
}

/** One machine at a time, so that the unit is never down on all of them. */
async function* restartGlobal(context: OpsContext, unit: StartingUnit, wait: Wait): OperationEvents<RestartEvent> {
  const { name, statesBefore } = unit
  if (statesBefore.some((state) => state.report === undefined)) {
    yield { kind: 'global-restart-unsupported', unit: name }
    return false
  }
  const machineIds = statesBefore.map(({ machineId }) => machineId)
  if (machineIds.length === 0) yield { kind: 'on-no-machine', unit: name }
  for (const [index, machineId] of machineIds.entries()) {
    const starting = yield* relaunch(context, unit, { kind: 'restart', machineId }, wait.timeoutMs)
    if (starting === undefined || !(yield* waitForStart(context, [{ ...starting, onlyOn: machineId }], wait))) {
      const skipped = machineIds.slice(index + 1)
      if (skipped.length > 0) yield { kind: 'machines-skipped', unit: name, machineIds: skipped }
      return false
    }
    yield { kind: 'machine-restarted', unit: name, machineId }
  }
  return true
}
