/**
 * The machines that the registry has for units, once the last plan is done: who is on a machine that is not live, and who
 * has none.
 */
import type { ClusterState } from '../model.ts'
import { compareText } from '../order.ts'
import type { Policy } from '../policy.ts'
import type { UnitEntry } from './entries.ts'
import type { MachineTable } from './machine-table.ts'

export type StoredPlacements = {
  /** Targets of units that do not exist. */
  readonly orphans: Map<string, string>
  /** Global units that have a target. */
  readonly targetedGlobals: ReadonlySet<UnitEntry>
  /** IDs of machines that are not live but may be. */
  readonly unconfirmed: ReadonlySet<string>
  /** Whether a machine that is not listed as alive may be so, and its units keep their place (docs/rules/fleet.md trap 5). */
  readonly mayBeAlive: (machine: string) => boolean
  /** Units that should run and have no live machine, as of the last `observeUnits`. */
  readonly unplaced: ReadonlySet<UnitEntry>
  /** Brings `unplaced` up to date; names of those that were not in it and now are, and the other way round, in order. */
  readonly updateUnplaced: () => { readonly newly: readonly string[]; readonly noLonger: readonly string[] }
  /** From now on notes each unit whose machine changes, with the one before; `undefined`: no more. */
  readonly noteChanges: (notes: Map<UnitEntry, string | undefined> | undefined) => void
}

/** What the cluster model tells. */
export type StoredPlacementsWriter = StoredPlacements & {
  readonly set: (entry: UnitEntry, machine: string | undefined) => void
  readonly add: (entry: UnitEntry) => void
  readonly remove: (entry: UnitEntry) => void
  /** The machine is live. @returns the units that kept their place on it */
  readonly machineCame: (id: string) => ReadonlySet<UnitEntry>
  /** The machine is not live (any more). @returns the units that keep their place on it, `left` among them */
  readonly machineWent: (id: string, left: readonly UnitEntry[], mayBeAlive: boolean) => ReadonlySet<UnitEntry>
}

export function createStoredPlacements(
  { orphanTargets = [], unconfirmedMachines = [] }: ClusterState,
  entries: readonly UnitEntry[],
  machines: MachineTable,
  policy: Policy,
): StoredPlacementsWriter {
  const orphans = new Map(orphanTargets.map(({ unit, machine }) => [unit, machine]))
  const unconfirmed = new Set(unconfirmedMachines.filter((id) => machines.byId(id) === undefined))
  const targetedGlobals = new Set<UnitEntry>()
  /** By the ID of a machine that is not live: the units that keep, or kept, their place there. */
  const away = new Map<string, Set<UnitEntry>>()
  const unplaced = new Set<UnitEntry>()
  /** Who may have begun or ceased to be unplaced since the last look, and who did and is gone. */
  const toRecheck = new Set<UnitEntry>()
  const goneUnplaced = new Set<string>()
  let isUnplacedKnown = false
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
    orphans,
    targetedGlobals,
    unconfirmed,
    mayBeAlive: (id) => policy.unconfirmedLoss === 'keep-units' && unconfirmed.has(id),
    unplaced,
    updateUnplaced() {
      const newly: string[] = []
      const noLonger: string[] = []
      for (const entry of isUnplacedKnown ? toRecheck : entries) {
        const was = unplaced.delete(entry) || (goneUnplaced.size > 0 && goneUnplaced.delete(entry.unit.name))
        const is = isPlaceless(entry)
        if (is) unplaced.add(entry)
        if (is !== was) (is ? newly : noLonger).push(entry.unit.name)
      }
      noLonger.push(...goneUnplaced)
      toRecheck.clear()
      goneUnplaced.clear()
      isUnplacedKnown = true
      return { newly: newly.sort(compareText), noLonger: noLonger.sort(compareText) }
    },
    noteChanges(given) {
      notes = given
    },
    set(entry, id) {
      if (notes !== undefined && !notes.has(entry)) notes.set(entry, entry.storedMachine)
      forget(entry)
      entry.storedMachine = id
      add(entry)
    },
    add,
    remove(entry) {
      forget(entry)
      toRecheck.delete(entry)
      if (unplaced.delete(entry)) goneUnplaced.add(entry.unit.name)
    },
    machineCame(id) {
      unconfirmed.delete(id)
      const returned = away.get(id) ?? noEntries
      away.delete(id)
      for (const entry of returned) recheck(entry)
      return returned
    },
    machineWent(id, left, mayBeAlive) {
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
