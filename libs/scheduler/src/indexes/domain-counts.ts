/** Counts the instances of a group in a domain, for `MaxPer=`. A small group is scanned, and a large one indexed. */
import { getOrCreate } from '@cluster/prelude'
import type { Machine } from '../model.ts'
import type { Policy } from '../policy.ts'
import {
  anyDomain,
  type Domain,
  domainOf,
  domainWhileAbsent,
  keepsLostPlace,
  type ReachedLimit,
} from '../rules/max-per.ts'
import { type DomainMembers, findFirstUnitByName, type InstanceGroup, type UnitEntry } from './entries.ts'
import type { MachineTable } from './machine-table.ts'
import type { UnitTable } from './unit-table.ts'

export type DomainCounts = ReturnType<typeof createDomainCounts>

/** Up to this size, a scan of a group is faster than the upkeep of an index. */
const scannedMax = 4

/** @param onRelease called with the name of a group that may have fewer instances in a domain than before */
export function createDomainCounts(
  { groupOf }: UnitTable,
  machines: MachineTable,
  policy: Policy,
  onRelease: (group: string) => void,
) {
  function domainOfMember({ unit, liveMachine, machine, storedMachine }: UnitEntry, key: string): Domain | undefined {
    if (liveMachine !== undefined) return domainOf(liveMachine.machine, key)
    const id = machine ?? storedMachine
    if (id === undefined || machines.byId(id) !== undefined) return undefined
    return machine !== undefined || keepsLostPlace(unit, id, policy) ? domainWhileAbsent(unit, id, key) : undefined
  }

  /** The index of a key, with all changes filed. */
  function cellsOf(group: InstanceGroup, key: string): ReadonlyMap<Domain, DomainMembers> {
    group.index ??= { stale: new Set(), byKey: new Map() }
    const { stale, byKey } = group.index
    let index = byKey.get(key)
    if (index === undefined) {
      index = { filed: new Map(), cells: new Map() }
      byKey.set(key, index)
      for (const member of group.members) if ((member.machine ?? member.storedMachine) !== undefined) stale.add(member)
    }
    if (stale.size === 0) return index.cells
    for (const [name, { filed, cells }] of byKey) {
      for (const member of stale) {
        if (filed.get(member)?.delete(member)) filed.delete(member)
        const domain = group.members.has(member) ? domainOfMember(member, name) : undefined
        if (domain === undefined) continue
        const cell = getOrCreate(cells, domain, emptyCell)
        const side = member.liveMachine === undefined ? 'absent' : 'live'
        cell[side] ??= new Set()
        filed.set(member, cell[side].add(member))
      }
    }
    stale.clear()
    return index.cells
  }

  /** An absent instance that stays in its domain adds nothing to it, so the other absent ones do not hold it up. */
  const staysIn = (entry: UnitEntry | undefined, key: string, value: string): boolean =>
    entry?.storedMachine !== undefined && entry.liveMachine === undefined && domainOfMember(entry, key) === value

  function countsIn(member: UnitEntry, key: string, value: string, countsAbsent: boolean): boolean {
    const domain = countsAbsent || member.liveMachine !== undefined ? domainOfMember(member, key) : undefined
    return domain === value || domain === anyDomain
  }

  const isScanned = ({ index, members }: InstanceGroup): boolean => index === undefined && members.size <= scannedMax

  /** The number of a group's instances in a domain, as they count against `arriving`. */
  function countIn(group: InstanceGroup | undefined, key: string, value: string, arriving?: UnitEntry): number {
    if (group === undefined) return 0
    group.isLimited = true
    const countsAbsent = !staysIn(arriving, key, value)
    if (isScanned(group)) {
      let count = 0
      for (const member of group.members) if (member !== arriving && countsIn(member, key, value, countsAbsent)) count++
      return count
    }
    const cells = cellsOf(group, key)
    const cell = cells.get(value)
    const live = sizeWithout(cell?.live, arriving)
    if (!countsAbsent) return live
    return live + sizeWithout(cell?.absent, arriving) + sizeWithout(cells.get(anyDomain)?.absent, arriving)
  }

  function firstIn(group: InstanceGroup, key: string, value: string, arriving: UnitEntry): UnitEntry | undefined {
    const countsAbsent = !staysIn(arriving, key, value)
    const cells = isScanned(group) ? undefined : cellsOf(group, key)
    const candidates =
      cells === undefined
        ? group.members
        : [cells.get(value), cells.get(anyDomain)].flatMap((cell) => [...(cell?.live ?? []), ...(cell?.absent ?? [])])
    return findFirstUnitByName(candidates, (other) => other !== arriving && countsIn(other, key, value, countsAbsent))
  }

  return {
    countIn,
    /** Whether the unit's limits allow it on the machine, beside all other instances. */
    admits(entry: UnitEntry, machine: Machine): boolean {
      for (const { key, limit } of entry.shape.maxPer?.limits ?? []) {
        const value = domainOf(machine, key)
        if (value === undefined || countIn(groupOf(entry), key, value, entry) >= limit) return false
      }
      return true
    },
    /** The limits for which `admits` refuses the unit. */
    reachedLimits: (entry: UnitEntry, machine: Machine): readonly ReachedLimit[] =>
      (entry.shape.maxPer?.limits ?? []).flatMap(({ key, limit }) => {
        const value = domainOf(machine, key)
        if (value === undefined) return { key, limit, count: 0 }
        const group = groupOf(entry)
        const count = countIn(group, key, value, entry)
        if (group === undefined || count < limit) return []
        return { key, limit, value, count, unit: firstIn(group, key, value, entry)?.unit.name }
      }),
    /**
     * Notes that a unit was added, moved or removed, or that its machine has changed.
     * @param mayRelease whether it may have counted somewhere until now
     */
    touch(entry: UnitEntry, mayRelease: boolean): void {
      const { group } = entry
      if (group === undefined || !group.isLimited) return
      group.index?.stale.add(entry)
      if (mayRelease) onRelease(group.name)
    },
  }
}

const emptyCell = (): DomainMembers => ({ live: undefined, absent: undefined })

const sizeWithout = (members: ReadonlySet<UnitEntry> | undefined, entry: UnitEntry | undefined): number =>
  members === undefined || members.size === 0 ? 0 : members.size - Number(entry !== undefined && members.has(entry))
