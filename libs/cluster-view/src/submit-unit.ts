/** Saves the text of a unit. */
import { type FleetClient, isFleetApiError } from '@cluster/fleet-api/browser'
import { isGlobalUnit, isTemplate } from '@cluster/fleet-ops/internal'
import { readOptionsOrEmpty } from '@cluster/unit-file'
import type { Action, ActionResult } from './actions.ts'

/**
 * Creates and starts a unit, or replaces its text if it still has `baseHash`. A replaced unit keeps its target state.
 *
 * @throws FleetApiError
 */
export async function submitUnit(
  fleet: FleetClient,
  { unit, text, baseHash }: Extract<Action, { kind: 'submit' }>,
): Promise<ActionResult> {
  const targetState = baseHash === undefined && !isTemplate(unit) ? 'launched' : undefined
  const isRolling = isGlobalUnit(unit, readOptionsOrEmpty(text)) || undefined
  try {
    await fleet.putUnit(unit, {
      text,
      targetState,
      isRolling,
      onlyIf: baseHash === undefined ? 'absent' : { hash: baseHash },
    })
    return { kind: 'accepted' }
  } catch (error) {
    if (!isFleetApiError(error) || error.answer?.status !== 412) throw error
    return { kind: 'conflict', lines: [error.answer.message] }
  }
}
