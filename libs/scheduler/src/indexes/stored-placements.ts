/**
 * The placements in the registry, assuming that the last plan was carried out. Tracks the units that are on a lost
 * machine or on none.
 */

import { compareUtf8 } from '@cluster/prelude'
import type { ClusterState, Unit } from '../model.ts'
import type { Policy } from '../policy.ts'
import { compareByQueueOrder, type UnitEntry } from './entries.ts'
import type { MachineTable } from './machine-table.ts'

/** The planner's view of the placements in the registry. It lacks the methods that only the cluster model may call. */
export type StoredPlacements = Omit<ReturnType<typeof createStoredPlacements>, WriteMethod>
type WriteMethod = 'set' | 'add' | 'remove' | 'machineCame' | 'machineWent' | 'withOrphanTarget'

export function createStoredPlacements(
  { orphanTargets = [], unconfirmedMachines = [] }: ClusterState,
  entries: readonly UnitEntry[],
  machines: MachineTable,
  policy: Policy,
) {
  const orphans = new Map(orphanTargets.map(({ unit, machine }) => [unit, machine]))
  const unconfirmed = new Set(unconfirmedMachines.filter((id) => machines.byId(id) === undefined))
  const targetedGlobals = new Set<UnitEntry>()
  /** For each lost machine's ID, the units that are still assigned to it. */
  const away = new Map<string, Set<UnitEntry>>()
  const unplaced = new Set<UnitEntry>()
  /** Units whose unplaced status may have changed since the last update, and unplaced units that were removed. */
  const toRecheck = new Set<UnitEntry>()
  const goneUnplaced = new Set<string>()
  let isUnplacedKnown = false
  let queue: readonly string[] | undefined
  let notes: Map<UnitEntry, string | undefined> | undefined

  const isAway = ({ liveMachine }: UnitEntry, id: string): boolean =>
    liveMachine?.machine.id !== id && machines.byId(id) === undefined
  const recheck = (entry: UnitEntry): void => {
    if (isUnplacedKnown) toRecheck.add(entry)
  }
  const isPlaceless = (entry: UnitEntry): boolean => {
    const { role, storedMachine: id } = entry
    return role === 'scheduled' && (id === undefined || (isAway(entry, id) && !unconfirmed.has(id)))
  }
  const forget = (entry: UnitEntry): void => {
    const { storedMachine: id, isGlobal } = entry
    if (id === undefined) return
    if (isGlobal) targetedGlobals.delete(entry)
    if (away.size === 0) return
    const group = away.get(id)
    group?.delete(entry)
    if (group?.size === 0) away.delete(id)
  }
  const add = (entry: UnitEntry): void => {
    const { storedMachine: id, isGlobal, role } = entry
    if (id !== undefined) {
      if (isGlobal) targetedGlobals.add(entry)
      if (role === 'scheduled' && isAway(entry, id)) away.set(id, (away.get(id) ?? new Set<UnitEntry>()).add(entry))
    }
    recheck(entry)
  }

  return {
    /** Placements in the registry (`target` keys) whose unit does not exist. */
    orphans,
    /** Global units that still have a `target` key, which assigns a unit to one machine. */
    targetedGlobals,
    /** IDs of machines that are not registered, but whose loss is not confirmed. */
    unconfirmed,
    /** Whether an unregistered machine keeps its units until its loss is confirmed (docs/rules/fleet.md trap 5). */
    mayBeAlive: (id: string): boolean => policy.unconfirmedLoss === 'keep-units' && unconfirmed.has(id),
    /** Units that should run and have no live machine, as of the last `updateUnplaced`. */
    unplaced,
    /** The names of `unplaced`, in queue order. */
    queue(): readonly string[] {
      queue ??= [...unplaced].sort(compareByQueueOrder).map(({ unit }) => unit.name)
      return queue
    },
    /** Updates `unplaced`. Returns the names that were added to it and removed from it, sorted. */
    updateUnplaced(): { readonly newly: readonly string[]; readonly noLonger: readonly string[] } {
      const newly: string[] = []
      const noLonger: string[] = []
      for (const entry of isUnplacedKnown ? toRecheck : entries) {
        const was =
          (isUnplacedKnown && unplaced.delete(entry)) || (goneUnplaced.size > 0 && goneUnplaced.delete(entry.unit.name))
        const is = isPlaceless(entry)
        if (is) unplaced.add(entry)
        if (is !== was) (is ? newly : noLonger).push(entry.unit.name)
      }
      noLonger.push(...goneUnplaced)
      toRecheck.clear()
      goneUnplaced.clear()
      isUnplacedKnown = true
      queue = undefined
      return { newly: newly.sort(compareUtf8), noLonger: noLonger.sort(compareUtf8) }
    },
    /** Records each later move of a unit in the map, with its previous machine. `undefined` stops recording. */
    noteChanges(given: Map<UnitEntry, string | undefined> | undefined): void {
      notes = given
    },
    set(entry: UnitEntry, id: string | undefined): void {
      if (notes !== undefined && !notes.has(entry)) notes.set(entry, entry.storedMachine)
      forget(entry)
      entry.storedMachine = id
      add(entry)
    },
    /** If the registry has a leftover placement under a new unit's name, assigns the unit there unless it is placed. */
    withOrphanTarget(unit: Unit): Unit {
      const orphan = orphans.get(unit.name)
      orphans.delete(unit.name)
      return orphan === undefined ? unit : { ...unit, machine: unit.machine ?? orphan }
    },
    add,
    remove(entry: UnitEntry): void {
      forget(entry)
      toRecheck.delete(entry)
      if (unplaced.delete(entry)) goneUnplaced.add(entry.unit.name)
    },
    /** A machine has joined. @returns the units that were still assigned to it */
    machineCame(id: string): ReadonlySet<UnitEntry> {
      unconfirmed.delete(id)
      const returned = away.get(id) ?? noEntries
      away.delete(id)
      for (const entry of returned) recheck(entry)
      return returned
    },
    /** A machine has left. @returns all units that are still assigned to it, including `left` */
    machineWent(id: string, left: readonly UnitEntry[], mayBeAlive: boolean): ReadonlySet<UnitEntry> {
      if (mayBeAlive) unconfirmed.add(id)
      else unconfirmed.delete(id)
      if (left.length > 0) away.set(id, new Set(left))
      const all = away.get(id) ?? noEntries
      for (const entry of all) recheck(entry)
      return all
    },
  }
}

const noEntries: ReadonlySet<UnitEntry> = new Set()
