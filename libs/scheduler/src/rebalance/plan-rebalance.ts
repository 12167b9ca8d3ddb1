/** Plans a rebalance: the most even layout that a limited number of moves can reach without breaking a rule. */

import { isPromiseLike } from '@cluster/prelude'
import { SchedulerError } from '../errors.ts'
import { type ClusterModel, createClusterModel, type Rules } from '../indexes/cluster-model.ts'
import { buildUnitEntriesYielding } from '../indexes/prepare-units.ts'
import { readState } from '../input.ts'
import type { Amounts, ClusterInput, ClusterState, Unit } from '../model.ts'
import { checkOptions, plannerOptionKeys, refuseUnknownKeys } from '../options.ts'
import { allRules } from '../rules/all-rules.ts'
import { planTasksYielding } from '../rules/decide.ts'
import { withoutDrainedMachines } from '../rules/drain.ts'
import { sumNeeds } from '../rules/resources.ts'
import type { PlannerOptions } from '../rules/rule.ts'
import { runSync } from '../run-sync.ts'
import { createLayout } from './layout.ts'
import { findMoveGroups } from './move-groups.ts'
import { findGroupLimits } from './move-limits.ts'
import { createMoveOrder } from './move-order.ts'
import { canImprove, findBestMoves } from './search.ts'

/** How to rebalance. No move leads to a machine with lower `scores`. Unknown keys are refused. */
export type RebalanceOptions<UnitData = unknown, MachineData = unknown> = PlannerOptions<UnitData, MachineData> & {
  /** At most so many units move; each companion counts. `Infinity` is allowed. */
  readonly maxMoves: number
  /** Whether a unit may move. Its companions stay with one that may not. Units with data on their machine never move. */
  readonly isMovable?: ((unit: Unit<UnitData>) => boolean) | undefined
  /** No unit moves twice. Without it, a unit may do so to make room for a swap. */
  readonly movesOnce?: boolean | undefined
}

/** One unit changes its machine. */
export type RebalanceMove = {
  readonly unit: string
  readonly from: string
  readonly to: string
  /** The unit of an earlier move to which `MachineOf=` ties this one. The two moves are made at once. */
  readonly movesWith?: string
}

/**
 * The number of units on a machine, global ones included, and the sums of their needs; a resource that none needs is absent.
 */
export type MachineLoad = { readonly units: number; readonly allocated: Amounts }

/** The result of `planRebalance`. */
export type RebalancePlan = {
  /** In an order in which no move breaks a rule. */
  readonly moves: readonly RebalanceMove[]
  /** All machines that are not drained, in ID order. */
  readonly loads: readonly { readonly machine: string; readonly before: MachineLoad; readonly after: MachineLoad }[]
  /** Whether further moves would improve the layout. If not, a second run finds nothing. */
  readonly isLimited: boolean
}

/**
 * The best layout within `maxMoves` moves. Best means, in this order: the fewest instances above `MaxPer=`, the most even
 * `Spread=`, the least overcommitment, the most even shares of memory, CPU and other amounts, the most even numbers of
 * units. Units that `planCluster` would place or move count where it would put them, and stay there. No move takes room
 * that an earlier one has freed for a waiting unit of a higher priority.
 *
 * @throws SchedulerError scheduler/invalid-option, and the errors of `createPlanner`
 */
export const planRebalance = <UnitData = unknown, MachineData = unknown>(
  state: ClusterInput<UnitData, MachineData>,
  options: RebalanceOptions<UnitData, MachineData>,
): RebalancePlan => runSync(planRebalanceYielding(readState(state), options))

/** Like `planRebalance`, but yields so that the caller can keep its event loop responsive. */
export function* planRebalanceYielding<UnitData = unknown, MachineData = unknown>(
  state: ClusterState<UnitData, MachineData>,
  options: RebalanceOptions<UnitData, MachineData>,
): Generator<undefined, RebalancePlan, undefined> {
  refuseUnknownKeys(options, ['maxMoves', 'isMovable', 'movesOnce', ...plannerOptionKeys], 'the options')
  const { maxMoves, isMovable = () => true, movesOnce = false, ...planning } = options
  const refuse = (message: string) =>
    new SchedulerError('scheduler/invalid-option', message, {
      hint: 'write { maxMoves: 5, isMovable: (unit) => true }',
    })
  if (!(maxMoves >= 0) || Math.floor(maxMoves) !== maxMoves)
    throw refuse(`maxMoves is ${maxMoves}, not a whole number of 0 or more`)
  if (typeof isMovable !== 'function') throw refuse('isMovable is not a function')
  const rules = allRules(checkOptions(planning))
  const mayMove = (unit: Unit): boolean => {
    // The model hands back only units that it was given.
    const answer: unknown = isMovable(unit as Unit<UnitData>)
    if (isPromiseLike(answer)) throw refuse(`isMovable returned a promise for ${unit.name}`)
    return Boolean(answer)
  }
  const first = yield* prepareSearch(state, rules, mayMove)
  const idOf = (machine: number): string => first.model.machines.inOrder[machine]?.machine.id ?? ''
  const moves: RebalanceMove[] = []
  const destinations = new Map<string, string>()
  let search = first
  // A search moves each unit once. The next one may move it again, as a swap by way of a third machine needs.
  do {
    const found = yield* findBestMoves({ ...search, maxMoves: maxMoves - moves.length })
    if (found.length === 0) break
    for (const { group, to } of found) {
      const [primary = '', ...companions] = group.entries.map(({ unit }) => unit.name)
      const way = { from: idOf(group.origin), to: idOf(to) }
      moves.push({ unit: primary, ...way }, ...companions.map((unit) => ({ unit, ...way, movesWith: primary })))
      for (const unit of [primary, ...companions]) destinations.set(unit, way.to)
    }
    const units = state.units.map((unit) =>
      destinations.has(unit.name) ? { ...unit, machine: destinations.get(unit.name) } : unit,
    )
    search = yield* prepareSearch({ ...state, units }, rules, mayMove)
    // Pending units may land elsewhere in each search, so the cost would not be sure to fall.
  } while (!movesOnce && moves.length < maxMoves && first.isSettled && search.isSettled)
  const loads = loadsOf(first.model, destinations)
  yield
  // The limit may also be too low for a swap, or for a unit with its companions.
  const probeMoves = first.groups.reduce((max, { entries }) => Math.max(max, entries.length), Math.max(2, maxMoves))
  if (moves.length === 0 && probeMoves === maxMoves) return { moves, loads, isLimited: false }
  // A search leaves its result in the layout, but `search` has either found nothing or not run yet.
  return {
    moves,
    loads,
    isLimited: yield* canImprove({
      ...search,
      order: createMoveOrder(search.model, search.limits),
      maxMoves: probeMoves,
    }),
  }
}

function* prepareSearch(state: ClusterState, rules: Rules, isMovable: (unit: Unit) => boolean) {
  const prepared = yield* buildUnitEntriesYielding(state, rules.options)
  yield
  const model = createClusterModel(withoutDrainedMachines(state), rules, prepared)
  yield
  const isSettled = (yield* planTasksYielding(model)).length === 0
  rules.options.throwIfRuleFailed()
  const groups = yield* findMoveGroups(model, isMovable)
  const limits = findGroupLimits(model)
  const layout = yield* createLayout(model, groups, limits)
  return { model, isSettled, groups, limits, layout, order: createMoveOrder(model, limits) }
}

function loadsOf({ machines }: ClusterModel, destinations: ReadonlyMap<string, string>): RebalancePlan['loads'] {
  const after = new Map(machines.inOrder.map(({ machine }): [string, Unit[]] => [machine.id, []]))
  for (const { machine, units } of machines.inOrder) {
    for (const { unit } of units.members) after.get(destinations.get(unit.name) ?? machine.id)?.push(unit)
  }
  return machines.inOrder.map(({ machine: { id }, units }) => ({
    machine: id,
    before: loadOf(units.members.map(({ unit }) => unit)),
    after: loadOf(after.get(id) ?? []),
  }))
}

const loadOf = (units: readonly Unit[]): MachineLoad => ({ units: units.length, allocated: sumNeeds(units) })
