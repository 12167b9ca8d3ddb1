/** Counts the instances of a group in a domain, for `MaxPer=`. A small group is scanned, and a large one indexed. */
import { getOrCreate, SetMultimap } from '@cluster/prelude/internal'
import type { Machine } from '../model.ts'
import type { Policy } from '../policy.ts'
import { countsWhileAbsent, domainOf, keepsLostPlace, type ReachedLimit } from '../rules/max-per.ts'
import { findFirstUnitByName, type InstanceGroup, type UnitEntry } from './entries.ts'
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
  function isIn({ unit, liveMachine, machine, storedMachine }: UnitEntry, key: string, value: string): boolean {
    if (liveMachine !== undefined) return domainOf(liveMachine.machine, key) === value
    const id = machine ?? storedMachine
    if (id === undefined || machines.byId(id) !== undefined) return false
    return (machine !== undefined || keepsLostPlace(unit, id, policy)) && countsWhileAbsent(unit, id, key, value)
  }
  /** The members in a domain are all of `live`, and those of `others` that pass `isIn`. */
  function candidatesIn(group: InstanceGroup, key: string, value: string) {
    const { members } = group
    group.isLimited = true
    if (group.index === undefined && members.size <= scannedMax) return { live: none, others: members }
    group.index ??= { absent: new Set(members), live: new Map() }
    const { absent, live } = group.index
    for (const member of absent) {
      if (member.liveMachine !== undefined || (member.machine ?? member.storedMachine) === undefined)
        absent.delete(member)
    }
    return { live: getOrCreate(live, key, () => indexByDomain(members, key)).get(value), others: absent }
  }
  /** The number of a group's instances in a domain, without `except`. */
  function countIn(group: InstanceGroup | undefined, key: string, value: string, except?: UnitEntry): number {
    if (group === undefined) return 0
    const { live, others } = candidatesIn(group, key, value)
    let count = live.size - Number(except?.liveMachine !== undefined && live.has(except))
    for (const member of others) if (member !== except && isIn(member, key, value)) count++
    return count
  }
  function update(entry: UnitEntry, machine: Machine, method: 'add' | 'delete'): void {
    for (const [key, byValue] of entry.group?.index?.live ?? []) {
      const value = domainOf(machine, key)
      if (value !== undefined) byValue[method](value, entry)
    }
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
        const { live, others } = candidatesIn(group, key, value)
        const first = findFirstUnitByName([...live, ...others], (other) => other !== entry && isIn(other, key, value))
        return { key, limit, value, count, unit: first?.unit.name }
      }),
    /** Registers a new unit, before it enters a machine. */
    add: (entry: UnitEntry): void => void entry.group?.index?.absent.add(entry),
    /** Forgets a unit, after it has left its machine. */
    remove(entry: UnitEntry): void {
      if (!entry.group?.isLimited) return
      entry.group.index?.absent.delete(entry)
      onRelease(entry.group.name)
    },
    enter(entry: UnitEntry, machine: Machine): void {
      if (!entry.group?.isLimited) return
      update(entry, machine, 'add')
      // The unit may have counted on an absent machine until now.
      if (entry.storedMachine !== undefined) onRelease(entry.group.name)
    },
    /** @param machine absent if the unit was on no live machine */
    leave(entry: UnitEntry, machine?: Machine): void {
      if (!entry.group?.isLimited) return
      if (machine !== undefined) update(entry, machine, 'delete')
      entry.group.index?.absent.add(entry)
      onRelease(entry.group.name)
    },
  }
}

function indexByDomain(members: Iterable<UnitEntry>, key: string): SetMultimap<string, UnitEntry> {
  const byValue = new SetMultimap<string, UnitEntry>()
  for (const member of members) {
    const value = member.liveMachine && domainOf(member.liveMachine.machine, key)
    if (value !== undefined) byValue.add(value, member)
  }
  return byValue
}

const none: ReadonlySet<UnitEntry> = new Set()
