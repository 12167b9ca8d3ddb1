import { ClusterError } from '@cluster/prelude'

/** The codes of `TrustError`. A refused token or an unreadable certificate is a `PkiError`. */
export type TrustErrorCode =
  /** The machine has no certificate, or one that was issued for another machine ID. */
  | 'trust/not-joined'
  /** The CA on this machine is not one that the machine trusts, for example a copy from before a rotation. */
  | 'trust/foreign-authority'
  /** The join endpoint is not the one that the token names, refused the request, or sent no certificate. */
  | 'trust/join-failed'

/** A failure to join a cluster or to use the machine's credentials. Recognise it by its code. */
export class TrustError extends ClusterError<TrustErrorCode> {
  override readonly name = 'TrustError'
}
