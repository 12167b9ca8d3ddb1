/** A member as its program sees it: a way to apply commands, and the position of the log. */

import type { FollowerMetrics } from './consensus/heartbeat-metrics.ts'
import type { MembershipChange } from './member-changes.ts'

/** What became of a proposal. A failed one may still be applied later. */
export type Settled<Outcome> =
  | { readonly kind: 'applied'; readonly outcome: Outcome; readonly index: number; readonly term: number }
  | { readonly kind: 'failed'; readonly failure: ProposalFailure }

export type ProposalFailure =
  /** Not committed within the deadline (5 s + 2 × election timeout). */
  | 'timeout'
  | 'timeout-leader-lost'
  | 'timeout-connection-lost'
  | 'stopped'
  /** The disk has no room left: nothing was written. */
  | 'no-space'
  /** More than the limit of proposals waits already. */
  | 'too-many'
  /** The encoded command is larger than an entry may be. */
  | 'too-large'
  /** The command cannot be encoded: a bug of whoever made it. Nothing was written, and everybody else's go on. */
  | 'not-encodable'

export type ReplicaStatus = {
  readonly memberId: string
  readonly clusterId: string
  /** Member id of the leader, undefined during elections. */
  readonly leaderId: string | undefined
  /** When this member last began to lead or follow, wall time in ms. */
  readonly leaderSinceMs: number
  readonly startedMs: number
  readonly isLeader: boolean
  /** False: the disk has no room left, and writes of clients are refused. */
  readonly hasRoom: boolean
  /** What is wrong now, a sentence each. Each is in the log, too. */
  readonly problems: readonly string[]
  /** The last entry after which a majority had the same hash of the state as this member; 0: none since its start. */
  readonly comparedIndex: number
  /** At the leader: how each member that it has sent heartbeats to answers them. Up to a second old. */
  readonly followers: Readonly<Record<string, FollowerMetrics>>
}

/** Gets undefined if the read may proceed. */
export type ReadCallback = (failure: ProposalFailure | undefined) => void

export type ChangeOptions = {
  /** Removes a member even if the remaining members that answer are no majority. */
  readonly isForced?: boolean | undefined
}

export interface ReplicaPort<Command, Outcome> {
  /** Raft index and term of the last applied entry. */
  readonly appliedIndex: number
  readonly appliedTerm: number
  readonly status: ReplicaStatus
  /** The ids of all members that count, as of the last applied entry. */
  readonly members: readonly string[]
  /** Members in the log that a forced new cluster does not have. */
  readonly forgotten: readonly string[]
  /**
   * The cluster's time: wall time at start, monotonic from there on, never behind a time in the log. Deadlines are made
   * from it and what is shown is counted from it, so that a clock that jumps neither loses a TTL nor ends one early.
   */
  nowMs(): number
  /** Calls back exactly once, after the command was applied here (in the same turn as the state changed) or has failed. */
  propose(command: Command, settle: (settled: Settled<Outcome>) => void): void
  /**
   * Calls back exactly once, when this member has applied every command that was committed before the call. A read of the
   * state is then linearizable. It costs one round of heartbeats, shared by concurrent calls, and no disk write.
   */
  readIndex(settle: ReadCallback): void
  /**
   * Adds or removes a member. Resolves when that is in force here.
   *
   * @throws ReplicaError `replica/not-committed`; `replica/invalid-member` if a peer URL is in use; `replica/quorum-at-risk`
   */
  changeMembers(change: MembershipChange, options?: ChangeOptions): Promise<void>
}

/** Writes into the log whom a forced new cluster has left behind. Otherwise the next start would look for them. */
export async function recordForcedCluster(replica: ReplicaPort<never, unknown>): Promise<void> {
  if (replica.forgotten.length > 0) await replica.changeMembers({ kind: 'keep', id: replica.status.memberId })
  for (const id of replica.forgotten) await replica.changeMembers({ kind: 'forget', id })
}
