/** Computes one plan from the cluster model, and applies it to the model. Rules: docs/rules/fleet.md §5.4. */

import { compareUtf8 } from '@cluster/prelude'
import type { ClusterModel } from '../indexes/cluster-model.ts'
import type { UnitEntry } from '../indexes/entries.ts'
import { runSync } from '../run-sync.ts'
import { planUntilConverged } from './converge.ts'
import { createDraftPlan, type PlanStep } from './draft.ts'
import { keepsLostPlace } from './max-per.ts'
import { missingLabel, verdictOnCurrentMachine } from './placement-rules.ts'
import { planRound, unscheduleReason } from './plan-round.ts'
import type { EngineTask } from './reason.ts'

/** Returns the engine's tasks. Afterwards the model shows the state in which they are done. */
export const planTasks = (model: ClusterModel): readonly EngineTask[] => runSync(planTasksYielding(model))

/** Like `planTasks`, but yields while it searches machines for pending units. */
export function* planTasksYielding(model: ClusterModel): Generator<undefined, readonly EngineTask[], undefined> {
  const { policy } = model
  const draft = createDraftPlan(model)
  const decided = policy.rounds === 'until-settled' ? yield* planUntilConverged(draft) : planRound(draft)
  const complete = draft.withLateLeaves(decided)
  const moves = policy.lostPlaces === 'given-up' ? complete : withoutFutileMoves(model, complete)
  const stale = policy.staleTargets === 'cleared' ? clearStaleTargets(model) : []
  for (const { unit, machine } of stale) clearTarget(model, unit, machine)
  if (draft.hasDetours() || policy.rounds === 'one') for (const { task, entry } of moves) carryOut(model, entry, task)
  else for (const { entry } of moves) if (entry.storedMachine !== entry.machine) model.store(entry, entry.machine)
  for (const { entry } of draft.steps) {
    // A unit on a lost machine that found no other stays assigned in the registry, and is pending in the model.
    if (entry.machine === entry.storedMachine || keepsLostMachine(model, entry)) continue
    model.move(entry, entry.storedMachine)
    model.dirty.review.add(entry)
  }
  return [...stale, ...moves.map(({ task }) => task)]
}

/** Removes the units that can stay where they are from the review queue, so that the next plan skips them. */
export function pruneReviewQueue(model: ClusterModel): void {
  for (const entry of [...model.dirty.review.members]) if (canStay(model, entry)) model.dirty.review.delete(entry)
}

const keepsLostMachine = (model: ClusterModel, { machine, storedMachine }: UnitEntry): boolean =>
  machine === undefined &&
  storedMachine !== undefined &&
  model.policy.lostPlaces === 'kept-until-another-fits' &&
  model.machines.byId(storedMachine) === undefined &&
  !model.stored.mayBeAlive(storedMachine)

function canStay(model: ClusterModel, entry: UnitEntry): boolean {
  if (unscheduleReason(model, entry) !== undefined) return false
  if (entry.liveMachine === undefined) return true
  if (missingLabel(model, entry, entry.liveMachine) !== undefined) return false
  const { kind } = verdictOnCurrentMachine(model, entry, entry.liveMachine)
  return kind === 'fits' || (kind === 'replace' && model.policy.replacement === 'replaced-unit-if-it-fits')
}

/** Mirrors the engine's conditional writes: a unit is scheduled only if it has no machine. See `applyTasks`. */
function carryOut(model: ClusterModel, entry: UnitEntry, { kind, machine }: EngineTask): void {
  if (kind === 'schedule' && entry.storedMachine === undefined) model.store(entry, machine)
  if (kind === 'unschedule' && entry.storedMachine === machine) model.store(entry, undefined)
}

function clearTarget(model: ClusterModel, unit: string, machine: string): void {
  const entry = model.units.byName(unit)
  if (entry === undefined) {
    model.stored.orphans.delete(unit)
    return
  }
  if (entry.storedMachine !== machine) return
  model.store(entry, undefined)
  model.move(entry, undefined)
}

/**
 * Drops the steps that would take a unit off a lost machine without scheduling it elsewhere. No other step depends on
 * them, because a unit on a lost machine causes no conflict and satisfies no `MachineOf=`.
 */
function withoutFutileMoves(model: ClusterModel, steps: readonly PlanStep[]): readonly PlanStep[] {
  const isMove = ({ entry, task }: PlanStep): boolean =>
    task.kind === 'schedule' ||
    entry.machine !== undefined ||
    !entry.isWanted ||
    !keepsLostPlace(entry.unit, task.machine, model.policy) ||
    model.machines.byId(task.machine) !== undefined
  if (steps.every(isMove)) return steps
  const placed = new Set(steps.flatMap(({ task, entry }) => (task.kind === 'schedule' ? [entry] : [])))
  return steps.filter((step) => isMove(step) || placed.has(step.entry))
}

/** Tasks that delete the placements of units that are now global or gone, by name (docs/rules/fleet.md trap 58). */
function clearStaleTargets({ stored }: ClusterModel): readonly EngineTask[] {
  const ofGlobals = [...stored.targetedGlobals].flatMap(({ unit, storedMachine: machine }): readonly EngineTask[] =>
    machine === undefined ? [] : [{ kind: 'unschedule', unit: unit.name, machine, reason: { kind: 'global' } }],
  )
  const ofNobody = [...stored.orphans].map(
    ([unit, machine]): EngineTask => ({ kind: 'unschedule', unit, machine, reason: { kind: 'no-unit' } }),
  )
  return [...ofGlobals, ...ofNobody].sort((one, other) => compareUtf8(one.unit, other.unit))
}
