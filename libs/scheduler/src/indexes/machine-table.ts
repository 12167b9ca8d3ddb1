/** The live machines, indexed by ID and load. Each metadata requirement has a load index of its matching machines. */

import { compareUtf8, partitionPoint } from '@cluster/prelude'
import { SchedulerError } from '../errors.ts'
import type { Machine } from '../model.ts'
import { checkMachine } from '../options.ts'
import { hasMetadata } from '../rules/metadata.ts'
import type { MachineEntry, UnitEntry } from './entries.ts'
import { createLoadIndex, type LoadIndex } from './load-index.ts'
import { createMachineColumns, type MachineColumns } from './machine-columns.ts'
import { MachineOccupancy } from './occupancy.ts'
import type { MetadataRequirement } from './shape.ts'

export type MachineTable = ReturnType<typeof createMachineTable>

/** The machines whose load has changed, with their previous load; `undefined` for a machine that has joined. */
export type MachineLoadChanges = Map<MachineEntry, number | undefined>

/** The machines that meet one metadata requirement: as flags indexed by machine rank, and sorted by load. */
type MachineClass = { readonly fits: Uint8Array; readonly loads: LoadIndex }

/** Distance between machine ranks (integer sort keys in ID order), so that machines can join without renumbering. */
const gap = 4

/** @throws SchedulerError scheduler/duplicate-machine, and the errors of `checkMachine` */
export function createMachineTable(machines: readonly Machine[], rankOnly: readonly string[] = []) {
  for (const machine of machines) checkMachine(machine)
  const inOrder = [...machines].sort((one, other) => compareUtf8(one.id, other.id)).map(createMachineEntry)
  const byId = new Map<string, MachineEntry>()
  for (const entry of inOrder) byId.set(entry.machine.id, entry)
  if (byId.size < inOrder.length) throw duplicate(inOrder)

  let byRank: (MachineEntry | undefined)[] = []
  let capacity = 0
  let loads = createLoadIndex(capacity)
  const classes = new Map<MetadataRequirement, MachineClass>()
  let classList: readonly MachineClass[] = []
  /** Built on demand, because most clusters of plain units never need them. */
  let columns: MachineColumns | undefined
  let notes: MachineLoadChanges | undefined
  const note = (entry: MachineEntry, before: number | undefined): void => {
    if (notes !== undefined && !notes.has(entry)) notes.set(entry, before)
  }

  const classOf = (requirement: MetadataRequirement) => {
    let found = classes.get(requirement)
    if (found !== undefined) return found
    found = { fits: new Uint8Array(capacity), loads: createLoadIndex(capacity) }
    for (const entry of inOrder) if (hasMetadata(requirement.required, entry.machine.metadata)) admit(found, entry)
    classes.set(requirement, found)
    classList = [...classes.values()]
    return found
  }
  const admit = (group: MachineClass, { rank, load }: MachineEntry) => {
    group.fits[rank] = 1
    group.loads.enter(rank, load)
  }
  const dismiss = (group: MachineClass, { rank, load }: MachineEntry) => {
    if (group.fits[rank] !== 1) return
    group.fits[rank] = 0
    group.loads.leave(rank, load)
  }
  const admitEverywhere = (entry: MachineEntry): void => {
    columns = undefined
    byRank[entry.rank] = entry
    loads.enter(entry.rank, entry.load)
    for (const [{ required }, group] of classes) if (hasMetadata(required, entry.machine.metadata)) admit(group, entry)
  }

  const giveRanks = (): void => {
    capacity = gap * (inOrder.length + 1)
    byRank = new Array<MachineEntry | undefined>(capacity).fill(undefined)
    loads = createLoadIndex(capacity)
    classes.clear()
    classList = []
    for (const [index, entry] of inOrder.entries()) {
      entry.rank = gap * (index + 1) - 1
      admitEverywhere(entry)
    }
  }

  const withdraw = (entry: MachineEntry): void => {
    columns = undefined
    byRank[entry.rank] = undefined
    loads.leave(entry.rank, entry.load)
    for (const each of classes.values()) dismiss(each, entry)
  }
  const admitNew = (entry: MachineEntry): void => {
    const at = positionOf(inOrder, entry.machine.id)
    const below = inOrder[at - 1]?.rank ?? -1
    const above = inOrder[at]?.rank ?? capacity
    byId.set(entry.machine.id, entry)
    inOrder.splice(at, 0, entry)
    if (above - below < 2) giveRanks()
    else {
      entry.rank = (below + above) >> 1
      admitEverywhere(entry)
    }
  }
  giveRanks()

  return {
    /** In ID order. */
    inOrder,
    byId: (id: string): MachineEntry | undefined => byId.get(id),
    /** The machines whose ID begins with these 8 characters, in ID order. */
    byShortId(shortId: string): readonly MachineEntry[] {
      const from = positionOf(inOrder, shortId)
      let to = from
      while (inOrder[to]?.machine.id.slice(0, 8) === shortId) to++
      return inOrder.slice(from, to)
    },
    /** Updates the indexes after units came or went. `unit` is the scheduled unit that did. */
    changeLoad(entry: MachineEntry, by: number, unit?: UnitEntry): void {
      const { rank, load } = entry
      if (notes !== undefined) note(entry, load)
      entry.load = load + by
      loads.move(rank, load, entry.load)
      for (const group of classList) if (group.fits[rank] === 1) group.loads.move(rank, load, entry.load)
      columns?.update(entry, by, unit)
    },
    columns(): MachineColumns {
      columns ??= createMachineColumns(inOrder, rankOnly)
      return columns
    },
    /** By machine rank, 1 for the machines that meet the requirement. */
    flagsOf: (requirement: MetadataRequirement | undefined): Uint8Array | undefined =>
      requirement && classOf(requirement).fits,
    /** Records every later load change in the given map. `undefined` stops the recording. */
    trackLoads: (given: MachineLoadChanges | undefined): void => {
      notes = given
    },
    meets: (machine: MachineEntry, requirement: MetadataRequirement | undefined): boolean =>
      requirement === undefined || classOf(requirement).fits[machine.rank] === 1,
    /** The least loaded machine that meets the requirement and passes the test. The smallest ID wins a tie. */
    leastLoaded(
      requirement: MetadataRequirement | undefined,
      test: (machine: MachineEntry) => boolean,
    ): MachineEntry | undefined {
      const rank = (requirement === undefined ? loads : classOf(requirement).loads).find((candidate) => {
        const entry = byRank[candidate]
        return entry !== undefined && test(entry)
      })
      return rank < 0 ? undefined : byRank[rank]
    },
    /** Adds a machine. Takes O(log n), or O(n) if no sort key is free between its neighbours and all are renumbered. */
    join(machine: Machine): MachineEntry {
      const entry = createMachineEntry(machine, 0)
      note(entry, undefined)
      admitNew(entry)
      return entry
    },
    leave(entry: MachineEntry): void {
      note(entry, entry.load)
      entry.isGone = true
      inOrder.splice(positionOf(inOrder, entry.machine.id), 1)
      byId.delete(entry.machine.id)
      withdraw(entry)
    },
    relabel(entry: MachineEntry, machine: Machine): void {
      withdraw(entry)
      entry.machine = machine
      admitEverywhere(entry)
    },
    /** Drops the index of a requirement that no unit has any more. */
    forget(requirement: MetadataRequirement): void {
      if (classes.delete(requirement)) classList = [...classes.values()]
    },
  }
}

const noGlobals: ReadonlySet<UnitEntry> = new Set()

const createMachineEntry = (machine: Machine, rank: number): MachineEntry => ({
  machine,
  rank,
  position: 0,
  load: 0,
  units: new MachineOccupancy(),
  globals: noGlobals,
  isGone: false,
  version: 0,
})

/** The index at which the ID is, or would be inserted. */
const positionOf = (entries: readonly MachineEntry[], id: string): number =>
  partitionPoint(entries, ({ machine }) => compareUtf8(machine.id, id) < 0)

function duplicate(entries: readonly MachineEntry[]): SchedulerError {
  const twice = entries.find(({ machine: { id } }, index) => entries[index + 1]?.machine.id === id)
  const message = `machine ${twice?.machine.id ?? ''} is in the cluster state twice`
  const hint = 'give every machine once; two machines with one ID must not both join a cluster'
  return new SchedulerError('scheduler/duplicate-machine', message, { hint })
}
