/**
 * The numbers that rank machines, as typed arrays in ID order. A unit with `Spread=` or needs has no order of machines
 * that could be kept sorted, but a scan of these arrays takes a few nanoseconds per machine. The scan only skips
 * machines: the filters and scores decide among those that it finds.
 */
import { getOrCreate } from '@cluster/prelude'
import { amountOf, freeAmount, type Need } from '../rules/resources.ts'
import type { MachineEntry, UnitEntry } from './entries.ts'

export type MachineColumns = ReturnType<typeof createMachineColumns>

/** How many members of one group each machine has, and each domain: the machines with one value of `Spread=`. */
export type SpreadCounts = {
  readonly on: (machine: MachineEntry) => number
  readonly inDomainOf: (machine: MachineEntry) => number
  readonly columns: { readonly domain: Int32Array; readonly inDomain: Int32Array; readonly onMachine: Int32Array }
}

type Query = {
  readonly needs: readonly Need[]
  /** By machine rank; `undefined` if the unit requires no metadata. */
  readonly hasMetadata: Uint8Array | undefined
  readonly spread: SpreadCounts | undefined
  /** What decides among machines with the same spread. `unknown`: scores of the caller. */
  readonly ranksBy: 'share' | 'load' | 'unknown'
}

/** @param machines in ID order. The columns are invalid once a machine joins, leaves or is replaced. */
export function createMachineColumns(machines: readonly MachineEntry[]) {
  const { length } = machines
  const [shares, loads, zeros] = [new Float64Array(length), new Int32Array(length), new Int32Array(length)]
  const noShares = new Float64Array(length)
  const free = new Map<string, Float64Array>()
  const domains = new Map<string, Int32Array>([['machine', zeros]])
  const domainsOf = (key: string): Int32Array => getOrCreate(domains, key, () => numberDomains(machines, key))
  const noSpread = { domain: zeros, inDomain: zeros, onMachine: zeros }
  // Only the counts of the last group are kept: units are placed in name order, so a group's members come in a row.
  const counts = { domain: domainsOf('machine'), inDomain: new Int32Array(length), onMachine: new Int32Array(length) }
  let counted: ReadonlySet<UnitEntry> | undefined
  const spreadCounts: SpreadCounts = {
    on: ({ position }) => counts.onMachine[position] ?? 0,
    inDomainOf: ({ position }) => counts.inDomain[counts.domain[position] ?? 0] ?? 0,
    columns: counts,
  }

  const count = ({ position }: MachineEntry, by: number): void => {
    const domain = counts.domain[position] ?? 0
    counts.onMachine[position] = (counts.onMachine[position] ?? 0) + by
    counts.inDomain[domain] = (counts.inDomain[domain] ?? 0) + by
  }
  const refresh = (machine: MachineEntry): void => {
    shares[machine.position] = dominantShare(machine)
    loads[machine.position] = machine.load
    for (const [resource, column] of free) column[machine.position] = freeOn(machine, resource)
  }
  const freeColumn = (resource: string): Float64Array =>
    getOrCreate(free, resource, () => Float64Array.from(machines, (machine) => freeOn(machine, resource)))

  for (const [position, machine] of machines.entries()) {
    machine.position = position
    refresh(machine)
  }

  return {
    /** Takes over a change of the machine's units. `unit` is the scheduled unit that came (1) or went (-1). */
    update(machine: MachineEntry, by: number, unit: UnitEntry | undefined): void {
      refresh(machine)
      if (unit !== undefined && counted?.has(unit)) count(machine, by)
    },
    shareOf: ({ position }: MachineEntry): number => shares[position] ?? 0,
    /** Counts the members of a group by a key of `Spread=`. The result follows changes, until another one is counted. */
    countSpread(group: ReadonlySet<UnitEntry>, key: string): SpreadCounts {
      const domain = domainsOf(key)
      if (group === counted && domain === counts.domain) return spreadCounts
      counted = group
      counts.domain = domain
      counts.inDomain.fill(0)
      counts.onMachine.fill(0)
      for (const { liveMachine } of group) if (liveMachine !== undefined) count(liveMachine, 1)
      return spreadCounts
    },
    /** Searches the machines that have the metadata and room for the needs. */
    search({ needs, hasMetadata, spread, ranksBy }: Query) {
      const { domain, inDomain, onMachine } = spread?.columns ?? noSpread
      const scan: Scan = {
        domain,
        inDomain,
        onMachine,
        shares: ranksBy === 'share' ? shares : noShares,
        loads,
        isOrderKnown: ranksBy !== 'unknown',
        needs,
        free: needs.map(({ resource }) => freeColumn(resource)),
        hasMetadata,
        machines,
      }
      return {
        /** The next machine in ID order that may rank ahead of `bound`, which must not come later than `after`. */
        next: (after: MachineEntry | undefined, bound: MachineEntry | undefined): MachineEntry | undefined =>
          machines[findAhead(scan, (after?.position ?? -1) + 1, bound?.position ?? -1)],
        /** The machine that ranks ahead of all others. */
        best(): MachineEntry | undefined {
          let best = -1
          for (let at = findAhead(scan, 0, -1); at < length; at = findAhead(scan, at + 1, at)) best = at
          return best < 0 ? undefined : machines[best]
        },
      }
    },
  }
}

type Scan = SpreadCounts['columns'] & {
  readonly shares: Float64Array
  readonly loads: Int32Array
  readonly isOrderKnown: boolean
  readonly needs: readonly Need[]
  /** For each of the needs. */
  readonly free: readonly Float64Array[]
  readonly hasMetadata: Uint8Array | undefined
  readonly machines: readonly MachineEntry[]
}

/** The first position from `from` on that is eligible and may rank ahead of `bound` (-1: none); else the length. */
function findAhead(scan: Scan, from: number, bound: number): number {
  const { domain, inDomain, onMachine, shares, loads, isOrderKnown, needs, free, hasMetadata, machines } = scan
  const { length } = loads
  const known = Math.max(bound, 0)
  const inDomainMax = bound < 0 ? 2 ** 30 - 1 : (inDomain[domain[known] ?? 0] ?? 0)
  const onMachineMax = onMachine[known] ?? 0
  const shareMax = shares[known] ?? 0
  const loadMax = loads[known] ?? 0
  const firstFree = free[0]
  const firstNeed = needs[0]?.amount ?? 0
  for (let at = from; at < length; at++) {
    const members = inDomain[domain[at] ?? 0] ?? 0
    if (members > inDomainMax) continue
    if (members === inDomainMax) {
      const here = onMachine[at] ?? 0
      if (here > onMachineMax) continue
      if (here === onMachineMax && isOrderKnown) {
        const share = shares[at] ?? 0
        if (share > shareMax || (share === shareMax && (loads[at] ?? 0) >= loadMax)) continue
      }
    }
    if (firstFree !== undefined && (firstFree[at] ?? 0) < firstNeed) continue
    if (hasMetadata !== undefined && hasMetadata[machines[at]?.rank ?? 0] !== 1) continue
    let met = 1
    while (met < needs.length && (free[met]?.[at] ?? 0) >= (needs[met]?.amount ?? 0)) met++
    if (met >= needs.length) return at
  }
  return length
}

/** Numbers the values of a metadata key. Machines that lack the key are one domain. */
function numberDomains(machines: readonly MachineEntry[], key: string): Int32Array {
  const ids = new Map<string | undefined, number>()
  return Int32Array.from(machines, ({ machine: { metadata = {} } }) =>
    getOrCreate(ids, Object.hasOwn(metadata, key) ? metadata[key] : undefined, () => ids.size),
  )
}

const freeOn = ({ machine, units }: MachineEntry, resource: string): number =>
  freeAmount(amountOf(machine.capacity, resource), units.allocatedOf(resource))

/** The larger of the allocated shares of memory and of CPU. A machine that declares neither counts as full. */
function dominantShare({ machine: { capacity }, units }: MachineEntry): number {
  const [memory, cpu] = [amountOf(capacity, 'memory'), amountOf(capacity, 'cpu')]
  if (!memory && !cpu) return Number.POSITIVE_INFINITY
  return Math.max(memory ? units.allocatedOf('memory') / memory : 0, cpu ? units.allocatedOf('cpu') / cpu : 0)
}
