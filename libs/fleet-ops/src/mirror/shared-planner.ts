/** Keeps one planner in step with the replica, because building one for 10,000 units takes longer than a question may. */
import {
  type ClusterChange,
  type ClusterState,
  createPlanner,
  type Planner,
  type Policy,
  type Unit,
} from '@cluster/scheduler'

/**
 * Returns a function that gives a planner for a state, with the same answers as a new one. It passes on only the units
 * that differ from the previous call, and starts anew when machines or the policy have changed.
 */
export function createSharedPlanner(): (state: ClusterState, policy?: Policy) => Planner {
  let last: { readonly state: ClusterState; readonly rest: string; readonly planner: Planner } | undefined
  const known = new Map<string, Unit>()
  /** The units that the planner has moved by its own plan. The engine may not have done so. */
  let planned = new Set<string>()

  return (state, policy) => {
    if (last?.state === state) return last.planner
    const rest = JSON.stringify([{ ...state, units: undefined }, policy])
    const changes: ClusterChange[] = []
    for (const unit of state.units) {
      if (isSameUnit(known.get(unit.name), unit) && !planned.has(unit.name)) continue
      changes.push({ kind: 'put-unit', unit })
      known.set(unit.name, unit)
    }
    if (known.size > state.units.length) {
      const names = new Set(state.units.map(({ name }) => name))
      for (const unit of known.keys())
        if (!names.has(unit) && known.delete(unit)) changes.push({ kind: 'remove-unit', unit })
    }
    const kept = last?.rest === rest ? last.planner : undefined
    const planner = kept ?? createPlanner(state, policy)
    const { tasks } = kept?.applyAll(changes) ?? planner.firstPlan
    planned = new Set(tasks.map(({ unit }) => unit))
    last = { state, rest, planner }
    return planner
  }
}

/** Units with derived constraints or an implicit `MachineOf=` are new objects in each snapshot. */
const isSameUnit = (one: Unit | undefined, other: Unit): boolean =>
  one === other || (one !== undefined && factsOf(one) === factsOf(other))

const factsOf = ({ hash, targetState, unknownTargetState, machine, constraints, requirements }: Unit): string =>
  JSON.stringify([hash, targetState, unknownTargetState, machine, constraints, requirements.machineOf])
