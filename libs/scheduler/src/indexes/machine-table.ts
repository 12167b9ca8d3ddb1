/**
 * The live machines, indexed by ID and by load. Each metadata requirement has its own load index of the machines that
 * meet it.
 */
import { SchedulerError } from '../errors.ts'
import type { Machine } from '../model.ts'
import { compareText } from '../order.ts'
import { hasMetadata } from '../rules/metadata.ts'
import type { MachineEntry, UnitEntry } from './entries.ts'
import { createLoadIndex, type LoadIndex } from './load-index.ts'
import { Occupancy } from './occupancy.ts'
import type { MetadataRequirement } from './shape.ts'

export type MachineTable = {
  /** In ID order. */
  readonly inOrder: readonly MachineEntry[]
  readonly byId: (id: string) => MachineEntry | undefined
  /** The machines whose ID begins with these 8 characters, in ID order. */
  readonly byShortId: (shortId: string) => readonly MachineEntry[]
  readonly changeLoad: (machine: MachineEntry, by: number) => void
  /** Records every later load change in the given map. `undefined` stops the recording. */
  readonly trackLoads: (notes: LoadChanges | undefined) => void
  readonly meets: (machine: MachineEntry, requirement: MetadataRequirement | undefined) => boolean
  /** The least loaded machine that meets the requirement and passes the test. The smallest ID wins a tie. */
  readonly leastLoaded: (
    requirement: MetadataRequirement | undefined,
    test: (machine: MachineEntry) => boolean,
  ) => MachineEntry | undefined
  /** Adds a machine. Takes O(log n), or O(n) if no rank is free between its neighbours. */
  readonly join: (machine: Machine) => MachineEntry
  readonly leave: (machine: MachineEntry) => void
  readonly relabel: (entry: MachineEntry, machine: Machine) => void
  /** Drops the index of a requirement that no unit has any more. */
  readonly forget: (requirement: MetadataRequirement) => void
}

/** The machines whose load has changed, with their previous load; `undefined` for a machine that has joined. */
export type LoadChanges = Map<MachineEntry, number | undefined>

/** The machines that meet one metadata requirement: a flag per rank, and a load index. */
type MachineClass = { readonly fits: Uint8Array; readonly loads: LoadIndex }

/** Distance between ranks, so that new machines can join without renumbering. */
const gap = 4

/** @throws SchedulerError scheduler/duplicate-machine */
export function createMachineTable(machines: readonly Machine[]): MachineTable {
  const inOrder = [...machines].sort((one, other) => compareText(one.id, other.id)).map(createMachineEntry)
  const byId = new Map<string, MachineEntry>()
  for (const entry of inOrder) byId.set(entry.machine.id, entry)
  if (byId.size < inOrder.length) throw duplicate(inOrder)
  /** Built on first use, because few units have `MachineID=`. */
  let byShortId: Map<string, MachineEntry[]> | undefined

  let byRank: (MachineEntry | undefined)[] = []
  let capacity = 0
  let loads = createLoadIndex(capacity)
  const classes = new Map<MetadataRequirement, MachineClass>()
  let classList: readonly MachineClass[] = []
  let notes: LoadChanges | undefined
  const note = (entry: MachineEntry, before: number | undefined): void => {
    if (notes !== undefined && !notes.has(entry)) notes.set(entry, before)
  }

  const shortIds = (): Map<string, MachineEntry[]> => {
    if (byShortId !== undefined) return byShortId
    byShortId = new Map()
    for (const entry of inOrder) addShortId(byShortId, entry)
    return byShortId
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
      byRank[entry.rank] = entry
      loads.enter(entry.rank, entry.load)
    }
  }

  const withdraw = (entry: MachineEntry): void => {
    byRank[entry.rank] = undefined
    loads.leave(entry.rank, entry.load)
    for (const each of classes.values()) dismiss(each, entry)
  }
  const admitNew = (entry: MachineEntry): void => {
    const at = positionOf(inOrder, entry.machine.id)
    const below = inOrder[at - 1]?.rank ?? -1
    const above = inOrder[at]?.rank ?? capacity
    byId.set(entry.machine.id, entry)
    if (byShortId !== undefined) addShortId(byShortId, entry)
    inOrder.splice(at, 0, entry)
    if (above - below < 2) giveRanks()
    else {
      entry.rank = (below + above) >> 1
      admitEverywhere(entry)
    }
  }
  giveRanks()

  return {
    inOrder,
    byId: (id) => byId.get(id),
    byShortId: (shortId) => (shortId.length > 8 ? [] : (shortIds().get(shortId) ?? [])),
    changeLoad(entry, by) {
      const { rank, load } = entry
      if (notes !== undefined) note(entry, load)
      entry.load = load + by
      loads.move(rank, load, entry.load)
      for (const group of classList) if (group.fits[rank] === 1) group.loads.move(rank, load, entry.load)
    },
    trackLoads: (given) => {
      notes = given
    },
    meets: (machine, requirement) => requirement === undefined || classOf(requirement).fits[machine.rank] === 1,
    leastLoaded(requirement, test) {
      const rank = (requirement === undefined ? loads : classOf(requirement).loads).find((candidate) => {
        const entry = byRank[candidate]
        return entry !== undefined && test(entry)
      })
      return rank < 0 ? undefined : byRank[rank]
    },
    join(machine) {
      const entry = createMachineEntry(machine, 0)
      note(entry, undefined)
      admitNew(entry)
      return entry
    },
    leave(entry) {
      note(entry, entry.load)
      entry.isGone = true
      inOrder.splice(positionOf(inOrder, entry.machine.id), 1)
      byId.delete(entry.machine.id)
      if (byShortId !== undefined) removeShortId(byShortId, entry)
      withdraw(entry)
    },
    relabel(entry, machine) {
      withdraw(entry)
      entry.machine = machine
      admitEverywhere(entry)
    },
    forget(requirement) {
      if (classes.delete(requirement)) classList = [...classes.values()]
    },
  }
}

function addShortId(groups: Map<string, MachineEntry[]>, entry: MachineEntry): void {
  const short = entry.machine.id.slice(0, 8)
  const group = groups.get(short)
  if (group === undefined) groups.set(short, [entry])
  else group.splice(positionOf(group, entry.machine.id), 0, entry)
}

function removeShortId(groups: Map<string, MachineEntry[]>, entry: MachineEntry): void {
  const short = entry.machine.id.slice(0, 8)
  const group = (groups.get(short) ?? []).filter((each) => each !== entry)
  if (group.length === 0) groups.delete(short)
  else groups.set(short, group)
}

const noGlobals: ReadonlySet<UnitEntry> = new Set()

const createMachineEntry = (machine: Machine, rank: number): MachineEntry => ({
  machine,
  rank,
  load: 0,
  units: new Occupancy(),
  globals: noGlobals,
  isGone: false,
  version: 0,
})

/** Binary search: the index at which the ID is, or would be inserted. */
function positionOf(entries: readonly MachineEntry[], id: string): number {
  let low = 0
  let high = entries.length
  while (low < high) {
    const middle = (low + high) >>> 1
    if (compareText(entries[middle]?.machine.id ?? '', id) < 0) low = middle + 1
    else high = middle
  }
  return low
}

function duplicate(entries: readonly MachineEntry[]): SchedulerError {
  const twice = entries.find(({ machine: { id } }, index) => entries[index + 1]?.machine.id === id)
  return new SchedulerError(
    'scheduler/duplicate-machine',
    `machine ${twice?.machine.id ?? ''} is in the cluster state twice`,
    { hint: 'give every machine once; two machines with one ID must not both join a cluster' },
  )
}
