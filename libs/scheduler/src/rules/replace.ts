/**
 * `Replaces=` with the fix for docs/rules/fleet.md trap 9: the replaced unit moves, with its `MachineOf=` followers, to
 * a machine that fits all of them. If there is none, they stay.
 */

import type { ClusterModel } from '../indexes/cluster-model.ts'
import {
  findFirstUnitByName,
  type MachineEntry,
  machineOfDependents,
  replacesRelation,
  type UnitEntry,
} from '../indexes/entries.ts'
import type { DraftPlan } from './draft.ts'
import { findMissingMachineOfPeer, placementPenalty } from './placement-rules.ts'
import { followMachineOfReason, unableToRunReason } from './reason.ts'

/**
 * Moves every replaced unit that fits elsewhere, in name order. Each move separates at least one pair and creates none,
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
    if (stuck.get(entry) === seen) return
    if (moveGroup(draft, entry, by, machine)) moved = true
    else stuck.set(entry, seen)
  })
  return moved
}

function replacedBy(entry: UnitEntry, { units }: MachineEntry): UnitEntry | undefined {
  if (!units.has(entry) || !units.mayReplace(entry)) return undefined
  return findFirstUnitByName(units.members, (other) => replacesRelation(entry, other) === 'replaced-by')
}

function moveGroup(draft: DraftPlan, entry: UnitEntry, by: UnitEntry, from: MachineEntry): boolean {
  const { model } = draft
  const group = withFollowers(entry, from)
  const to = model.dirty.untracked(() => destinationOf(model, group, from))
  if (to === undefined) return false
  const { name } = entry.unit
  const verdict = { kind: 'replace', unit: by.unit.name, direction: 'replaced-by' } as const
  const reason = (member: UnitEntry): string =>
    member === entry ? unableToRunReason(name, from.machine.id, verdict) : followMachineOfReason(name)
  for (const member of group) draft.unschedule(member, reason(member))
  for (const member of group) draft.schedule(member, to, reason(member))
  return true
}

/** The unit, then the units on its machine that depend on it through `MachineOf=`, directly or transitively. */
function withFollowers(entry: UnitEntry, { units }: MachineEntry): readonly UnitEntry[] {
  const group = new Set([entry])
  for (const member of group) {
    for (const follower of machineOfDependents(member)) if (units.has(follower)) group.add(follower)
  }
  return [...group]
}

/** The least loaded other machine that fits all these units; none if their move breaks another unit's `MachineOf=`. */
function destinationOf(model: ClusterModel, group: readonly UnitEntry[], from: MachineEntry): MachineEntry | undefined {
  for (const member of group) model.move(member, undefined)
  // Once the replaced unit and its dependents have left `from`, another global unit may fit there and displace a global
  // unit that a remaining unit names in `MachineOf=`.
  const remainComplete = ![...from.units.members].some(
    (entry) => findMissingMachineOfPeer(model, entry, from) !== undefined,
  )
  const fits = (machine: MachineEntry): boolean => machine !== from && takesAll(model, group, machine)
  const to = remainComplete ? model.machines.leastLoaded(group[0]?.shape.metadata, fits) : undefined
  for (const member of group) model.move(member, from.machine.id)
  return to
}

/** Whether all the units fit on the machine if each is added after its `MachineOf=` peers. Restores the model. */
function takesAll(model: ClusterModel, group: readonly UnitEntry[], machine: MachineEntry): boolean {
  const entered = new Set<UnitEntry>()
  for (let before = -1; before < entered.size && entered.size < group.length; ) {
    before = entered.size
    for (const member of group) {
      if (entered.has(member) || placementPenalty(model, member, machine) > 0) continue
      model.move(member, machine.machine.id)
      entered.add(member)
    }
  }
  for (const member of entered) model.move(member, undefined)
  return entered.size === group.length
}
