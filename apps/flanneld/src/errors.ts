import { ClusterError } from '@cluster/prelude'

/** The error codes of flanneld itself. Its libraries have their own. */
export type FlanneldErrorCode =
  /** Another machine holds our subnet. flanneld exits with 1, so that the service manager restarts it. */
  | 'flanneld/lease-lost'
  /** Another daemon uses our subnet file. */
  | 'flanneld/already-running'
  /** The file of --etcd-password-file cannot be read, or is empty. */
  | 'flanneld/password-file'
  /** A command needs the daemon, but none is running. */
  | 'flanneld/not-running'
  /** This user may not open the control socket. */
  | 'flanneld/no-permission'
  /** The daemon's response was an error, or had an unexpected shape. */
  | 'flanneld/bad-answer'
  /** Flags or variables are invalid or conflict. */
  | 'flanneld/usage'
  /** The subnet file that a command reads is missing or invalid. */
  | 'flanneld/subnet-file'

/** A failure of the program. Recognise it by its code. */
export class FlanneldError extends ClusterError<FlanneldErrorCode> {
  override readonly name = 'FlanneldError'
}

/** The error for an invalid flag or variable. */
export const usageError = (message: string, hint: string): FlanneldError =>
  new FlanneldError('flanneld/usage', message, { hint })
