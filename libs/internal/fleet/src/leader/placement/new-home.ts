/** Finds another home for a sticky unit and its companions. Pure. */
import { type ClusterChange, createPlanner, type Policy, type Unit } from '@cluster/scheduler'
import { type ClusterView, toSchedulerState } from '../../registry/cluster-view.ts'
import { withCompanions } from '../../registry/data-copies.ts'

/** A planner in which these units have neither a machine nor a home, and are not placed. */
export function plannerWithout(view: ClusterView, policy: Policy, group: readonly string[]) {
  const state = toSchedulerState(view)
  const free = (unit: Unit): Unit => ({ ...unit, machine: undefined, constraints: undefined })
  const units = state.units.map((unit) =>
    group.includes(unit.name) ? { ...free(unit), targetState: 'inactive' as const } : unit,
  )
  return {
    planner: createPlanner({ ...state, units }, policy),
    instances: state.units.filter(({ name }) => group.includes(name)).map(free),
  }
}

/** The machine other than `from` and `avoid` on which most of the unit's companions would run with it, if all were started. */
export function findNewHome(
  view: ClusterView,
  policy: Policy,
  name: string,
  from: string,
  to: string | undefined,
  avoid: readonly string[] = [],
) {
  const group = withCompanions(view, name)
  const { planner, instances } = plannerWithout(view, policy, group)
  let best: { readonly machine: string; readonly placed: number } | undefined
  for (const candidate of to === undefined ? [undefined, ...view.machines.keys()] : [to]) {
    const constraints = { move: { from, to: candidate } }
    const changes = instances.map(
      (unit): ClusterChange => ({ kind: 'put-unit', unit: { ...unit, targetState: 'launched', constraints } }),
    )
    const moves = planner.attempt(changes).moves.filter(({ unit }) => group.includes(unit))
    const machine = moves.find(({ unit }) => unit === name)?.to
    if (
      machine === undefined ||
      machine === from ||
      avoid.includes(machine) ||
      (candidate !== undefined && machine !== candidate)
    )
      continue
    if (moves.length > (best?.placed ?? 0)) best = { machine, placed: moves.length }
    if (moves.length === instances.length) break
  }
  return best?.machine
}
