/**
 * Starts or restarts a unit whose target state is already `launched`. Our agents accept a one-time command (an order).
 * The original fleetd does not, so there the unit is stopped, awaited and started again (docs/rules/fleet.md trap 25).
 */
import { catchUnsupportedRoute, type OneTimeUnitCommand } from '@cluster/fleet-api/browser'
import { conflictReason, type OpsContext } from '../context.ts'
import type { StartEvent } from '../events.ts'
import { pollUnits } from '../wait/poll-units.ts'
import { isStopped } from '../wait/unit-status.ts'
import type { StartingUnit } from '../wait/wait-for-start.ts'

/** Starts a launched unit again. @returns the unit to wait for, or `undefined` after an event that says why not */
export async function* relaunch(
  context: OpsContext,
  unit: StartingUnit,
  order: OneTimeUnitCommand,
  timeoutMs: number | undefined,
): AsyncGenerator<StartEvent, StartingUnit | undefined> {
  const { fleet, signal } = context
  const { name, statesBefore } = unit
  const takesOrders = statesBefore.every(({ report }) => report !== undefined)
  try {
    const id = takesOrders ? await catchUnsupportedRoute(fleet.order(name, order, signal)) : 'unsupported'
    if (id !== 'unsupported') return { ...unit, order: id }
  } catch (error) {
    yield { kind: 'order-refused', unit: name, order: order.kind, message: conflictReason(error) }
    return undefined
  }
  await fleet.setTargetState(name, 'loaded', signal)
  const timedOut = yield* pollUnits(context, {
    names: [name],
    goal: 'stopped',
    check: (_, status) => ({ isDone: isStopped(status) }),
    timeoutMs,
  })
  if (timedOut.length > 0) {
    yield { kind: 'restart-stop-timed-out', unit: name }
    return undefined
  }
  await fleet.setTargetState(name, 'launched', signal)
  return unit
}
