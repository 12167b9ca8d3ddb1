import { ClusterError } from '@cluster/prelude'

export type DaemonErrorCode =
  /** A flag is unknown or lacks its value, or the program was started in a way that it does not support. */
  | 'daemon/usage'
  /** The command line has a word that is not a flag. */
  | 'daemon/unexpected-argument'
  /** A value in the configuration file, the environment or a flag is invalid. */
  | 'daemon/bad-config'
  /** The configuration file cannot be read. */
  | 'daemon/config-file'
  /** The machine does not have the address with which it has joined its cluster. */
  | 'daemon/no-address'
  /** The daemon runs without root, and may not use one of its default paths. */
  | 'daemon/needs-root'
  /** The shutdown did not finish before its deadline. */
  | 'daemon/shutdown-timeout'

export class DaemonError extends ClusterError<DaemonErrorCode> {
  override readonly name = 'DaemonError'
}
