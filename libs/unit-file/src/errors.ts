/** The errors that this library throws for invalid calls. Problems in a unit file are returned as values instead. */
import { ClusterError } from '@cluster/prelude'

/** The codes of `UnitFileError`. */
export type UnitFileErrorCode =
  /** The name of the unit to evaluate is invalid, or lacks its type, such as `.service`. */
  | 'unit-file/bad-name'
  /** An edit names a section that cannot be written between brackets. */
  | 'unit-file/bad-section'
  /** An edit names a key that cannot stand before `=`. */
  | 'unit-file/bad-key'
  /** An edit has a value that would be read back differently, such as one with a line break. */
  | 'unit-file/bad-value'

/** Thrown for an invalid argument to a function of this library. */
export class UnitFileError extends ClusterError<UnitFileErrorCode> {}
