/** A draft is a plan under construction: the cluster model, and the steps that were applied to it so far. */

import type { ClusterModel } from '../indexes/cluster-model.ts'
import { compareByName, type MachineEntry, type UnitEntry } from '../indexes/entries.ts'
import { type EngineTask, type TaskReason, unableToRunReason } from './reason.ts'

export type PlanStep = {
  readonly task: EngineTask
  readonly entry: UnitEntry
  /** In the first phase, which checks whether scheduled units can stay: the unit whose check caused this step. */
  readonly cause: UnitEntry | undefined
}

export type DraftPlan = ReturnType<typeof createDraftPlan>

export function createDraftPlan(model: ClusterModel) {
  const steps: PlanStep[] = []
  const left = new Set<UnitEntry>()
  const lateLeaves: UnitEntry[] = []
  let cause: UnitEntry | undefined
  let isFirstPhase = true
  let hasDetours = false
  const push = (task: EngineTask, entry: UnitEntry): void => {
    steps.push({ task, entry, cause: isFirstPhase ? cause : undefined })
  }
  return {
    model,
    steps,
    /** Whether a unit was moved twice in this draft, or a task was recorded without changing the model. */
    hasDetours: (): boolean => hasDetours,
    /** Takes a unit off its machine. */
    unschedule: (entry: UnitEntry, reason: TaskReason): void => {
      const machine = entry.machine
      if (machine === undefined) return
      push({ kind: 'unschedule', unit: entry.unit.name, machine, reason }, entry)
      left.add(entry)
      if (machine !== entry.storedMachine) hasDetours = true
      model.move(entry, undefined)
    },
    schedule: (entry: UnitEntry, to: MachineEntry, reason: TaskReason): void => {
      const { machine } = to
      if (entry.machine === undefined && entry.storedMachine !== undefined && !left.has(entry)) lateLeaves.push(entry)
      push({ kind: 'schedule', unit: entry.unit.name, machine: machine.id, reason }, entry)
      model.move(entry, machine.id, to)
    },
    /** Records a task without changing the model. */
    note: (entry: UnitEntry, task: EngineTask): void => {
      hasDetours = true
      push(task, entry)
    },
    /** Visits, in name order, every unit whose placement may have to change. */
    forEachToReview: (visit: (entry: UnitEntry) => void): void => {
      model.dirty.review.inOrder((entry) => {
        cause = entry
        visit(entry)
      })
    },
    /** Marks the end of the first planning phase, which unschedules the units that cannot stay on their machines. */
    endFirstPhase: (): void => {
      isFirstPhase = false
    },
    /**
     * Merges the deferred unschedule tasks into the steps of the first (eviction) phase. A unit that an
     * earlier plan left on a lost machine is unscheduled only when it gets a new machine.
     */
    withLateLeaves: (kept: readonly PlanStep[]): readonly PlanStep[] => {
      if (lateLeaves.length === 0) return kept
      const early = kept.filter((step) => step.cause !== undefined)
      const merged: PlanStep[] = []
      let index = 0
      for (const entry of lateLeaves.sort(compareByName)) {
        for (; index < early.length; index++) {
          const step = early[index]
          if (step?.cause === undefined || compareByName(step.cause, entry) > 0) break
          merged.push(step)
        }
        merged.push(lateLeave(entry))
      }
      return [...merged, ...early.slice(index), ...kept.filter((step) => step.cause === undefined)]
    },
  }
}

function lateLeave(entry: UnitEntry): PlanStep {
  const { unit, storedMachine: machine = '' } = entry
  const reason = unableToRunReason(unit.name, machine, { kind: 'machine-gone' })
  const task: EngineTask = { kind: 'unschedule', unit: unit.name, machine, reason }
  return { task, entry, cause: entry }
}
