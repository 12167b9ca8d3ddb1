/** Which units move where: the decision of the engine. Rules: docs/rules/fleet.md §5.4. */
import { createClusterModel } from './indexes/cluster-model.ts'
import type { ClusterState, ClusterTask } from './model.ts'
import { defaultPolicy, type Policy } from './policy.ts'
import { decide } from './rules/decide.ts'

/** What the engine has to do, and what it leads to. */
export type ClusterPlan = {
  /** In the order in which they must be done. */
  readonly tasks: readonly ClusterTask[]
  /** Unit → machine once they are done, for every unit with a target, in name order. */
  readonly placement: ReadonlyMap<string, string>
  /**
   * Units that should run and will have no live machine, in name order; `explain` says why. Global units need none.
   */
  readonly unplaced: readonly string[]
}

/**
 * What the engine has to do in this state.
 *
 * Under `fleetPolicy` one round of fleet's engine, which may need further rounds to settle, or never does. Under
 * `defaultPolicy` everything at once: the plan of the resulting state is empty.
 *
 * @throws SchedulerError scheduler/duplicate-machine, scheduler/duplicate-unit
 */
export function planCluster(state: ClusterState, policy: Policy = defaultPolicy): ClusterPlan {
  const model = createClusterModel(state, policy)
  const tasks = decide(model)
  const { newly: unplaced } = model.stored.updateUnplaced()
  const placement = new Map<string, string>()
  for (const { unit, storedMachine } of model.units) {
    if (storedMachine !== undefined) placement.set(unit.name, storedMachine)
  }
  return { tasks, placement, unplaced }
}
