/**
 * The interface of placement rules, for ours and for the caller's. As in kube-scheduler, a filter rules a machine out,
 * and a score ranks the machines that remain.
 */
import type { Machine, Unit } from '../model.ts'
import type { Policy } from '../policy.ts'

/** A unit, and a machine that it might run on. A rule's answer must depend on nothing else, nor on `Unit.machine`. */
export type Candidate<UnitData = unknown, MachineData = unknown> = {
  readonly unit: Unit<UnitData>
  readonly machine: Machine<MachineData>
  /** The other units on the machine in name order, including global ones and those that this plan has put there. */
  readonly others: readonly Unit<UnitData>[]
}

/** A hard constraint: a unit is scheduled only on a machine that passes. Global units are not scheduled. */
export type Filter<UnitData = unknown, MachineData = unknown> = {
  /** Appears in explanations, violations and errors. */
  readonly name: string
  /** Whether the unit may run on the machine. If it throws, planning fails with `scheduler/rule-failed`. */
  readonly passes: (candidate: Candidate<UnitData, MachineData>) => boolean
  /** Why the candidate does not pass, as a clause: `it needs CUDA 12`. */
  readonly reason?: ((candidate: Candidate<UnitData, MachineData>) => string) | undefined
  /** Whether a unit must also leave a machine that no longer passes. Such a filter may not read `others`. */
  readonly evicts?: boolean | undefined
}

/** A preference: the machine with the highest score wins. A later score only breaks the ties of earlier ones. */
export type Score<UnitData = unknown, MachineData = unknown> = {
  /** Appears in errors. */
  readonly name: string
  /** A number; higher is better. If it throws, planning fails with `scheduler/rule-failed`. */
  readonly score: (candidate: Candidate<UnitData, MachineData>) => number
}

/** How to plan. Unknown keys are refused. */
export type PlannerOptions<UnitData = unknown, MachineData = unknown> = {
  /** Default `defaultPolicy`. */
  readonly policy?: Policy | undefined
  /** Checked after the built-in filters. */
  readonly filters?: readonly Filter<UnitData, MachineData>[] | undefined
  /** They count less than `Spread=`, and more than how full a machine is. */
  readonly scores?: readonly Score<UnitData, MachineData>[] | undefined
  /**
   * A unit with a budget leaves for a lost label or for `Replaces=` only by `UnitConstraints.move`, so that the caller can
   * move one at a time. Default: the plan has all these moves.
   */
  readonly defersPlannedMoves?: boolean | undefined
}
