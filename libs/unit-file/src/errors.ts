/** The errors that this library throws for invalid calls. Problems in a unit file are returned as values instead. */
import { ClusterError } from '@cluster/prelude'

/** The codes of `UnitFileError`. */
export type UnitFileErrorCode =
  /** An argument is missing or has the wrong type, or an option is unknown. The message names it. */
  | 'unit-file/invalid-argument'
  /** A unit name is invalid or lacks its type, such as `.service`; or a text cannot be escaped for a name, or unescaped. */
  | 'unit-file/bad-name'
  /** An edit names a section that cannot be written between brackets. */
  | 'unit-file/bad-section'
  /** An edit names a key that cannot stand before `=`, or a text is to be escaped for a key whose syntax is unknown. */
  | 'unit-file/bad-key'
  /** A value would be read back differently, or systemd has no way to write it, such as a zero byte. */
  | 'unit-file/bad-value'

/** Thrown for an invalid argument to a function of this library. It has a stable `code`, and a `hint` for people. */
export class UnitFileError extends ClusterError<UnitFileErrorCode> {
  override readonly name = 'UnitFileError'
}
