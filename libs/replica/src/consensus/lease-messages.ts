/** What members and threads send about leases (docs/formats/peer.md). Lists hold tuples, because they can be long. */

/** A renewal; with a TTL of 0, only a question for the remaining time. */
export type Renewal = readonly [id: string, ttlMs: number, isShared: boolean]

/** A lease lasts at least this long after the message is received. */
export type SharedRenewal = readonly [id: string, remainingMs: number]

/** `version` differs each time that the apply thread sends a lease. `isPostponed`: it was due, and gets another TTL. */
export type TrackedLease = readonly [id: string, ttlMs: number, graceMs: number, version: number, isPostponed?: boolean]

export type DueLease = readonly [id: string, version: number]

/** For each renewal of a batch, the time that its lease has left; -1 if the leader does not know the lease. */
export type RemainingTimes = readonly number[]

/** Identifies a batch of renewals: the sender's process, and a counter. */
type BatchId = { readonly origin: number; readonly number: number }

export type RenewalRequest = BatchId & { readonly term: number; readonly renewals: readonly Renewal[] }

/** The answer is valid once the entry at `index` is applied. */
export type RenewalResponse = BatchId & {
  readonly term: number
  readonly index: number
  readonly remainingMs: RemainingTimes
}

/** Extra fields of heartbeats and votes. */
export type SharedRenewals = {
  readonly renewals?: readonly SharedRenewal[] | undefined
  /** In a vote: `renewals` has all that the voter has acknowledged for this long. */
  readonly completeForMs?: number | undefined
}
