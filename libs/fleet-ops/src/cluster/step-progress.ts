/** Tells which steps the leader has under way, and what the next ones wait for. */
import type { FleetSteps } from '@cluster/fleet-api'
import { groupOf } from '@cluster/rollout'

/** Why the next steps of these units' groups wait, one line for each group. */
export function stepWaitsOf({ groups }: FleetSteps, units: readonly string[]): readonly string[] {
  const asked = new Set(units.map(groupOf))
  return groups.flatMap(({ group, waitsFor }) => (asked.has(group) && waitsFor ? `${group}: ${waitsFor.message}` : []))
}

/** The units whose move steps are under way. Such a step lasts until its unit has been ready for `MinReadySec=`. */
export const unitsInMoveSteps = ({ groups }: FleetSteps): readonly string[] =>
  groups.flatMap(({ steps }) => steps).flatMap(({ kind, unit }) => (kind === 'move' ? unit : []))
