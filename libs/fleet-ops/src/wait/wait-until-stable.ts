/** Waits until a member of a group has started and stayed ready, before the next member is touched. */
import { type FleetUnitState, isUnitReady, type UnitFailureReason, unitStatusOf } from '@cluster/fleet-api/browser'
import { readFleetSettings } from '@cluster/unit-file'
import type { OpsContext } from '../context.ts'
import type { MachineStartResult, OperationEvents, StartEvent } from '../events.ts'
import { pollUnits } from './poll-units.ts'
import { type StartingUnit, type StartWaitOptions, waitForStart } from './wait-for-start.ts'

/** A state may be missing this long, as after an outage of the store, before its machine counts as lost. */
export const missingStateMsMax = 15_000

/** Whether a member is ready, and not only between two crashes. */
export const isServing = (state: FleetUnitState | undefined): boolean => state !== undefined && isUnitReady(state)

/**
 * Like `waitForStart` for one unit on one machine, but a service must then stay ready for `MinReadySec=` in one run.
 * Otherwise a second `start-finished` event reports its failure.
 */
export async function* waitForStableStart(
  context: OpsContext,
  unit: StartingUnit,
  options: StartWaitOptions,
): OperationEvents<StartEvent> {
  const starting = waitForStart(context, [unit], options)
  let result: MachineStartResult | undefined
  let step = await starting.next()
  for (; step.done !== true; step = await starting.next()) {
    if (step.value.kind === 'start-finished') [result] = step.value.results
    yield step.value
  }
  const hasProcess = unit.name.endsWith('.service') && result?.state.subState !== 'exited'
  if (!step.value || result?.outcome.kind !== 'up' || !hasProcess) return step.value
  return yield* waitUntilStable(context, unit, result.state)
}

async function* waitUntilStable(
  context: OpsContext,
  { name, options, source }: StartingUnit,
  started: FleetUnitState,
): OperationEvents<StartEvent> {
  const { minReadyMs } = readFleetSettings(name, options)
  let seenAtMs = 0
  let hasPassed = false
  const fail = (state: FleetUnitState, cause: UnitFailureReason) => {
    const reason = { ...cause, text: `it did not stay ready for ${minReadyMs / 1000} s: ${cause.text}` }
    const result = { state: { ...state, report: { ...state.report, reason } }, outcome: { kind: 'failed' } } as const
    return { isDone: true, events: [{ kind: 'start-finished', unit: name, results: [result], source } as const] }
  }
  yield* pollUnits<StartEvent>(context, {
    names: [name],
    goal: 'stable',
    check(_, { unit, states }, elapsedMs) {
      if (unit?.targetState !== 'launched') return { isDone: true, events: [{ kind: 'withdrawn', unit: name }] }
      const state = states.find(({ machineId }) => machineId === started.machineId)
      if (state === undefined) {
        const isLost = elapsedMs - seenAtMs > missingStateMsMax
        return isLost ? fail(started, { kind: 'unknown', text: 'its machine no longer reports it' }) : { isDone: false }
      }
      seenAtMs = elapsedMs
      const status = unitStatusOf({ state })
      const isSameRun = state.report?.invocation === started.report?.invocation && state.activeState !== 'inactive'
      if (!isSameRun || !status.isServing) return fail(state, status.reason ?? { kind: 'restarts', text: 'it ended' })
      hasPassed = elapsedMs >= minReadyMs
      return { isDone: hasPassed }
    },
  })
  return hasPassed
}
