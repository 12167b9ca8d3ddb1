import { ClusterError } from '@cluster/prelude'

export type DaemonErrorCode =
  /** An unknown flag, or a flag without its value. */
  | 'daemon/usage'
  /** A word on the command line that is not a flag. */
  | 'daemon/unexpected-argument'
  /** An invalid value in the file, the environment or a flag. */
  | 'daemon/bad-config'
  /** The configuration file cannot be read. */
  | 'daemon/config-file'
  /** The machine does not have the address with which it has joined its cluster. */
  | 'daemon/no-address'
  /** The shutdown did not finish before its deadline. */
  | 'daemon/shutdown-timeout'

export class DaemonError extends ClusterError<DaemonErrorCode> {
  override readonly name = 'DaemonError'
}
