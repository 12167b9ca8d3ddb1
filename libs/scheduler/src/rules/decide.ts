/** One plan of a held cluster, which is then where the plan leads. Rules: docs/rules/fleet.md §5.4. */
import type { ClusterModel } from '../indexes/cluster-model.ts'
import type { UnitEntry } from '../indexes/entries.ts'
import type { ClusterTask } from '../model.ts'
import { converge } from './converge.ts'
import { createDraft, type Step } from './draft.ts'
import { verdictToStay } from './placement-rules.ts'
import { planRound, unscheduleReason } from './plan-round.ts'
import { clearStaleTargets } from './stale-targets.ts'

/** The tasks of the engine. The model afterwards is the one of the state in which they are done. */
export function decide(model: ClusterModel): readonly ClusterTask[] {
  const { policy } = model
  const draft = createDraft(model)
  const decided = policy.rounds === 'until-settled' ? converge(draft) : planRound(draft)
  const complete = draft.withLateLeaves(decided)
  const moves = policy.lostPlaces === 'given-up' ? complete : withoutFutileMoves(model, complete)
  const stale = policy.staleTargets === 'cleared' ? clearStaleTargets(model) : []
  for (const { unit, machine } of stale) clearTarget(model, unit, machine)
  if (draft.hasDetours() || policy.rounds === 'one') for (const { task, entry } of moves) carryOut(model, entry, task)
  else for (const { entry } of moves) if (entry.storedMachine !== entry.machine) model.store(entry, entry.machine)
  for (const { entry } of draft.steps) {
    // A unit that found no other machine keeps its place in the registry and waits in the model.
    if (entry.machine === entry.storedMachine || keepsLostMachine(model, entry)) continue
    model.move(entry, entry.storedMachine)
    model.dirty.review.add(entry)
  }
  return [...stale, ...moves.map(({ task }) => task)]
}

/** Takes the units off the agenda that are certain to stay. Without it a next plan looks at them in vain. */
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
  const { kind } = verdictToStay(model, entry, entry.liveMachine)
  return kind === 'fits' || (kind === 'replace' && model.policy.replacement === 'replaced-unit-if-it-fits')
}

/** As the conditional writes of the engine are: a unit is scheduled only if it is nowhere, see `applyTasks`. */
function carryOut(model: ClusterModel, entry: UnitEntry, { kind, machine }: ClusterTask): void {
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
 * The steps but for those that only take a unit off a lost machine and find no other for it. Nothing else in the plan
 * depends on them: what is on a lost machine takes no room and is nobody's peer.
 */
function withoutFutileMoves(model: ClusterModel, steps: readonly Step[]): readonly Step[] {
  const isMove = ({ entry, task }: Step): boolean =>
    task.kind === 'schedule' ||
    entry.machine !== undefined ||
    !entry.isWanted ||
    model.machines.byId(task.machine) !== undefined
  if (steps.every(isMove)) return steps
  const placed = new Set(steps.flatMap(({ task, entry }) => (task.kind === 'schedule' ? [entry] : [])))
  return steps.filter((step) => isMove(step) || placed.has(step.entry))
}
