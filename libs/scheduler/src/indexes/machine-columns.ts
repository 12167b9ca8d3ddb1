/**
 * The numbers that rank machines, as typed arrays in ID order. Every group of `Spread=` orders the machines in another
 * way, so they cannot be kept sorted. Instead they are cut into blocks, each of which remembers its best machine. A
 * search only skips machines: the filters and scores decide among those that it finds.
 */
import { getOrCreate, groupBy } from '@cluster/prelude'
import { amountOf, freeAmount, type Need } from '../rules/resources.ts'
import type { MachineEntry, UnitEntry } from './entries.ts'
import type { InternedRequirements } from './shape.ts'

export type MachineColumns = ReturnType<typeof createMachineColumns>

/** What ranks the machines for one unit. */
export type MachineOrder = {
  /** The units to keep apart, and the key of `Spread=`. */
  readonly group: ReadonlySet<UnitEntry> | undefined
  readonly spread: string
  readonly ranksByShare: boolean
}

/** Some machines of one domain: the machines with one value of `Spread=`. */
type Block = {
  readonly positions: readonly number[]
  /** The position of its best machine; -1 if that must be found again. */
  best: number
  /** The position of its best machine that is eligible for the shape, or -1. It is valid while `best` is. */
  eligible: { readonly shape: InternedRequirements; readonly best: number } | undefined
  /** Whether a member of the group has been counted here. */
  hasMembers: boolean
}

/** The machines by their value of one key. `domainOf` and `blockOf` are by position. */
type Partition = {
  readonly domainOf: Int32Array
  readonly blocks: readonly Block[]
  readonly blockOf: readonly Block[]
}

/** @param machines in ID order. The columns are invalid once a machine joins, leaves or is replaced. */
export function createMachineColumns(machines: readonly MachineEntry[]) {
  const { length } = machines
  for (const [position, machine] of machines.entries()) machine.position = position
  const shares = Float64Array.from(machines, dominantShare)
  const loads = Int32Array.from(machines, ({ load }) => load)
  const free = new Map<string, Float64Array>()
  const partitions = new Map<string, Partition>()
  const partitionBy = (key: string): Partition => getOrCreate(partitions, key, () => createPartition(machines, key))
  // Only the last order is kept: units are placed in name order, so the members of a group come in a row.
  let order: MachineOrder = { group: undefined, spread: 'machine', ranksByShare: false }
  let partition = partitionBy(order.spread)
  const [membersInDomain, membersOn] = [new Int32Array(length), new Int32Array(length)]

  const inDomainAt = (at: number): number => membersInDomain[partition.domainOf[at] ?? 0] ?? 0
  const compareSpread = (one: number, other: number): number =>
    inDomainAt(one) - inDomainAt(other) || (membersOn[one] ?? 0) - (membersOn[other] ?? 0)
  const isAhead = (one: number, other: number): boolean => {
    if (other < 0) return true
    const bySpread = compareSpread(one, other)
    if (bySpread !== 0) return bySpread < 0
    if (order.ranksByShare && shares[one] !== shares[other]) return (shares[one] ?? 0) < (shares[other] ?? 0)
    return ((loads[one] ?? 0) - (loads[other] ?? 0) || one - other) < 0
  }
  const bestOf = (block: Block): number => {
    if (block.best >= 0) return block.best
    block.eligible = undefined
    for (const at of block.positions) if (isAhead(at, block.best)) block.best = at
    return block.best
  }
  /** Notes that a machine has changed, and has so many more members of the group. */
  const touch = (at: number, members: number): void => {
    const block = partition.blockOf[at]
    const domain = partition.domainOf[at] ?? 0
    if (block === undefined) return
    block.best = -1
    block.hasMembers ||= members !== 0
    membersOn[at] = (membersOn[at] ?? 0) + members
    membersInDomain[domain] = (membersInDomain[domain] ?? 0) + members
  }
  const freeColumn = (resource: string): Float64Array =>
    getOrCreate(free, resource, () => Float64Array.from(machines, (machine) => freeOn(machine, resource)))

  return {
    /** Takes over a change of the machine's units. `unit` is the scheduled unit that came (1) or went (-1). */
    update(machine: MachineEntry, by: number, unit: UnitEntry | undefined): void {
      const { position } = machine
      shares[position] = dominantShare(machine)
      loads[position] = machine.load
      for (const [resource, column] of free) column[position] = freeOn(machine, resource)
      touch(position, unit !== undefined && order.group?.has(unit) ? by : 0)
    },
    /** Selects the order that the following answers are about. */
    orderBy(next: MachineOrder): void {
      const isAlike = next.spread === order.spread && next.ranksByShare === order.ranksByShare
      if (isAlike && next.group === order.group) return
      order = next
      partition = partitionBy(next.spread)
      for (const block of partition.blocks) {
        if (block.hasMembers || !isAlike) block.best = -1
        block.hasMembers = false
      }
      membersInDomain.fill(0)
      membersOn.fill(0)
      for (const { liveMachine } of next.group ?? []) if (liveMachine !== undefined) touch(liveMachine.position, 1)
    },
    membersInDomainOf: ({ position }: MachineEntry): number => inDomainAt(position),
    membersOn: ({ position }: MachineEntry): number => membersOn[position] ?? 0,
    shareOf: ({ position }: MachineEntry): number => (order.ranksByShare ? (shares[position] ?? 0) : 0),
    /** Whether the first machine ranks ahead of the second by spread, share, load and ID. */
    isAhead: (one: MachineEntry, other: MachineEntry): boolean => isAhead(one.position, other.position),
    /** Whether the first machine is at least as good for the spread. */
    spreadsAsWell: (one: MachineEntry, other: MachineEntry): boolean =>
      compareSpread(one.position, other.position) <= 0,
    /**
     * Returns a test for whether the machine at a position has room for the needs, and the metadata.
     * @param hasMetadata by machine rank; `undefined` if the unit requires none
     */
    eligibilityFor(needs: readonly Need[], hasMetadata: Uint8Array | undefined): (position: number) => boolean {
      const wanted = needs.map(({ resource, amount }) => ({ column: freeColumn(resource), amount }))
      return (at) => {
        for (const { column, amount } of wanted) if ((column[at] ?? 0) < amount) return false
        return hasMetadata === undefined || hasMetadata[machines[at]?.rank ?? 0] === 1
      }
    },
    /** The machine that is ahead of all others that are eligible for the shape. It usually takes O(√n). */
    findBest(shape: InternedRequirements, isEligible: (position: number) => boolean): MachineEntry | undefined {
      let best = -1
      const doubtful: Block[] = []
      for (const block of partition.blocks) {
        const at = bestOf(block)
        if (!isAhead(at, best)) continue
        if (isEligible(at)) best = at
        else doubtful.push(block)
      }
      for (const block of doubtful) {
        if (!isAhead(block.best, best)) continue
        if (block.eligible?.shape !== shape) {
          let found = -1
          for (const at of block.positions) if (isEligible(at) && isAhead(at, found)) found = at
          block.eligible = { shape, best: found }
        }
        if (block.eligible.best >= 0 && isAhead(block.eligible.best, best)) best = block.eligible.best
      }
      return best < 0 ? undefined : machines[best]
    },
  }
}

/** Machines that lack the key are one domain, and so are all machines for `Spread=machine`. */
function createPartition(machines: readonly MachineEntry[], key: string): Partition {
  const domains = groupBy(machines, ({ machine: { metadata = {} } }) =>
    key !== 'machine' && Object.hasOwn(metadata, key) ? `=${metadata[key]}` : '',
  )
  const size = Math.ceil(Math.sqrt(machines.length))
  const blocks: Block[] = []
  const [domainOf, blockOf] = [new Int32Array(machines.length), new Array<Block>(machines.length)]
  for (const [domain, members] of [...domains.values()].entries()) {
    for (let from = 0; from < members.length; from += size) {
      const positions = members.slice(from, from + size).map(({ position }) => position)
      const block = { positions, best: -1, eligible: undefined, hasMembers: false }
      blocks.push(block)
      for (const at of positions) {
        domainOf[at] = domain
        blockOf[at] = block
      }
    }
  }
  return { domainOf, blocks, blockOf }
}

const freeOn = ({ machine, units }: MachineEntry, resource: string): number =>
  freeAmount(amountOf(machine.capacity, resource), units.allocatedOf(resource))

/** The larger of the allocated shares of memory and of CPU. A machine that declares neither counts as full. */
function dominantShare({ machine: { capacity }, units }: MachineEntry): number {
  const { memory, cpu } = capacity ?? {}
  if (!memory && !cpu) return Number.POSITIVE_INFINITY
  return Math.max(memory ? units.allocatedOf('memory') / memory : 0, cpu ? units.allocatedOf('cpu') / cpu : 0)
}
