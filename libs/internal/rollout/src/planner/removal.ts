/** Removes groups of an application, dependants first: a group is unloaded when the later ones are gone, then deleted. */
import { orderGroups } from './group-order.ts'
import { ownedNames, type StoredUnit, storedUnits } from './observation.ts'
import type { Round, UnitWrite } from './round.ts'

/** The next writes towards the removal of these groups. Units that the application does not own stay. */
export function planRemoval({ cluster }: Round, application: string, groups: readonly string[]): readonly UnitWrite[] {
  const owned = new Map(groups.map((group) => [group, ownedNames(cluster, application, group)]))
  const { later } = orderGroups(storedUnits(cluster, [...owned.values()].flat()))
  return [...owned].flatMap(([group, names]): readonly UnitWrite[] => {
    if (later.get(group).size > 0) return []
    const active = storedUnits(cluster, names).filter(({ targetState }) => targetState !== 'inactive')
    if (active.length > 0) return active.map((unit) => setTargetState(unit, 'inactive'))
    if (names.some(cluster.isLoaded)) return []
    // The template goes last, because its owner is the owner of the group.
    const ordered = [...names.filter((name) => name !== group), ...names.filter((name) => name === group)]
    return ordered.map((unit) => ({ kind: 'destroy', unit, before: cluster.unit(unit)?.hash }))
  })
}

/** The write that changes a unit's target state. */
export const setTargetState = (unit: StoredUnit, after: 'inactive' | 'loaded' | 'launched'): UnitWrite => ({
  kind: 'target-state',
  unit: unit.name,
  before: unit.targetState ?? unit.unknownTargetState,
  after,
})
