/** The order of an application's groups, from `StartAfter=`, `After=` and `Before=`. */
import { SetMultimap } from '@cluster/prelude'
import type { UnitOption } from '@cluster/unit-file/internal'
import { listedUnits } from '@cluster/unit-file/internal'
import { groupOf } from '../steps.ts'

/** A unit file by its name. */
export type NamedOptions = { readonly name: string; readonly options: readonly UnitOption[] }

/** For each group, the groups that start before it and those that start after it, directly or through others. */
export type GroupOrder = Readonly<Record<'earlier' | 'later', SetMultimap<string, string>>>

/** Orders the groups of these units. Groups that name each other in a cycle have no order among themselves. */
export function orderGroups(units: readonly NamedOptions[]): GroupOrder {
  const direct = new SetMultimap<string, string>()
  for (const { name, options } of units) {
    const after = [
      ...listedUnits(name, options, 'Unit', ['After']),
      ...listedUnits(name, options, 'X-Fleet', ['StartAfter']),
    ]
    for (const other of after) direct.add(groupOf(name), groupOf(other))
    for (const other of listedUnits(name, options, 'Unit', ['Before'])) direct.add(groupOf(other), groupOf(name))
  }
  const reachable = new Map<string, ReadonlySet<string>>()
  for (const group of new Set(units.map(({ name }) => groupOf(name)))) {
    const found = new Set([group])
    for (const each of found) for (const other of direct.get(each)) found.add(other)
    reachable.set(group, found)
  }
  const order: GroupOrder = { earlier: new SetMultimap(), later: new SetMultimap() }
  for (const [group, found] of reachable) {
    for (const other of found) {
      if (reachable.get(other)?.has(group) !== false) continue
      order.earlier.add(group, other)
      order.later.add(other, group)
    }
  }
  return order
}
