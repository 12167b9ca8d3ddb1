/** The engine's decision: which units to schedule and unschedule. Rules: docs/rules/fleet.md §5.4. */

import { createClusterModel } from './indexes/cluster-model.ts'
import { readState } from './input.ts'
import type { ClusterInput } from './model.ts'
import { checkOptions } from './options.ts'
import type { Policy } from './policy.ts'
import { allRules } from './rules/all-rules.ts'
import { planTasks } from './rules/decide.ts'
import type { EngineTask } from './rules/reason.ts'
import type { PlannerOptions } from './rules/rule.ts'

/** The engine's tasks, and the placement that results from them. */
export type ClusterPlan = {
  /** In execution order. */
  readonly tasks: readonly EngineTask[]
  /** The machine of every scheduled unit after the tasks, in name order. */
  readonly placement: ReadonlyMap<string, string>
  /**
   * Units that should run and will have no live machine, in the order in which they would be placed; `explain` says why.
   * Global units need none.
   */
  readonly unplaced: readonly string[]
}

/**
 * Plans the engine's tasks for a cluster state.
 *
 * With `fleetPolicy` this is one round of fleet's engine, which may need further rounds to converge, or never does.
 * With `defaultPolicy` the plan is complete: planning the resulting state gives no tasks.
 * @throws SchedulerError for an invalid state or option, and if a rule of the caller fails
 */
export function planCluster<UnitData = unknown, MachineData = unknown>(
  state: ClusterInput<UnitData, MachineData>,
  options?: Policy | PlannerOptions<UnitData, MachineData>,
): ClusterPlan {
  const model = createClusterModel(readState(state), allRules(checkOptions(options)))
  const tasks = planTasks(model)
  model.options.throwIfRuleFailed()
  model.stored.updateUnplaced()
  const placement = new Map<string, string>()
  for (const { unit, storedMachine } of model.units) {
    if (storedMachine !== undefined) placement.set(unit.name, storedMachine)
  }
  return { tasks, placement, unplaced: model.stored.queue() }
}
