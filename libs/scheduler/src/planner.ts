/**
 * Incremental planning: the planner keeps the cluster as its last plan left it, and checks only the units that a change
 * affects. Under every policy the result equals a plan from scratch.
 */

import { compareUtf8 } from '@cluster/prelude'
import { beginDryRun, type DryRun, type ReplanResult, unitWithPlannedMachine } from './dry-run.ts'
import { type ClusterModel, createClusterModel } from './indexes/cluster-model.ts'
import { buildUnitEntriesYielding, largeClusterUnits } from './indexes/prepare-units.ts'
import { readChanges, readState } from './input.ts'
import type { Amounts, ChangeInput, ClusterChange, ClusterInput, ClusterState, Machine, Unit } from './model.ts'
import { checkOptions } from './options.ts'
import type { Policy } from './policy.ts'
import { allRules } from './rules/all-rules.ts'
import { planTasks, planTasksYielding, pruneReviewQueue } from './rules/decide.ts'
import type { ReachedLimit } from './rules/max-per.ts'
import { failedRules, verdictsPerMachine } from './rules/placement-rules.ts'
import type { EngineTask } from './rules/reason.ts'
import type { PlannerOptions } from './rules/rule.ts'
import type { MachineVerdict, PlacementVerdict } from './rules/verdict.ts'

/**
 * An incremental planner. It keeps a model of the cluster, and the caller reports changes to it. A call that throws
 * leaves it unchanged. The functions that take changes are methods, so that a planner with typed data is a `Planner`.
 */
export type Planner<UnitData = unknown, MachineData = unknown> = {
  /** The plan for the initial state. */
  readonly firstPlan: ReplanResult
  /**
   * Applies a change and returns the new tasks. The planner assumes that all tasks that it returns are carried out.
   *
   * Takes O(log n) per unit that moves, is on a changed machine, or waited for the change. Adding a glob also costs a
   * step per unit that it matches, and adding a global unit a step per machine.
   */
  apply(change: ChangeInput<UnitData, MachineData>): ReplanResult
  /** Like `apply` for several changes, with one plan after the last of them. */
  applyAll(changes: Iterable<ChangeInput<UnitData, MachineData>>): ReplanResult
  /** Dry run: returns what `applyAll` would, with the moves and loads, and leaves the planner unchanged. */
  attempt(changes: readonly ChangeInput<UnitData, MachineData>[]): DryRun
  /**
   * Like `attempt`, but returns the result of `read`, during which the planner answers as if the changes were made.
   * This avoids a copy of the planner. `read` must not apply or attempt changes.
   */
  inspect<Result>(changes: readonly ChangeInput<UnitData, MachineData>[], read: (outcome: DryRun) => Result): Result
  /** Plans another round without any change, for policies that plan one round at a time. */
  readonly round: () => ReplanResult
  /** The unit, with its machine after all planned tasks. */
  readonly unitByName: (name: string) => Unit<UnitData> | undefined
  /** The unit's machine after all planned tasks. */
  readonly placeOf: (name: string) => string | undefined
  /** Number of units on a live machine, including global ones; `undefined` for any other ID. */
  readonly loadOf: (machine: string) => number | undefined
  /** What the units on a live machine need in all, including global ones; `undefined` for any other ID. */
  readonly allocatedOn: (machine: string) => Amounts | undefined
  /** For each machine in ID order, whether it can run the unit, and why not. Empty if there is no such unit. */
  readonly ableToRun: (name: string) => readonly MachineVerdict[]
  /** All rules that keep the unit off a machine; `ableToRun` has the first of them. Empty if it fits. */
  readonly failedRules: (name: string, machine: string) => readonly PlacementVerdict[]
  readonly policy: Policy
  /** The policy and the caller's rules, for another planner that is to decide as this one does. */
  readonly options: PlannerOptions
  /** The `rankOnly` of the state. */
  readonly rankOnly: readonly string[]
  /** The limits of `MaxPer=` that a running unit exceeds on its machine. Empty if there are none. */
  readonly exceededLimits: (name: string) => readonly ReachedLimit[]
  /** The live machines, in ID order. */
  readonly machines: () => readonly Machine<MachineData>[]
  /** Whether a unit should run and has no live machine. */
  readonly isUnplaced: (name: string) => boolean
  /** Units that should run and have no live machine, in the order in which they would be placed. */
  readonly unplaced: () => readonly string[]
  /** A copy of the whole state, sorted by name and ID; units with `keepsOrder` come last, in their order. Takes O(n). */
  readonly state: () => ClusterState<UnitData, MachineData>
}

/**
 * Creates an incremental planner and plans the state, which it does not modify. It needs about twice the state's
 * memory.
 * @throws SchedulerError for an invalid state or option, and if a rule of the caller fails
 */
export function createPlanner<UnitData = unknown, MachineData = unknown>(
  state: ClusterInput<UnitData, MachineData>,
  options?: Policy | PlannerOptions<UnitData, MachineData>,
): Planner<UnitData, MachineData> {
  const model = createClusterModel(readState(state), allRules(checkOptions(options)))
  // The planner returns only units and machines that it was given.
  return plannerOn(model, planTasks(model)) as Planner<UnitData, MachineData>
}

/** Whether an argument that may be a state or a planner is a planner. */
export const isPlanner = <UnitData, MachineData>(
  cluster: ClusterInput<UnitData, MachineData> | Planner<UnitData, MachineData>,
): cluster is Planner<UnitData, MachineData> => typeof cluster === 'object' && cluster !== null && 'apply' in cluster

/** The planner itself, or a new one for a state. */
export const plannerOf = (cluster: ClusterInput | Planner): Planner =>
  isPlanner(cluster) ? cluster : createPlanner(cluster)

/**
 * Like `createPlanner`, but yields so that the caller can keep its event loop responsive. With 10,000 units, placed
 * or pending, no step takes more than some tens of milliseconds. Below 1,000 units it does not yield.
 * @throws SchedulerError as `createPlanner` does
 */
export function* createPlannerYielding<UnitData = unknown, MachineData = unknown>(
  state: ClusterState<UnitData, MachineData>,
  options?: Policy | PlannerOptions<UnitData, MachineData>,
): Generator<undefined, Planner, undefined> {
  const rules = allRules(checkOptions(options))
  const prepared = yield* buildUnitEntriesYielding(state, rules.options)
  const isLarge = prepared.entries.length >= largeClusterUnits
  if (isLarge) yield
  const model = createClusterModel(state, rules, prepared)
  if (isLarge) yield
  return plannerOn(model, isLarge ? yield* planTasksYielding(model) : planTasks(model))
}

function plannerOn(model: ClusterModel, firstTasks: readonly EngineTask[]): Planner {
  const { machines, units, stored, policy, options, rankOnly } = model
  const checked = <Answer>(answer: Answer): Answer => {
    options.throwIfRuleFailed()
    return answer
  }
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
  const prepare = (given: Iterable<ChangeInput>): readonly ClusterChange[] => {
    const changes = readChanges(given)
    pruneOnce()
    return changes
  }
  const begin = (changes: readonly ClusterChange[]) => {
    const run = beginDryRun(model, changes, planOnly)
    try {
      return checked(run)
    } catch (error) {
      run.rollBack()
      throw error
    }
  }
  const planAfter = (given: Iterable<ChangeInput>): ReplanResult => {
    const changes = prepare(given)
    isReviewQueuePruned = false
    // Only a rule of the caller can fail, so only then must the changes be reversible.
    if (options.filters.length + options.scores.length > 0) {
      const { tasks, newlyUnplaced, noLongerUnplaced } = begin(changes).outcome
      return { tasks, newlyUnplaced, noLongerUnplaced }
    }
    for (const change of changes) model.apply(change)
    return planOnly()
  }
  const inspect: Planner['inspect'] = (changes, read) => {
    const { outcome, rollBack } = begin(prepare(changes))
    try {
      return read(outcome)
    } finally {
      rollBack()
    }
  }
  return {
    firstPlan: checked(resultOf(firstTasks)),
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
    allocatedOn: (machine) => machines.byId(machine)?.units.allocated,
    ableToRun: (name) => checked(verdictsPerMachine(model, name)),
    failedRules: (name, machine) => checked(failedRules(model, name, machine)),
    policy,
    options: options.given,
    rankOnly,
    exceededLimits(name) {
      const entry = units.byName(name)
      return entry?.liveMachine === undefined ? [] : model.domains.reachedLimits(entry, entry.liveMachine.machine)
    },
    machines: () => machines.inOrder.map(({ machine }) => machine),
    isUnplaced(name) {
      const entry = units.byName(name)
      return entry !== undefined && stored.unplaced.has(entry)
    },
    unplaced: () => [...stored.queue()],
    state: () => ({
      machines: machines.inOrder.map(({ machine }) => machine),
      units: [...units].sort((one, other) => one.sequence - other.sequence).map(unitWithPlannedMachine),
      ...(rankOnly.length > 0 && { rankOnly }),
      orphanTargets: Array.from(stored.orphans, ([unit, machine]) => ({ unit, machine })).sort((one, other) =>
        compareUtf8(one.unit, other.unit),
      ),
      unconfirmedMachines: [...stored.unconfirmed].sort(compareUtf8),
    }),
  }
}
