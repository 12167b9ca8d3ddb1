import { ClusterError } from '@cluster/prelude'

/** The ways in which the scheduler's input can be invalid. */
export type SchedulerErrorCode =
  /** A machine ID is given twice. */
  | 'scheduler/duplicate-machine'
  /** A unit name is given twice. */
  | 'scheduler/duplicate-unit'
  /** The name is not a valid unit name. */
  | 'scheduler/invalid-unit-name'
  /** The unit file cannot be parsed by fleet's rules. */
  | 'scheduler/unreadable-unit'

/** Thrown for invalid input. Planning itself never fails. */
export class SchedulerError extends ClusterError<SchedulerErrorCode> {
  override readonly name = 'SchedulerError'
}
