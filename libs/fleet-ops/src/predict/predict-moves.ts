/**
 * Decides which units a change moves: the scheduler's plan, less what the quorum, the brake and the budgets hold up. For
 * a loss it takes time in proportion to the moves, so that a search can try thousands. See docs/decisions/038.
 */
import { type ClusterChange, type DryRun, type Planner, type Unit, withConstraints } from '@cluster/scheduler'
import { leavesByStep, machineLossChanges, matchesMetadata } from '@cluster/scheduler/internal'
import { toPlacementFacts } from '../cluster/cluster-snapshot.ts'
import { type ClusterMirror, deriveOnce } from '../mirror/cluster-mirror.ts'
import { budgetedCompanions, createBudgetCheck } from './budgets.ts'
import {
  brakeEffect,
  engineEffect,
  findStrandedMachines,
  findUnusedSpares,
  isPlannedLoss,
  isQuorumLost,
  storeEffect,
} from './losses.ts'
import type { HeldMove, PredictedMove, Prediction, UnplacedUnit, WhatIfScenario } from './prediction.ts'
import { unitsAfterChanges } from './scenario-changes.ts'

/** The core of a `Prediction`. `attempt` is the scheduler's result for `changes`. */
export type PredictedMoves = Pick<Prediction, 'isSafe' | 'moves' | 'held' | 'removed' | 'effects'> & {
  readonly unplaced: readonly Pick<UnplacedUnit, 'unit' | 'stays'>[]
  readonly changes: readonly ClusterChange[]
  readonly attempt: DryRun
}

/** Predicts the moves of a scenario, without explanations. */
export function predictMoves(cluster: ClusterMirror, scenario: WhatIfScenario): PredictedMoves {
  const { lost = [], drained = [], changes: given = [] } = scenario
  const placeOf = (unit: string): string => cluster.units.get(unit)?.machineId ?? ''
  const store = storeEffect(cluster, lost)
  const engine = isQuorumLost(store) ? undefined : engineEffect(cluster, lost)
  const outage = isQuorumLost(store) ? 'no-quorum' : engine?.kind === 'no-engine' ? 'no-engine' : undefined
  const removed = outage ? [] : deriveOnce(cluster, findUnusedSpares).filter((unit) => lost.includes(placeOf(unit)))
  const ongoing = findOngoingDrains(cluster, scenario)
  const pending = deriveOnce(cluster, findPendingMoves).filter(
    ({ unit }) => !given.some((change) => change.kind === 'remove-unit' && change.unit === unit),
  )
  const run = attemptStepsLast(cluster.planner(), [
    ...pending.map(({ stored }) => putUnit(stored)),
    ...given,
    ...drainChanges(cluster, given, [...ongoing, ...drained]),
    ...machineLossChanges(lost),
    ...removed.map((unit) => ({ kind: 'remove-unit', unit }) as const),
  ])
  const returned = new Set(given.flatMap((change) => (change.kind === 'put-machine' ? change.machine.id : [])))
  const stranded = deriveOnce(cluster, findStrandedMachines).filter((id) => !returned.has(id))
  const unplanned = [...lost.filter((id) => !isPlannedLoss(cluster, id)), ...stranded]
  const brake = outage ? undefined : brakeEffect(cluster, unplanned, returned, run.attempt.tasks)
  const destinations = new Map([...pending, ...run.attempt.moves].map(({ unit, to }) => [unit, to]))
  for (const unit of run.attempt.newlyUnplaced) destinations.delete(unit)
  // A unit that a drain has left for want of room stays where it is, unless the changes evict it.
  const evicted = ongoing.length > 0 && given.length > 0 ? cluster.planner().attempt(given).newlyUnplaced : []
  const unplaced = run.attempt.newlyUnplaced
    .filter((unit) => !ongoing.includes(placeOf(unit)) || evicted.includes(unit))
    .map((unit) => ({ unit, stays: drained.includes(placeOf(unit)) }))
  for (const unit of findUnitsThatLoseLabels(cluster, given))
    if (!destinations.has(unit) && !run.attempt.newlyUnplaced.includes(unit)) unplaced.push({ unit, stays: true })

  const inConflict = findBudgetedUnitsInConflict(cluster, run.attempt)
  const movesInStep = (unit: string): boolean =>
    budgetedCompanions(cluster, unit).some(({ name }) => !inConflict.has(name))
  const moves: PredictedMove[] = []
  const held: HeldMove[] = []
  const stepped: PredictedMove[] = []
  for (const [unit, to] of destinations) {
    const from = placeOf(unit)
    if (from === to) continue
    const move = { unit, from: from || undefined, to }
    const ofLoss: PredictedMove = lost.length > 1 ? { ...move, dependsOn: 'order-of-losses' } : move
    const isPlanned = cluster.machines.has(from) && !lost.includes(from)
    if (outage) held.push({ ...move, by: { kind: outage } })
    else if (brake !== undefined && unplanned.includes(from)) held.push({ ...ofLoss, by: { kind: 'brake' } })
    else if (!isPlanned || !movesInStep(unit)) moves.push(ofLoss)
    else stepped.push(run.stepOf(unit)?.to === undefined ? { ...move, dependsOn: 'steps' } : move)
  }
  const budgetOf =
    stepped.length === 0 || scenario.isForced
      ? undefined
      : checkBudgets(cluster, { changes: run.changes, moves: [...moves, ...stepped], held, unplaced })
  for (const move of stepped) {
    const by = budgetOf?.(move.unit)
    if (by === undefined) moves.push(move)
    else held.push({ ...move, by })
  }
  const dependent = findMovesBehindHeldSteps(cluster, { changes: run.changes, moves, held })
  held.push(...dependent.values())
  const made = moves.filter(({ unit }) => !dependent.has(unit))

  // A step that waits already is not the scenario's doing.
  const waitsAlready = ({ unit, from = '', by }: HeldMove): boolean =>
    by.kind === 'budget' &&
    !drained.includes(from) &&
    (ongoing.includes(from) || pending.some((move) => move.unit === unit))
  const isSafe = !outage && store?.kind !== 'store-unknown' && unplaced.length === 0 && held.every(waitsAlready)
  const effects = [store, brake, engine].filter((effect) => effect !== undefined)
  return { isSafe, moves: made, held, unplaced, removed, effects, changes: run.changes, attempt: run.attempt }
}

/** Those of these units that have yet to leave their machine, or to get one: by the engine's next plan, or by a step. */
export function findUnitsStillToMove(cluster: ClusterMirror, units: readonly string[], scenario: WhatIfScenario = {}) {
  if (units.length === 0) return []
  const moving = new Set(predictMoves(cluster, scenario).attempt.moves.map(({ unit }) => unit))
  const planner = cluster.planner()
  return units.filter((unit) => moving.has(unit) || planner.placeOf(unit) !== cluster.units.get(unit)?.machineId)
}

const putUnit = (unit: Unit): ClusterChange => ({ kind: 'put-unit', unit })

/** The units with a budget that leave without a step, because a conflict evicts them or one of their companions. */
function findBudgetedUnitsInConflict(cluster: ClusterMirror, { tasks }: DryRun): ReadonlySet<string> {
  const evictions = tasks.filter(
    ({ reason }) => reason.kind === 'unable' && (reason.verdict.kind === 'conflict' || reason.verdict.kind === 'port'),
  )
  return new Set(evictions.flatMap(({ unit }) => budgetedCompanions(cluster, unit).map(({ name }) => name)))
}

/** Whether the planner has the unit on another machine than the one that it comes from. */
const hasLeft = (planner: Planner, { unit, from }: PredictedMove): boolean => (planner.placeOf(unit) ?? from) !== from

/** The moves, by unit, that need the room which a held step would free. They wait for the same budget. */
function findMovesBehindHeldSteps(
  cluster: ClusterMirror,
  { changes, moves, held }: Pick<PredictedMoves, 'changes' | 'moves' | 'held'>,
): ReadonlyMap<string, HeldMove> {
  const steps = held.filter(({ by }) => by.kind === 'budget')
  const holdOn = new Map(steps.map(({ from, by }) => [from, by]))
  if (!moves.some(({ to }) => holdOn.has(to))) return new Map()
  const names = new Set(steps.map(({ unit }) => unit))
  const pins = cluster.state.units
    .filter(({ name }) => names.has(name))
    .map((unit) => putUnit({ ...unit, requirements: { ...unit.requirements, machineId: unit.machine } }))
  const planner = cluster.planner()
  return planner.inspect([...changes, ...pins], () => {
    const dependent = new Map<string, HeldMove>()
    for (const move of moves) {
      const by = holdOn.get(move.to)
      if (by !== undefined && !hasLeft(planner, move)) dependent.set(move.unit, { ...move, by })
    }
    return dependent
  })
}

/** The check of budgets for the time when all that needs no step has happened. */
function checkBudgets(
  cluster: ClusterMirror,
  { changes, moves, held, unplaced }: Pick<PredictedMoves, 'changes' | 'moves' | 'held' | 'unplaced'>,
) {
  const planner = cluster.planner()
  const isDown = new Map(moves.map(({ unit }) => [unit, false]))
  for (const { unit } of [...held, ...unplaced.filter(({ stays }) => !stays)]) isDown.set(unit, true)
  return createBudgetCheck(cluster, {
    isDown: (unit) => isDown.get(unit),
    hasRoomFor: (spare) =>
      planner.inspect(
        [...changes, putUnit(spare)],
        () => planner.placeOf(spare.name) !== undefined && moves.every((move) => hasLeft(planner, move)),
      ),
  })
}

/**
 * The moves off live machines that the planner takes as done, while the leader has yet to make them, as after a changed
 * label. A prediction begins with these units where they really are.
 */
function findPendingMoves(cluster: ClusterMirror) {
  const planner = cluster.planner()
  return cluster.state.units.flatMap((stored) => {
    const to = planner.placeOf(stored.name)
    const isPending = to !== undefined && to !== stored.machine && cluster.machines.has(stored.machine ?? '')
    return isPending ? { unit: stored.name, to, stored } : []
  })
}

/** The units whose machines lose a label that they require. One with a budget stays, unless another machine fits. */
function findUnitsThatLoseLabels(cluster: ClusterMirror, changes: readonly ClusterChange[]): readonly string[] {
  const changed = new Map(
    changes.flatMap((change) => (change.kind === 'put-machine' ? [[change.machine.id, change.machine]] : [])),
  )
  if (changed.size === 0) return []
  return unitsAfterChanges(cluster, changes).flatMap((unit) => {
    const before = cluster.machines.get(unit.machine ?? '')
    const after = changed.get(unit.machine ?? '')
    return before && after && matchesMetadata(unit, before) && !matchesMetadata(unit, after) ? unit.name : []
  })
}

const drainingMachines = ({ state }: ClusterMirror): readonly string[] =>
  state.machines.flatMap(({ id, isDrained }) => (isDrained ? id : []))

/** The machines that are being drained already, and go on. The scenario may make room for their remaining units. */
function findOngoingDrains(cluster: ClusterMirror, { changes = [], lost = [], drained = [] }: WhatIfScenario) {
  const uncordoned = changes.flatMap((change) =>
    change.kind === 'put-machine' && !change.machine.isDrained ? change.machine.id : [],
  )
  const named = new Set([...lost, ...drained, ...uncordoned])
  return deriveOnce(cluster, drainingMachines).filter((id) => !named.has(id))
}

/** The changes for a drain, with a move step for each oneshot and each unit with a budget. It moves only with all its companions. */
function drainChanges(cluster: ClusterMirror, before: readonly ClusterChange[], machineIds: readonly string[]) {
  if (machineIds.length === 0) return []
  const draining = new Set(machineIds)
  const units = unitsAfterChanges(cluster, before).filter(({ machine = '' }) => draining.has(machine))
  const moves = units.flatMap((unit) => (leavesByStep(unit) ? { unit: unit.name, from: unit.machine } : []))
  const stepping = withConstraints(units, { ...toPlacementFacts(cluster), draining, moves })
  return [...stepping.filter(({ constraints }) => constraints?.isHeld).map(putUnit), ...machineLossChanges(machineIds)]
}

/**
 * A dry run in the order of a drain: the engine places the units without a budget at once, and the steps follow. A single
 * plan would carry out the steps first. The resulting `changes` have the units where they are before the first step.
 */
function attemptStepsLast(planner: Planner, given: readonly ClusterChange[]) {
  const changed = new Map(
    given.flatMap((change) => (change.kind === 'put-unit' ? [[change.unit.name, change.unit]] : [])),
  )
  const stepOf = (unit: string) => changed.get(unit)?.constraints?.move
  const waiting = [...changed.values()]
    .filter(({ constraints }) => constraints?.isHeld)
    .map((unit) => putUnit({ ...unit, constraints: { ...unit.constraints, move: undefined } }))
  const first = planner.attempt([...given, ...waiting])
  if (waiting.length === 0) return { attempt: first, changes: given, stepOf }
  const places = new Map(
    first.tasks.map(({ kind, unit, machine }) => [unit, kind === 'schedule' ? machine : undefined]),
  )
  const settled = [...places].flatMap(([name, machine]) => {
    const unit = changed.get(name) ?? planner.unitByName(name)
    return unit === undefined ? [] : putUnit({ ...unit, machine })
  })
  const changes = [...given, ...settled]
  const second = planner.attempt(changes)
  return { attempt: { ...second, tasks: [...first.tasks, ...second.tasks] }, changes, stepOf }
}
