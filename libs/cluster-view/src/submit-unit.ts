/** Saves the text of a unit. */
import type { FleetClient } from '@cluster/fleet-api/browser'
import { hashOptions } from '@cluster/unit-file'
import type { Action, ActionResult } from './actions.ts'
import type { Cluster } from './cluster.ts'

/** Creates and starts a unit, or replaces its text if it still has `baseHash`. @throws FleetApiError */
export async function submitUnit(
  fleet: FleetClient,
  _cluster: Cluster,
  { unit, text, baseHash }: Extract<Action, { kind: 'submit' }>,
): Promise<ActionResult> {
  const stored = await fleet.getUnit(unit)
  if ((stored && hashOptions(stored.options)) !== baseHash)
    return { kind: 'conflict', lines: [`someone else has changed ${unit}`] }
  await fleet.putUnit(unit, stored === undefined ? { text, targetState: 'launched' } : { text })
  return { kind: 'accepted' }
}
