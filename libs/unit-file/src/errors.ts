/** The errors that this library throws for invalid calls. Problems in a unit file are returned as values instead. */
import { ClusterError } from '@cluster/prelude'

/** `bad-name`: not a valid unit name. The other codes: an edit would not parse back to the same value. */
export type UnitFileErrorCode =
  | 'unit-file/bad-name'
  | 'unit-file/bad-section'
  | 'unit-file/bad-key'
  | 'unit-file/bad-value'

/** Thrown for an invalid argument to a function of this library. */
export class UnitFileError extends ClusterError<UnitFileErrorCode> {}
