/**
 * Counts the instances of each group by domain, for `MaxPer=`. Nothing is indexed until the first question, so a cluster
 * without limits pays nothing for them.
 */
import { getOrCreate, SetMultimap } from '@cluster/prelude/internal'
import type { Machine } from '../model.ts'
import type { Policy } from '../policy.ts'
import { countsWhileAbsent, domainOf, keepsLostPlace, type ReachedLimit } from '../rules/max-per.ts'
import { groupNameOf } from '../rules/spread.ts'
import { type CountedGroup, findFirstUnitByName, type UnitEntry } from './entries.ts'
import type { MachineTable } from './machine-table.ts'

export type DomainCounts = ReturnType<typeof createDomainCounts>

/** @param onRelease called with the name of a group that may have fewer instances in a domain than before */
export function createDomainCounts(
  units: Iterable<UnitEntry>,
  machines: MachineTable,
  policy: Policy,
  onRelease: (group: string) => void,
) {
  let groups: Map<string, CountedGroup> | undefined

  function join(entry: UnitEntry, all: Map<string, CountedGroup>): void {
    const name = entry.role === 'scheduled' ? groupNameOf(entry.unit) : undefined
    if (name === undefined) return
    const group = getOrCreate(
      all,
      name,
      (): CountedGroup => ({ name, members: new Set(), absent: new Set(), domains: new Map() }),
    )
    entry.countedIn = group
    group.members.add(entry)
    if (entry.storedMachine !== undefined) group.absent.add(entry)
  }
  function groupNamed(name: string): CountedGroup | undefined {
    if (groups === undefined) {
      groups = new Map()
      for (const entry of units) join(entry, groups)
    }
    return groups.get(name)
  }
  function onLiveMachines({ domains, members }: CountedGroup, key: string, value: string): ReadonlySet<UnitEntry> {
    let byValue = domains.get(key)
    if (byValue === undefined) {
      byValue = new SetMultimap()
      for (const member of members) {
        const domain = member.liveMachine && domainOf(member.liveMachine.machine, key)
        if (domain !== undefined) byValue.add(domain, member)
      }
      domains.set(key, byValue)
    }
    return byValue.get(value)
  }
  function onAbsentMachines({ absent }: CountedGroup, key: string, value: string): readonly UnitEntry[] {
    if (absent.size === 0) return none
    const found: UnitEntry[] = []
    for (const member of absent) {
      const { unit, machine, storedMachine } = member
      const id = machine ?? storedMachine
      if (id === undefined || member.liveMachine !== undefined) absent.delete(member)
      else if (machines.byId(id) !== undefined || (machine === undefined && !keepsLostPlace(unit, id, policy))) continue
      else if (countsWhileAbsent(unit, id, key, value)) found.push(member)
    }
    return found
  }
  /** The number of instances in a domain, without `except`. */
  function countIn(group: CountedGroup | undefined, key: string, value: string, except?: UnitEntry): number {
    if (group === undefined) return 0
    const live = onLiveMachines(group, key, value)
    let count = live.size - Number(except?.liveMachine !== undefined && live.has(except))
    for (const member of onAbsentMachines(group, key, value)) if (member !== except) count++
    return count
  }

  return {
    groupNamed,
    countIn,
    /** Whether the unit's limits allow it on the machine, beside all other instances. */
    admits(entry: UnitEntry, machine: Machine): boolean {
      const { maxPer } = entry.shape
      if (maxPer === undefined) return true
      const group = entry.countedIn ?? groupNamed(maxPer.group)
      for (const [key, limit] of maxPer.limits) {
        const value = domainOf(machine, key)
        if (value === undefined || countIn(group, key, value, entry) >= limit) return false
      }
      return true
    },
    /** The limits for which `admits` refuses the unit. */
    reachedLimits(entry: UnitEntry, machine: Machine): readonly ReachedLimit[] {
      const { maxPer } = entry.shape
      const group = maxPer && groupNamed(maxPer.group)
      return (maxPer?.limits ?? []).flatMap(([key, limit]) => {
        const value = domainOf(machine, key)
        if (value === undefined) return { key, limit, count: 0 }
        const count = countIn(group, key, value, entry)
        if (group === undefined || count < limit) return []
        const all = [...onLiveMachines(group, key, value), ...onAbsentMachines(group, key, value)]
        return { key, limit, value, count, unit: findFirstUnitByName(all, (other) => other !== entry)?.unit.name }
      })
    },
    /** Registers a new unit, before it enters a machine. */
    add(entry: UnitEntry): void {
      if (groups !== undefined) join(entry, groups)
    },
    /** Forgets a unit, after it has left its machine. */
    remove(entry: UnitEntry): void {
      const group = entry.countedIn
      if (group === undefined) return
      group.members.delete(entry)
      group.absent.delete(entry)
      if (group.members.size === 0) groups?.delete(group.name)
      onRelease(group.name)
    },
    enter(entry: UnitEntry, machine: Machine): void {
      const group = entry.countedIn
      if (group === undefined) return
      for (const [key, byValue] of group.domains) {
        const value = domainOf(machine, key)
        if (value !== undefined) byValue.add(value, entry)
      }
      // The unit may have counted on an absent machine until now.
      if (entry.storedMachine !== undefined) onRelease(group.name)
    },
    /** @param machine absent if the unit was on no live machine */
    leave(entry: UnitEntry, machine?: Machine): void {
      const group = entry.countedIn
      if (group === undefined) return
      for (const [key, byValue] of group.domains) {
        const value = machine && domainOf(machine, key)
        if (value !== undefined) byValue.delete(value, entry)
      }
      group.absent.add(entry)
      onRelease(group.name)
    },
  }
}

const none: readonly UnitEntry[] = []
