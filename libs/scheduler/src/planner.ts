/**
 * Incremental planning: the planner keeps the cluster as its last plan left it, and checks only the units that a change
 * affects. Under every policy the result equals a plan from scratch.
 */

import { type DryRun, dryRun, type ReplanResult, unitWithPlannedMachine } from './dry-run.ts'
import { type ClusterModel, createClusterModel } from './indexes/cluster-model.ts'
import { compareByName } from './indexes/entries.ts'
import { buildUnitEntriesYielding, largeClusterUnits } from './indexes/prepare-units.ts'
import type { ClusterChange, ClusterState, EngineTask, Machine, Unit } from './model.ts'
import { compareUtf8 } from './order.ts'
import { defaultPolicy, type Policy } from './policy.ts'
import { planTasks, planTasksYielding, pruneReviewQueue } from './rules/decide.ts'
import { failedRules, type MachineVerdict, type PlacementVerdict, verdictsPerMachine } from './rules/placement-rules.ts'

/** An incremental planner. It keeps a model of the cluster, and the caller reports changes to it. */
export type Planner = {
  /** The plan for the initial state. */
  readonly firstPlan: ReplanResult
  /**
   * Applies a change and returns the new tasks. The planner assumes that all tasks that it returns are carried out.
   *
   * Takes O(log n) per unit that moves, is on a changed machine, or waited for the change. Adding a glob also costs a
   * step per unit that it matches, and adding a global unit a step per machine.
   */
  readonly apply: (change: ClusterChange) => ReplanResult
  /** Like `apply` for several changes, with one plan after the last of them. */
  readonly applyAll: (changes: Iterable<ClusterChange>) => ReplanResult
  /** Dry run: returns what `applyAll` would, with the moves and loads, and leaves the planner unchanged. */
  readonly attempt: (changes: readonly ClusterChange[]) => DryRun
  /**
   * Like `attempt`, but returns the result of `read`, during which the planner answers as if the changes were made.
   * This avoids a copy of the planner. `read` must not throw, and must not apply or attempt changes.
   */
  readonly inspect: <Result>(changes: readonly ClusterChange[], read: (outcome: DryRun) => Result) => Result
  /** Plans another round without any change, for policies that plan one round at a time. */
  readonly round: () => ReplanResult
  /** The unit, with its machine after all planned tasks. */
  readonly unitByName: (name: string) => Unit | undefined
  /** The unit's machine after all planned tasks. */
  readonly placeOf: (name: string) => string | undefined
  /** Number of units on a live machine, including global ones; `undefined` for any other ID. */
  readonly loadOf: (machine: string) => number | undefined
  /** For each machine in ID order, whether it can run the unit, and why not. Empty if there is no such unit. */
  readonly ableToRun: (name: string) => readonly MachineVerdict[]
  /** All rules that keep the unit off a machine; `ableToRun` has the first of them. Empty if it fits. */
  readonly failedRules: (name: string, machine: string) => readonly PlacementVerdict[]
  readonly policy: Policy
  /** The live machines, in ID order. */
  readonly machines: () => readonly Machine[]
  /** Whether a unit should run and has no live machine. */
  readonly isUnplaced: (name: string) => boolean
  /** Units that should run and have no live machine, in name order. */
  readonly unplaced: () => readonly string[]
  /** A copy of the whole state, sorted by name and ID. Takes O(n). */
  readonly state: () => ClusterState
}

/**
 * Creates an incremental planner and plans the state, which it does not modify. It needs about twice the state's
 * memory.
 * @throws SchedulerError scheduler/duplicate-machine, scheduler/duplicate-unit
 */
export function createPlanner(state: ClusterState, policy: Policy = defaultPolicy): Planner {
  const model = createClusterModel(state, policy)
  return plannerOn(model, planTasks(model))
}

/**
 * Like `createPlanner`, but yields so that the caller can keep its event loop responsive. With 10,000 units, placed
 * or pending, no step takes more than some tens of milliseconds. Below 1,000 units it does not yield.
 * @throws SchedulerError scheduler/duplicate-machine, scheduler/duplicate-unit
 */
export function* createPlannerYielding(
  state: ClusterState,
  policy: Policy = defaultPolicy,
): Generator<undefined, Planner, undefined> {
  const prepared = yield* buildUnitEntriesYielding(state.units, policy)
  const isLarge = prepared.entries.length >= largeClusterUnits
  if (isLarge) yield
  const model = createClusterModel(state, policy, prepared)
  if (isLarge) yield
  return plannerOn(model, isLarge ? yield* planTasksYielding(model) : planTasks(model))
}

function plannerOn(model: ClusterModel, firstTasks: readonly EngineTask[]): Planner {
  const { machines, units, stored, policy } = model
  let isReviewQueuePruned = false
  /** Prune the queue of units to check only at the next change: a planner that is only queried never needs it. */
  const pruneOnce = (): void => {
    if (!isReviewQueuePruned) pruneReviewQueue(model)
    isReviewQueuePruned = true
  }
  const resultOf = (tasks: readonly EngineTask[]): ReplanResult => {
    const { newly, noLonger } = stored.updateUnplaced()
    return { tasks, newlyUnplaced: newly, noLongerUnplaced: noLonger }
  }
  const planOnly = (): ReplanResult => resultOf(planTasks(model))
  const planAfter = (changes: Iterable<ClusterChange>): ReplanResult => {
    pruneOnce()
    for (const change of changes) model.apply(change)
    const replan = planOnly()
    isReviewQueuePruned = false
    return replan
  }
  const inspect: Planner['inspect'] = (changes, read) => {
    pruneOnce()
    return dryRun(model, changes, planOnly, read)
  }
  return {
    firstPlan: resultOf(firstTasks),
    apply: (change) => planAfter([change]),
    applyAll: planAfter,
    attempt: (changes) => inspect(changes, (outcome) => outcome),
    inspect,
    round: () => planAfter([]),
    unitByName(name) {
      const entry = units.byName(name)
      return entry && unitWithPlannedMachine(entry)
    },
    placeOf: (name) => units.byName(name)?.storedMachine,
    loadOf: (machine) => machines.byId(machine)?.load,
    ableToRun: (name) => verdictsPerMachine(model, name),
    failedRules: (name, machine) => failedRules(model, name, machine),
    policy,
    machines: () => machines.inOrder.map(({ machine }) => machine),
    isUnplaced(name) {
      const entry = units.byName(name)
      return entry !== undefined && stored.unplaced.has(entry)
    },
    unplaced: () => [...stored.unplaced].sort(compareByName).map(({ unit: { name } }) => name),
    state: () => ({
      machines: machines.inOrder.map(({ machine }) => machine),
      units: Array.from(units, unitWithPlannedMachine),
      orphanTargets: Array.from(stored.orphans, ([unit, machine]) => ({ unit, machine })).sort((one, other) =>
        compareUtf8(one.unit, other.unit),
      ),
      unconfirmedMachines: [...stored.unconfirmed].sort(compareUtf8),
    }),
  }
}
