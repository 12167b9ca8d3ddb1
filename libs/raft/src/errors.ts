import { ClusterError, createArgumentChecker, isClusterError } from '@cluster/prelude'

/** The codes of `RaftError`. */
export type RaftErrorCode =
  /** An argument is missing or has the wrong type; the message names it. */
  | 'raft/invalid-argument'
  /** A setting is out of its range; the message names it. */
  | 'raft/invalid-settings'
  /** Hard state, snapshot and log are inconsistent, which means that stored data was lost. */
  | 'raft/damaged-log'

/** Thrown for a wrong argument, and when a member cannot be created from the given settings and stored state. */
export class RaftError extends ClusterError<RaftErrorCode> {
  override readonly name = 'RaftError'
}

/** Whether `error` is a `RaftError`. */
export const isRaftError = (error: unknown): error is RaftError =>
  isClusterError(error) && error.code.startsWith('raft/')

export const validate = createArgumentChecker((message) => new RaftError('raft/invalid-argument', message))
