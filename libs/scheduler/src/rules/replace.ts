/**
 * `Replaces=` with the fix for docs/rules/fleet.md trap 9: the replaced unit moves, with its `MachineOf=` followers, to
 * a machine that fits all of them. If there is none, they stay.
 */

import {
  findFirstUnitByName,
  type MachineEntry,
  machineOfDependents,
  replacesRelation,
  type UnitEntry,
} from '../indexes/entries.ts'
import { movesByStep } from './companions.ts'
import type { DraftPlan } from './draft.ts'
import { isOutranked, moveGroup } from './move.ts'
import { makePlannedMove } from './planned-moves.ts'
import { followMachineOfReason, unableToRunReason } from './reason.ts'

/**
 * Moves every replaced unit that fits elsewhere, in queue order. Each move separates at least one pair and creates none,
 * so repeated calls terminate.
 * @returns whether any unit moved
 */
export function moveReplacedUnits(draft: DraftPlan): boolean {
  let moved = false
  const { model } = draft
  const { replaced, stuck, version } = model.dirty
  replaced.inOrder((entry) => {
    const machine = entry.liveMachine
    const by = machine && replacedBy(entry, machine)
    if (machine === undefined || by === undefined) {
      replaced.delete(entry)
      stuck.delete(entry)
      return
    }
    const seen = `${version()} ${machine.version}`
    if (stuck.get(entry) === seen || (moved && isOutranked(model, entry))) return
    if (moveReplaced(draft, entry, by, machine)) moved = true
    else stuck.set(entry, seen)
  })
  return moved
}

function replacedBy(entry: UnitEntry, { units }: MachineEntry): UnitEntry | undefined {
  if (!units.has(entry) || !units.mayReplace(entry)) return undefined
  return findFirstUnitByName(units.members, (other) => replacesRelation(entry, other) === 'replaced-by')
}

function moveReplaced(draft: DraftPlan, entry: UnitEntry, by: UnitEntry, from: MachineEntry): boolean {
  const { name } = entry.unit
  const verdict = { kind: 'replace', unit: by.unit.name, direction: 'replaced-by' } as const
  if (movesByStep(draft.model, entry)) return makePlannedMove(draft, entry, from, verdict)
  return moveGroup(draft, withFollowers(entry, from), from.machine.id, (member) =>
    member === entry ? unableToRunReason(name, from.machine.id, verdict) : followMachineOfReason(name),
  )
}

/** The unit, then the units on its machine that depend on it through `MachineOf=`, directly or transitively. */
function withFollowers(entry: UnitEntry, { units }: MachineEntry): readonly UnitEntry[] {
  const group = new Set([entry])
  for (const member of group) {
    for (const follower of machineOfDependents(member)) if (units.has(follower)) group.add(follower)
  }
  return [...group]
}
