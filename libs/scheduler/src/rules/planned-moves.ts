/**
 * Moves the oneshots and the units with a budget that should leave a live machine, because it has lost a label or `Replaces=` names them.
 * As in a drain, such a unit leaves with its companions, and only for a machine that fits them all.
 */
import { compareByQueueOrder, type MachineEntry, type UnitEntry } from '../indexes/entries.ts'
import { withCompanions } from './companions.ts'
import type { DraftPlan } from './draft.ts'
import { isOutranked, moveGroup } from './move.ts'
import { missingLabel } from './placement-rules.ts'
import { followMachineOfReason, unableToRunReason } from './reason.ts'
import type { PlacementVerdict } from './verdict.ts'

/**
 * Moves the units that are still on a machine without their labels, in queue order. They stay in the review queue until they have left.
 * @returns whether any unit moved
 */
export function moveUnitsWithoutLabel(draft: DraftPlan): boolean {
  const { model } = draft
  const verdictOn = (entry: UnitEntry) => entry.liveMachine && missingLabel(model, entry, entry.liveMachine)
  let moved = false
  for (const entry of [...model.dirty.review.members].filter(verdictOn).sort(compareByQueueOrder)) {
    const machine = entry.liveMachine
    const verdict = verdictOn(entry)
    if (!machine || !verdict || (moved && isOutranked(model, entry))) continue
    if (makePlannedMove(draft, entry, machine, verdict)) moved = true
  }
  return moved
}

/** Moves a unit and its companions, unless the caller requests such moves itself. Returns whether they moved. */
export function makePlannedMove(
  draft: DraftPlan,
  entry: UnitEntry,
  from: MachineEntry,
  verdict: PlacementVerdict,
): boolean {
  const { model } = draft
  if (model.options.given.defersPlannedMoves) return false
  const { name } = entry.unit
  return moveGroup(draft, withCompanions(model, entry), from.machine.id, (member) =>
    member === entry ? unableToRunReason(name, from.machine.id, verdict) : followMachineOfReason(name),
  )
}
