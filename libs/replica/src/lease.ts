/**
 * Leases: state that ends unless its holder renews it. The grant and the expiry are log entries of the application. A
 * renewal is not: the leader keeps it in memory.
 *
 * @see docs/decisions/046-renewals-in-memory.md
 */
import type { ProposalFailure } from './replica.ts'

export type LeaseTerms = {
  /** The same on all members. */
  readonly id: string
  readonly ttlMs: number
  /**
   * A new leader lets the lease live at least this long. If that is less than the TTL, a majority keeps each renewal in
   * memory, so that the new leader knows the deadline.
   */
  readonly graceMs: number
}

/** A lease in this member's state machine. */
export type Lease<Command> = LeaseTerms & {
  /** False once the lease has ended. */
  readonly exists: () => boolean
  /** The command that ends the lease. Undefined gives it another `ttlMs`, which is read anew. */
  readonly expiry: (timeMs: number) => Command | undefined
}

/** `remainingMs` is undefined after a failure, and if the leader has not applied the lease's grant yet. */
export type LeaseCallback = (failure: ProposalFailure | undefined, remainingMs: number | undefined) => void

/**
 * Both methods call back once, when a quorum has confirmed the leader and this member has applied what was committed by
 * then. The caller must then check that the lease still exists. Neither writes to a disk.
 */
export interface LeasePort {
  /** If the lease exists at the callback, it lasts for its TTL from the time of this call. */
  renewLease(lease: LeaseTerms, settle: LeaseCallback): void
  /** Asks the leader how long the lease has left. */
  readLease(id: string, settle: LeaseCallback): void
}
