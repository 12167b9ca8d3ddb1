/** Saves the text of a unit. */
import { type FleetClient, isFleetApiError } from '@cluster/fleet-api/browser'
import { isTemplate } from '@cluster/fleet-ops'
import { isTargetState } from '@cluster/scheduler'
import type { Action, ActionResult } from './actions.ts'
import type { Cluster } from './cluster.ts'

/**
 * Creates and starts a unit, or replaces its text if it still has `baseHash`. A replaced unit keeps its target state.
 *
 * @throws FleetApiError
 */
export async function submitUnit(
  fleet: FleetClient,
  { units }: Cluster,
  { unit, text, baseHash }: Extract<Action, { kind: 'submit' }>,
): Promise<ActionResult> {
  const wanted = baseHash === undefined && !isTemplate(unit) ? 'launched' : (units.get(unit)?.targetState ?? '')
  const targetState = isTargetState(wanted) ? wanted : undefined
  try {
    await fleet.putUnit(unit, { text, targetState, onlyIf: baseHash === undefined ? 'absent' : { hash: baseHash } })
    return { kind: 'accepted' }
  } catch (error) {
    if (!isFleetApiError(error) || error.answer?.status !== 412) throw error
    return { kind: 'conflict', lines: [error.answer.message] }
  }
}
