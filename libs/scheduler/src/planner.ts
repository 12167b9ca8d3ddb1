/**
 * Planning that goes on: a cluster is held as the last plan leaves it, and one change is planned without looking at
 * what the change does not concern. Always equal to planning the changed state from scratch, policy by policy.
 */

import type { ClusterChange } from './change.ts'
import { type Attempt, dryRun, type Replan, unitWithMachine } from './dry-run.ts'
import { type ClusterModel, createClusterModel } from './indexes/cluster-model.ts'
import { byName } from './indexes/entries.ts'
import { prepareUnitsYielding, unitsPerBatch } from './indexes/prepare-units.ts'
import type { ClusterState, Machine, Unit } from './model.ts'
import { compareText } from './order.ts'
import { defaultPolicy, type Policy } from './policy.ts'
import { decide, pruneReviewQueue } from './rules/decide.ts'
import { type MachineVerdict, verdictsOn } from './rules/placement-rules.ts'

/** A planner that holds a cluster and is told of changes. */
export type Planner = {
  /** The plan of the state that it was made from. */
  readonly firstPlan: Replan
  /**
   * Plans a change of the state in which everything planned so far is done, and takes it as done.
   *
   * Takes O(log n) for each unit that is moved, or is on a machine that changed, or waits for what changed; a glob that
   * no other unit carries takes a look at each name it matches, a global unit one at each machine.
   */
  readonly apply: (change: ClusterChange) => Replan
  /** The same for changes that happened together: planned once, when all of them are there. */
  readonly applyAll: (changes: Iterable<ClusterChange>) => Replan
  /** What `apply` would answer to these changes at once, and where it would lead; the planner stays as it is. */
  readonly attempt: (changes: readonly ClusterChange[]) => Attempt
  /** Another round without any change, for policies that plan one round at a time. */
  readonly round: () => Replan
  /** A unit, with its place once everything is done. */
  readonly unitByName: (name: string) => Unit | undefined
  /** The machine of a unit once everything is done. */
  readonly placeOf: (name: string) => string | undefined
  /** The number of units on a live machine, globals included; `undefined` for any other. */
  readonly loadOf: (machine: string) => number | undefined
  /** The verdict of every machine on a unit, in ID order; none without the unit. */
  readonly ableToRun: (name: string) => readonly MachineVerdict[]
  readonly policy: Policy
  /** The live machines, in ID order. */
  readonly machines: () => readonly Machine[]
  /** Whether a unit should run and has no live machine. */
  readonly isUnplaced: (name: string) => boolean
  /** Units that should run and have no live machine, in name order. */
  readonly unplaced: () => readonly string[]
  /** The whole state as plain data, everything in order of names and IDs; it copies, and takes O(n). */
  readonly state: () => ClusterState
}

/**
 * A planner that holds this state. It takes the memory of the state about twice, and does not change it.
 *
 * @throws SchedulerError scheduler/duplicate-machine, scheduler/duplicate-unit
 */
export function createPlanner(state: ClusterState, policy: Policy = defaultPolicy): Planner {
  return plannerOn(createClusterModel(state, policy), policy)
}

/**
 * The same with pauses, for a process that must not stand still meanwhile: of 10,000 units none takes longer than some
 * ten milliseconds, as long as most of them have their place. Below 1,000 units there is none.
 *
 * @throws SchedulerError scheduler/duplicate-machine, scheduler/duplicate-unit
 */
export function* createPlannerYielding(
  state: ClusterState,
  policy: Policy = defaultPolicy,
): Generator<undefined, Planner, undefined> {
  const prepared = yield* prepareUnitsYielding(state.units, policy)
  const isLarge = prepared.entries.length >= unitsPerBatch
  if (isLarge) yield
  const model = createClusterModel(state, policy, prepared)
  if (isLarge) yield
  return plannerOn(model, policy)
}

function plannerOn(model: ClusterModel, policy: Policy): Planner {
  const { machines, units, stored } = model
  let isReviewQueuePruned = true
  /** To be done ahead of the next change: a planner that is only asked never needs it. */
  const pruneOnce = (): void => {
    if (!isReviewQueuePruned) pruneReviewQueue(model)
    isReviewQueuePruned = true
  }
  const planOnly = (): Replan => {
    const tasks = decide(model)
    const { newly, noLonger } = stored.updateUnplaced()
    return { tasks, newlyUnplaced: newly, noLongerUnplaced: noLonger }
  }
  const planAfter = (changes: Iterable<ClusterChange>): Replan => {
    pruneOnce()
    for (const change of changes) model.apply(change)
    const replan = planOnly()
    isReviewQueuePruned = false
    return replan
  }
  return {
    firstPlan: planAfter([]),
    apply: (change) => planAfter([change]),
    applyAll: planAfter,
    attempt(changes) {
      pruneOnce()
      return dryRun(model, changes, planOnly)
    },
    round: () => planAfter([]),
    unitByName(name) {
      const entry = units.byName(name)
      return entry && unitWithMachine(entry)
    },
    placeOf: (name) => units.byName(name)?.storedMachine,
    loadOf: (machine) => machines.byId(machine)?.load,
    ableToRun: (name) => verdictsOn(model, name),
    policy,
    machines: () => machines.inOrder.map(({ machine }) => machine),
    isUnplaced(name) {
      const entry = units.byName(name)
      return entry !== undefined && stored.unplaced.has(entry)
    },
    unplaced: () => [...stored.unplaced].sort(byName).map(({ unit: { name } }) => name),
    state: () => ({
      machines: machines.inOrder.map(({ machine }) => machine),
      units: Array.from(units, unitWithMachine),
      orphanTargets: Array.from(stored.orphans, ([unit, machine]) => ({ unit, machine })).sort((one, other) =>
        compareText(one.unit, other.unit),
      ),
      unconfirmedMachines: [...stored.unconfirmed].sort(compareText),
    }),
  }
}
