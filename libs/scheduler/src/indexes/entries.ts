/**
 * The planner's internal form of units and machines. Names get integer sort keys (ranks) and globs integer IDs, so that
 * planning rarely compares strings. Only the cluster model writes the mutable fields.
 */

import { compareUtf8 } from '@cluster/prelude'
import type { Amounts, Machine, Unit } from '../model.ts'
import type { Domain } from '../rules/max-per.ts'
import type { InternedRequirements } from './shape.ts'

export type UnitEntry = {
  readonly unit: Unit
  /** Sort key in name order. A unit added later shares its predecessor's rank; `compareByName` breaks the tie. */
  readonly rank: number
  readonly priority: number
  /** Increases in the order in which units with `keepsOrder` were given. It is -1 for the others. */
  readonly sequence: number
  readonly isWanted: boolean
  readonly isGlobal: boolean
  /** How the unit counts for load, conflicts and `MachineOf=`. It is `none` if the unit should not run. */
  readonly role: 'scheduled' | 'global' | 'none'
  shape: InternedRequirements
  /** ID of the unit's machine in the plan under construction. That machine may be lost. */
  machine: string | undefined
  /** The entry of the unit's machine, while that machine is alive and lists the unit. */
  liveMachine: MachineEntry | undefined
  /** The unit's index in its machine's list of scheduled units. */
  slot: number
  /** ID of the unit's machine in the registry, assuming that the last plan was carried out. */
  storedMachine: string | undefined
  /** The units that name this one in `MachineOf=`, if any. */
  followers: ReadonlySet<UnitEntry> | undefined
  /** The group in which `Spread=` and `MaxPer=` count this unit, once the groups are indexed; see `groupOf`. */
  group: InstanceGroup | undefined
}

/** The instances of a group that should run, spares included. */
export type InstanceGroup = {
  readonly name: string
  readonly members: Set<UnitEntry>
  /** Whether `MaxPer=` has asked about the group. Only then does the departure of a member wake the others. */
  isLimited: boolean
  /** Where the members of a large group are. */
  index: DomainIndex | undefined
}

export type DomainIndex = {
  /** The members that have changed since they were filed. */
  readonly stale: Set<UnitEntry>
  /** A key is indexed from its first use on. */
  readonly byKey: Map<
    string,
    { readonly filed: Map<UnitEntry, Set<UnitEntry>>; readonly cells: Map<Domain, DomainMembers> }
  >
}

/** A group's instances in one domain: on live machines, and on drained or down ones. Each set is made on demand. */
export type DomainMembers = { live: Set<UnitEntry> | undefined; absent: Set<UnitEntry> | undefined }

export type MachineEntry = {
  machine: Machine
  /** Sort key in ID order. It may change when machines join. */
  rank: number
  /** The machine's index in the `MachineColumns`, while there are any. */
  position: number
  /** Number of units on the machine. */
  load: number
  /** The scheduled units that should run, and the global units that do not conflict with them. */
  readonly units: UnitsOnMachine
  /** The global units in `units`. */
  globals: ReadonlySet<UnitEntry>
  isGone: boolean
  /** Increases whenever a unit enters or leaves the machine. */
  version: number
}

/** The units on one machine; see `MachineOccupancy`. */
export type UnitsOnMachine = {
  /** All units, unordered. The array is invalid after the next `add` or `remove`. */
  readonly members: readonly UnitEntry[]
  /** The units that are not global. The array is invalid after the next `add` or `remove`. */
  readonly scheduled: readonly UnitEntry[]
  has(entry: UnitEntry): boolean
  add(entry: UnitEntry): void
  remove(entry: UnitEntry): void
  /** What the units need in all. */
  readonly allocated: Amounts
  allocatedOf(resource: string): number
  /** All units but this one, in name order. */
  othersThan(entry: UnitEntry): readonly Unit[]
  /** Whether the unit conflicts with any other member. The unit itself may be a member. */
  hasConflict(entry: UnitEntry): boolean
  /** The conflicting member with the smallest name. */
  firstConflict(entry: UnitEntry): UnitEntry | undefined
  /** Whether the unit may have a `Replaces=` relation with another member. Only `false` is certain. */
  mayReplace(entry: UnitEntry): boolean
  /** The member with the smallest name that has a `Replaces=` relation with the unit. */
  firstReplace(entry: UnitEntry): UnitEntry | undefined
}

/** Compares units by name. It compares strings only if the ranks are equal. */
export const compareByName = (one: UnitEntry, other: UnitEntry): number =>
  one.rank - other.rank || (one === other ? 0 : compareUtf8(one.unit.name, other.unit.name))

/** The order in which waiting units are placed: by priority, then as they were given, then by name. */
export const compareByQueueOrder = (one: UnitEntry, other: UnitEntry): number =>
  other.priority - one.priority || one.sequence - other.sequence || compareByName(one, other)

/** A total order of units. */
export type UnitOrder = typeof compareByName

/** Of the units that pass `test`, the first in name order. */
export function findFirstUnitByName(
  members: Iterable<UnitEntry>,
  test: (entry: UnitEntry) => boolean,
): UnitEntry | undefined {
  let first: UnitEntry | undefined
  for (const entry of members) {
    if ((first === undefined || compareByName(entry, first) < 0) && test(entry)) first = entry
  }
  return first
}

/** The units that name this one in `MachineOf=`, in name order. */
export function machineOfDependents({ followers }: UnitEntry): readonly UnitEntry[] {
  if (followers === undefined) return noEntries
  return followers.size === 1 ? [...followers] : [...followers].sort(compareByName)
}

const noEntries: readonly UnitEntry[] = []

const intersect = (some: readonly number[], others: readonly number[]): boolean =>
  some.length > 0 && others.length > 0 && some.some((id) => others.includes(id))

/** Which unit's `Conflicts=` keeps the two apart, if any. As in fleet, the globs of `other` are checked first. */
export function conflictBetween(entry: UnitEntry, other: UnitEntry): 'own' | 'other' | undefined {
  if (entry === other) return undefined
  if (intersect(other.shape.conflicts, entry.shape.matchedBy)) return 'other'
  return intersect(entry.shape.conflicts, other.shape.matchedBy) ? 'own' : undefined
}

/** Whether `entry` replaces `other` or is replaced by it. If each replaces the other, the two cancel out. */
export function replacesRelation(entry: UnitEntry, other: UnitEntry): 'replaces' | 'replaced-by' | undefined {
  if (entry === other) return undefined
  const replaces = intersect(entry.shape.replaces, other.shape.matchedBy)
  if (replaces === intersect(other.shape.replaces, entry.shape.matchedBy)) return undefined
  return replaces ? 'replaces' : 'replaced-by'
}
