/** `MaxPer=` during a rebalance. Unlike the other rules it depends on other machines, so its answers are not cached. */
import { assert, getOrCreate } from '@cluster/prelude/internal'
import type { ClusterModel } from '../indexes/cluster-model.ts'
import type { InstanceGroup } from '../indexes/entries.ts'
import { domainOf } from '../rules/max-per.ts'
import type { GroupMove, MoveGroup } from './move-groups.ts'

/** For each group with limits, by key, the lowest that an instance has. So a move also respects those that stay. */
export type GroupLimits = ReadonlyMap<InstanceGroup | undefined, ReadonlyMap<string, number>>

export function findGroupLimits({ units }: ClusterModel): GroupLimits {
  const all = new Map<InstanceGroup | undefined, Map<string, number>>()
  for (const entry of units) {
    const { role, shape } = entry
    if (shape.maxPer === undefined || role !== 'scheduled') continue
    const limits = getOrCreate(all, units.groupOf(entry), () => new Map<string, number>())
    for (const { key, limit } of shape.maxPer.limits) limits.set(key, Math.min(limit, limits.get(key) ?? limit))
  }
  return all
}

/** Tracks what moves change in the domains. The model has every group at its origin. */
export function createMoveLimits({ machines, domains }: ClusterModel, limits: GroupLimits) {
  const moved = new Set<MoveGroup>()
  const changes = new Map<string, number>()

  const cellsOf = ({ entries }: MoveGroup, index: number) => {
    const machine = machines.inOrder[index]?.machine
    assert(machine !== undefined, 'a move names machines of the model')
    return entries.flatMap(({ group }) =>
      Array.from(limits.get(group) ?? [], ([key, limit]) => {
        const value = domainOf(machine, key)
        return { group, key, value, limit, id: JSON.stringify([group?.name, key, value]) }
      }),
    )
  }
  const isLimited = ({ entries }: MoveGroup): boolean =>
    limits.size > 0 && entries.some(({ group }) => limits.has(group))
  /** Makes a move, or takes it back. */
  const toggle = ({ group, to }: GroupMove): void => {
    if (!isLimited(group)) return
    const sign = moved.delete(group) ? -1 : 1
    if (sign > 0) moved.add(group)
    for (const { id } of cellsOf(group, group.origin)) changes.set(id, (changes.get(id) ?? 0) - sign)
    for (const { id } of cellsOf(group, to)) changes.set(id, (changes.get(id) ?? 0) + sign)
  }

  return {
    toggle,
    /** Whether the domains of the destination are within their limits after this further move. */
    allows(move: GroupMove): boolean {
      if (!isLimited(move.group)) return true
      toggle(move)
      const isWithin = cellsOf(move.group, move.to).every(
        ({ group, key, value, limit, id }) =>
          value !== undefined && domains.countIn(group, key, value) + (changes.get(id) ?? 0) <= limit,
      )
      toggle(move)
      return isWithin
    },
  }
}
