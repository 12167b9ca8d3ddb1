import { ClusterError } from '@cluster/prelude'

/** The ways in which the scheduler's input can be invalid. */
export type SchedulerErrorCode =
  /** A machine ID is given twice. */
  | 'scheduler/duplicate-machine'
  /** A unit name is given twice. */
  | 'scheduler/duplicate-unit'
  /** The name is not a valid unit name. */
  | 'scheduler/invalid-unit-name'
  /** An option, a policy or a rule has an unknown key or an invalid value. */
  | 'scheduler/invalid-option'
  /** An amount in `needs` or `capacity` is not a finite number, or is negative. */
  | 'scheduler/invalid-amount'
  /** A filter or score of the caller threw, or returned a value of the wrong type. */
  | 'scheduler/rule-failed'
  /** The unit file cannot be parsed, or has a value in `[X-Fleet]` that fleetd refuses. */
  | 'scheduler/unreadable-unit'

/** Thrown for invalid input. Planning itself fails only if a rule of the caller does. */
export class SchedulerError extends ClusterError<SchedulerErrorCode> {
  override readonly name = 'SchedulerError'
}
