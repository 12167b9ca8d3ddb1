import { ClusterError } from '@cluster/prelude'

/** The codes of `TrustError`. An unreadable certificate is a `PkiError`. */
export type TrustErrorCode =
  /** The machine has no certificate, or one that was issued for another machine ID. */
  | 'trust/not-joined'
  /** A file of the trust directory cannot be used, and the machine cannot repair it. */
  | 'trust/damaged-file'
  /** Another process holds the lock of the trust directory, and has not released it in time. */
  | 'trust/locked'
  /** The join endpoint is not the one that the token names, has failed, or cannot be reached in both directions. */
  | 'trust/join-failed'
  /** The host of the join endpoint is up, and nothing listens on the port. */
  | 'trust/not-listening'
  /** The member at the join endpoint is starting, or its store has no quorum. A later attempt may succeed. */
  | 'trust/not-ready'
  /** The CA does not do what was asked: the token is not valid, the machine is unknown, or its ID is taken. */
  | 'trust/refused'
  /** The joining machine's key was revoked, and a new key may be admitted. */
  | 'trust/key-refused'
  /** This member cannot decrypt the CA's keys. */
  | 'trust/no-key'
  /** An encrypted backup of the cluster's store and CA could not be made or written. */
  | 'trust/backup-failed'
  /** The backup cannot be read: the key is wrong, the file is damaged, or its format is newer. */
  | 'trust/bad-backup'
  /** The backup is encrypted to the key, but was not made by a holder of it. */
  | 'trust/forged-backup'
  /** The author of the backup did not have the newest of the given keys. */
  | 'trust/old-backup-key'
  /** This member has returned with data from the past, and does not serve until it has rejoined. */
  | 'trust/fenced'
  /** The cluster has gone on without this machine: it was restored elsewhere, or has replaced its CA. */
  | 'trust/superseded'
  /** The only members that answer have an earlier state than this agent has seen. */
  | 'trust/store-went-back'

/** A failure to join a cluster, to use its CA, or to read its backup. Recognise it by its code. */
export class TrustError extends ClusterError<TrustErrorCode> {
  override readonly name = 'TrustError'
}
