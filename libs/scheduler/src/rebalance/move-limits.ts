/** `MaxPer=` during a rebalance. Unlike the other rules it depends on other machines, so its answers are not cached. */
import { assert, getOrCreate } from '@cluster/prelude'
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

/** The instances of one group in one domain. A machine that lacks the key has no room. */
type Cell = { count: number; readonly limit: number }

/** Tracks what moves change in the domains. The model has every group at its origin. */
export function createMoveLimits({ machines, domains }: ClusterModel, limits: GroupLimits) {
  const moved = new Set<MoveGroup>()
  const cells = new Map<string, Cell>()
  const known = new Map<MoveGroup, Map<number, readonly Cell[]>>()

  const findCells = ({ entries }: MoveGroup, index: number): readonly Cell[] => {
    const machine = machines.inOrder[index]?.machine
    assert(machine !== undefined, 'a move names machines of the model')
    return entries.flatMap(({ group }) =>
      Array.from(limits.get(group) ?? [], ([key, limit]) => {
        const value = domainOf(machine, key)
        return getOrCreate(cells, JSON.stringify([group?.name, key, value]), () =>
          value === undefined
            ? { count: 0, limit: Number.NEGATIVE_INFINITY }
            : { count: domains.countIn(group, key, value), limit },
        )
      }),
    )
  }
  const cellsOf = (group: MoveGroup, index: number): readonly Cell[] =>
    getOrCreate(
      getOrCreate(known, group, () => new Map<number, readonly Cell[]>()),
      index,
      () => findCells(group, index),
    )
  const shift = ({ group, to }: GroupMove, by: number): void => {
    for (const cell of cellsOf(group, group.origin)) cell.count -= by
    for (const cell of cellsOf(group, to)) cell.count += by
  }

  return {
    /** Makes a move, or takes it back. */
    toggle(move: GroupMove): void {
      if (limits.size === 0) return
      const isUndone = moved.delete(move.group)
      if (!isUndone) moved.add(move.group)
      shift(move, isUndone ? -1 : 1)
    },
    /** Whether the domains of the destination are within their limits after this further move. */
    allows(move: GroupMove): boolean {
      if (limits.size === 0) return true
      shift(move, 1)
      const isWithin = cellsOf(move.group, move.to).every(({ count, limit }) => count <= limit)
      shift(move, -1)
      return isWithin
    },
  }
}
