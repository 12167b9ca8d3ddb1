/** The checker's own count for `MaxPer=`. Like check-plan.ts, it shares no index with the planner. */
import { compareUtf8, groupBy } from '@cluster/prelude/internal'
import type { ClusterState, Machine, Unit } from '../model.ts'
import { defaultPolicy, type Policy } from '../policy.ts'
import { countsWhileAbsent, domainOf, type ReachedLimit } from './max-per.ts'
import { groupNameOf } from './spread.ts'
import { shouldBeScheduled } from './target-state.ts'

/** Gives the ID of the machine that a unit is assigned to. */
export type Locator = (unit: Unit) => string | undefined

/** Gives the limits of a unit that forbid it on a machine, if the other instances are where `locate` says. */
export type LimitCheck = (unit: Unit, machine: Machine, locate: Locator) => readonly ReachedLimit[]

/** Each check takes a step for each instance of the unit's group. */
export function createLimitCheck({ machines, units }: ClusterState, policy: Policy): LimitCheck {
  const live = new Map(machines.map((machine) => [machine.id, machine]))
  let groups: ReadonlyMap<string | undefined, readonly Unit[]> | undefined
  return (unit, machine, locate) => {
    const maxPer = unit.settings?.maxPer
    const group = maxPer && groupNameOf(unit)
    if (maxPer === undefined || group === undefined) return []
    groups ??= groupBy(
      units.filter((each) => !each.requirements.global && shouldBeScheduled(each, policy)),
      groupNameOf,
    )
    const instances = groups.get(group) ?? []
    return Object.entries(maxPer).flatMap(([key, limit]) => {
      const value = domainOf(machine, key)
      if (value === undefined) return { key, limit, count: 0 }
      const others = instances.filter((other) => {
        const id = other.name === unit.name ? undefined : locate(other)
        if (id === undefined) return false
        const host = live.get(id)
        return host === undefined ? countsWhileAbsent(other, id, key, value) : domainOf(host, key) === value
      })
      if (others.length < limit) return []
      return { key, limit, value, count: others.length, unit: others.map(({ name }) => name).sort(compareUtf8)[0] }
    })
  }
}

/** Locates only the units on live machines. A placement is judged by them, because the others may never run again. */
export function locateOnLiveMachines({ machines }: ClusterState): Locator {
  const live = new Set(machines.map(({ id }) => id))
  return ({ machine }) => (live.has(machine ?? '') ? machine : undefined)
}

/** The running units that exceed a limit of `MaxPer=`, in the order of the state. No plan causes this, and none ends it. */
export function findExceededLimits(state: ClusterState) {
  const machines = new Map(state.machines.map((machine) => [machine.id, machine]))
  const check = createLimitCheck(state, defaultPolicy)
  const locate = locateOnLiveMachines(state)
  return state.units.flatMap((unit) => {
    const machine = machines.get(unit.machine ?? '')
    if (machine === undefined || !shouldBeScheduled(unit, defaultPolicy)) return []
    return check(unit, machine, locate).map((reached) => ({ unit: unit.name, machine: machine.id, reached }))
  })
}
