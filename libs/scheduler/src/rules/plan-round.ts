/** Plans a single pass over the units in name order, as fleet 1.0's engine does. Rules: docs/rules/fleet.md §5.4. */

import type { ClusterModel } from '../indexes/cluster-model.ts'
import type { MachineEntry, UnitEntry } from '../indexes/entries.ts'
import { isAwayFromHome } from './constraints.ts'
import type { DraftPlan, PlanStep } from './draft.ts'
import { moveRequestedUnits } from './move.ts'
import { selectMachine } from './place.ts'
import { admitsDisplaced, homeVerdict, verdictOnCurrentMachine } from './placement-rules.ts'
import { moveUnitsWithoutLabel } from './planned-moves.ts'
import { scheduleReason, type TaskReason, unableToRunReason } from './reason.ts'
import { moveReplacedUnits } from './replace.ts'
import { storedTargetState } from './target-state.ts'

/** The tasks of one round. Each decision sees the ones before it, and no unit is visited twice in a phase. */
export function planRound(draft: DraftPlan): readonly PlanStep[] {
  const { model } = draft
  draft.forEachToReview((entry) => reviewPlace(draft, entry))
  draft.endFirstPhase()
  if (model.policy.replacement === 'replaced-unit-if-it-fits') moveReplacedUnits(draft)
  moveRequestedUnits(draft)
  moveUnitsWithoutLabel(draft)
  for (const entry of model.dirty.waiting.inOrder(model.policy.rounds)) {
    if (!isPending(entry)) continue
    const machine = selectMachine(model, entry)
    if (machine !== undefined) draft.schedule(entry, machine, scheduleReason(storedTargetState(entry.unit)))
  }
  return draft.steps
}

/** Whether the unit should be scheduled and has no machine. */
export const isPending = ({ role, machine }: UnitEntry): boolean => role === 'scheduled' && machine === undefined

/**
 * Why a unit must be unscheduled regardless of its requirements: it is inactive, it is not at its home, or its
 * machine is lost. `undefined` otherwise, and also while the loss is not confirmed or the unit is held.
 */
export function unscheduleReason(model: ClusterModel, entry: UnitEntry): TaskReason | undefined {
  const { machine: id } = entry
  if (entry.isGlobal || id === undefined) return undefined
  if (!entry.isWanted) return { kind: 'inactive' }
  const away = isAwayFromHome(entry.unit, id) ? homeVerdict(entry.unit) : undefined
  if (away !== undefined) return unableToRunReason(entry.unit.name, id, away)
  if (entry.liveMachine !== undefined || entry.unit.constraints?.isHeld === true) return undefined
  if (model.machines.byId(id) !== undefined || model.stored.mayBeAlive(id)) return undefined
  return unableToRunReason(entry.unit.name, id, { kind: 'machine-gone' })
}

/** Checks one scheduled unit, and unschedules it if it cannot stay on its machine. */
function reviewPlace(draft: DraftPlan, entry: UnitEntry): void {
  const { model } = draft
  const reason = unscheduleReason(model, entry)
  if (reason !== undefined) draft.unschedule(entry, reason)
  const machine = entry.liveMachine
  if (machine === undefined) return
  const verdict = verdictOnCurrentMachine(model, entry, machine)
  if (verdict.kind === 'fits' || verdict.kind === 'avoided') return
  const unable = unableToRunReason(entry.unit.name, machine.machine.id, verdict)
  if (verdict.kind !== 'replace') draft.unschedule(entry, unable)
  else if (model.policy.replacement === 'whichever-is-found') displace(draft, machine, verdict.unit, unable)
}

/**
 * `Replaces=` as in fleet 1.0: moves the named unit to the least loaded other machine without checking that it fits.
 * If there is none, the unit is unscheduled but stays on its machine in the model (docs/rules/fleet.md trap 9).
 */
function displace(draft: DraftPlan, machine: MachineEntry, name: string, reason: TaskReason): void {
  const { model } = draft
  const displaced = model.units.byName(name)
  if (displaced === undefined || displaced.unit.constraints?.home !== undefined) return
  const other = model.machines.leastLoaded(
    undefined,
    (candidate) => candidate !== machine && admitsDisplaced(model, displaced, candidate),
  )
  draft.note(displaced, { kind: 'unschedule', unit: name, machine: machine.machine.id, reason })
  if (other === undefined) return
  draft.schedule(displaced, other, reason)
  model.dirty.review.add(displaced)
}

/** Applies fleet 1.0's `Replaces=` handling for one round, for `planUntilConverged` under fleet's policy. */
export function displaceReplacedUnits(draft: DraftPlan): void {
  draft.forEachToReview((entry) => reviewPlace(draft, entry))
}
