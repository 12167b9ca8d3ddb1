/**
 * Answers the questions of the rollout controller and the API about placement, with dry runs of the rules that the engine
 * follows. The first question about a view plans the whole cluster; further ones take O(n) cheap steps. Pure.
 */

import { getOrCreate } from '@cluster/prelude'
import type { ClusterChange, Planner, Policy, Unit } from '@cluster/scheduler'
import { createPlannerYielding, deriveConstraints, machineLossChanges, runSync } from '@cluster/scheduler/internal'
import { isFailureBeforeProgram } from '@cluster/unit-file/internal'
import { type ClusterView, missingMachines } from '../../registry/cluster-view.ts'
import { failureOf, withCompanions } from '../../registry/data-copies.ts'
import {
  isRefusedBy,
  type NamedMove,
  placementFactsOf,
  requestedDestinations,
} from '../../registry/view-constraints.ts'
import type { YieldingComputation } from '../../yielding.ts'
import { schedulableClusterState } from './incremental-plan.ts'
import { refusalsMax } from './refusals.ts'

/** Where a move may lead. */
export type MoveOptions = { readonly to?: string | undefined; readonly avoid?: readonly string[] | undefined }

const planners = new WeakMap<ClusterView, Planner>()
const heldByPlanner = new WeakMap<Planner, readonly NamedMove[]>()
const changesAhead = new WeakMap<Planner, readonly ClusterChange[]>()

/** The other units that are tied to this one by `MachineOf=`, in either direction and transitively. They move with it. */
export const companionsOf = (view: ClusterView, unit: string): readonly string[] =>
  withCompanions(view, unit).filter((name) => name !== unit)

/** Whether the engine is about to try another machine, because this one lacks something for the unit's first start. */
export function isPassedOver(view: ClusterView, policy: Policy, unit: string, machine: string): boolean {
  if (!isFailureBeforeProgram(failureOf(view.states.get(unit)?.get(machine)))) return false
  return withCompanions(view, unit).some((each) => {
    const avoid = view.records.refusals.get(each)?.machines ?? []
    const mayLeave = isRefusedBy(view, each, machine) && (avoid.includes(machine) || avoid.length < refusalsMax)
    return mayLeave && findMoveDestination(view, policy, each, { avoid }) !== undefined
  })
}

/**
 * Whether the engine would carry out a move step: another machine fits the unit and all its companions. A unit with a
 * home moves only to the machine that `move --leave-data` has named. In a drain, higher priorities have precedence.
 */
export function canMove(view: ClusterView, policy: Policy, unit: string, options: MoveOptions = {}): boolean {
  const { stepRequest, steps } = view.records
  const hasHome = plannerOf(view, policy).unitByName(unit)?.constraints?.home !== undefined
  const mayLeaveHome = (): boolean =>
    stepRequest.get(unit)?.leavesData === true ||
    [...steps.values()].some((group) => group.steps.some((step) => step.unit === unit && step.to === options.to))
  const destination = !hasHome || mayLeaveHome() ? findMoveDestination(view, policy, unit, options) : undefined
  return (
    destination !== undefined &&
    (options.to !== undefined || !overtakes(view, plannerOf(view, policy), unit, destination))
  )
}

/** Whether a held unit, by going to this machine, would leave no room for a held unit of a higher priority. */
function overtakes(view: ClusterView, planner: Planner, name: string, destination: string): boolean {
  const { constraints, priority = 0 } = planner.unitByName(name) ?? {}
  if (!constraints?.isHeld) return false
  const own = withCompanions(view, name)
  const higher = heldMoves(planner).filter(
    ({ unit }) => (planner.unitByName(unit)?.priority ?? 0) > priority && !own.includes(unit),
  )
  if (higher.length === 0) return false
  const ahead = changesForMoves(view, planner, higher)
  const arrived = own
    .flatMap((each) => planner.unitByName(each) ?? [])
    .map(
      (unit): ClusterChange => ({ kind: 'put-unit', unit: { ...unit, machine: destination, constraints: undefined } }),
    )
  const countMoves = (changes: readonly ClusterChange[]): number =>
    planner.attempt(changes).moves.filter((move) => higher.some(({ unit }) => unit === move.unit)).length
  return countMoves([...ahead, ...arrived]) < countMoves(ahead)
}

/** A move for each unit that is held on a draining machine, and has none yet. */
const heldMoves = (planner: Planner): readonly NamedMove[] =>
  getOrCreate(heldByPlanner, planner, () =>
    planner
      .state()
      .units.flatMap(({ name, machine: from, constraints }) =>
        constraints?.isHeld && constraints.move?.from !== from ? { unit: name, from } : [],
      ),
  )

/** The machine to which a move step would take a unit; `undefined` if none fits, or the unit is on no live machine. */
export function findMoveDestination(view: ClusterView, policy: Policy, unit: string, { to, avoid }: MoveOptions) {
  const from = view.units.get(unit)?.machine
  if (from === undefined || !view.machines.has(from)) return undefined
  const planner = plannerOf(view, policy)
  const { moves } = planner.attempt(changesForMoves(view, planner, [{ unit, from, to, avoid }]))
  const destination = moves.find((move) => move.unit === unit)?.to ?? planner.placeOf(unit)
  return destination === from || (to !== undefined && destination !== to) ? undefined : destination
}

/**
 * Whether a spare finds a machine that no other unit needs: one that is held on a draining machine, is on a lost
 * machine, or waits for a requested move.
 * @param unit from `unitFromStoredText`, so that its ports and its other settings count
 * @param companions the units that would be created with it
 */
export function canPlace(view: ClusterView, policy: Policy, unit: Unit, companions: readonly Unit[] = []): boolean {
  const planner = plannerOf(view, policy)
  const added = [unit, ...companions]
  const move = { avoid: requestedDestinations(view) }
  const spare = (machine: string | undefined): readonly ClusterChange[] =>
    added.map((each) => ({
      kind: 'put-unit',
      unit: { ...each, targetState: 'launched', machine, constraints: { isSpare: true, move } },
    }))
  const machine = planner.attempt(spare(undefined)).moves.find((move) => move.unit === unit.name)?.to
  const place = machine ?? planner.placeOf(unit.name)
  if (place === undefined) return false
  const ahead = getOrCreate(changesAhead, planner, () => findChangesAhead(view, planner))
  if (ahead.length === 0) return true
  const countMoves = (changes: readonly ClusterChange[]): number =>
    planner.attempt(changes).moves.filter((move) => added.every(({ name }) => name !== move.unit)).length
  return countMoves([...ahead, ...spare(place)]) >= countMoves(ahead)
}

/** The moves and machine losses that have precedence over a spare. */
function findChangesAhead(view: ClusterView, planner: Planner): readonly ClusterChange[] {
  const { unconfirmedMachines = [] } = planner.state()
  const requested = [...view.records.stepRequest].flatMap(([name, { kind, machine: from, to }]) =>
    kind === 'move' ? { unit: name, from, to } : [],
  )
  return [
    ...changesForMoves(view, planner, [...heldMoves(planner), ...requested]),
    ...machineLossChanges(unconfirmedMachines),
  ]
}

const plannerOf = (view: ClusterView, policy: Policy): Planner => runSync(planViewYielding(view, policy))

/**
 * The cluster after the engine's next plan. Units stay on unregistered machines, because the brake may hold them. Later
 * questions about the view reuse the result.
 */
export function* planViewYielding(view: ClusterView, policy: Policy): YieldingComputation<Planner> {
  const known = planners.get(view)
  if (known?.policy === policy) return known
  const planner = yield* createPlannerYielding(schedulableClusterState(view, missingMachines(view)), policy)
  planners.set(view, planner)
  return planner
}

function changesForMoves(view: ClusterView, planner: Planner, moves: readonly NamedMove[]): readonly ClusterChange[] {
  if (moves.length === 0) return []
  const derived = deriveConstraints(view.units, placementFactsOf(view, moves))
  return [...new Set(moves.flatMap(({ unit }) => [unit, ...companionsOf(view, unit)]))].flatMap((name) => {
    const unit = planner.unitByName(name)
    if (unit === undefined) return []
    const constraints = derived.get(name)
    // The planner has made the moves that still wait for their steps. A named destination overrides its choice.
    const machine = constraints?.move?.to === undefined ? unit.machine : view.units.get(name)?.machine
    return { kind: 'put-unit' as const, unit: { ...unit, machine, constraints } }
  })
}
