/**
 * The messages between members. A transport may lose, duplicate, delay and reorder them. It must not alter them or
 * deliver messages from another cluster (docs/rules/raft.md §1.6).
 */
import type { Entry, MemberId } from './entry.ts'
import type { Snapshot } from './snapshot.ts'

type Between = { readonly from: MemberId; readonly to: MemberId }
type InTerm = Between & { readonly term: number }
/** The voter's commit index and its term, from which a candidate can learn that it missed a membership change. */
type Committed = { readonly commit: number; readonly commitTerm: number }

/** The RequestVote RPC (dissertation §3.4). `isTransfer` (leadership transfer) overrides the leader lease. */
export type RequestVote = InTerm & {
  readonly type: 'request-vote'
  readonly lastIndex: number
  readonly lastTerm: number
  readonly isTransfer: boolean
}
export type Vote = InTerm & Committed & { readonly type: 'vote'; readonly isGranted: boolean }

/** Asks whether the voter would grant a vote in `term`. It does not change the voter's state. Dissertation §9.6 */
export type RequestPreVote = InTerm & {
  readonly type: 'request-pre-vote'
  readonly lastIndex: number
  readonly lastTerm: number
}
/** The reply to a pre-vote request. If granted, `term` is the requested term; otherwise the voter's own term. */
export type PreVote = InTerm & Committed & { readonly type: 'pre-vote'; readonly isGranted: boolean }

/** The AppendEntries RPC. Dissertation §3.5 */
export type AppendEntries = InTerm & {
  readonly type: 'append-entries'
  readonly previousIndex: number
  readonly previousTerm: number
  readonly entries: readonly Entry[]
  readonly commit: number
}
/** The follower's log matches the leader's up to `index` and is durable. */
export type AppendAccepted = InTerm & { readonly type: 'append-accepted'; readonly index: number }
/** Rejects an append: the follower's log does not match at `previousIndex`, but may match at `hintIndex`. */
export type AppendRejected = InTerm & {
  readonly type: 'append-rejected'
  readonly previousIndex: number
  readonly hintIndex: number
  readonly hintTerm: number
}

/** `round` numbers the heartbeats. A reply proves that the follower still accepted the leader after the round began. */
export type Heartbeat = InTerm & {
  readonly type: 'heartbeat'
  readonly commit: number
  readonly round: number
  /** From an idle leader: the next heartbeat comes this many ticks later than usual. */
  readonly pauseTicks?: number
}
export type HeartbeatReply = InTerm & {
  readonly type: 'heartbeat-reply'
  readonly round: number
  /** The follower has `idleHeartbeatTicks`, and accepts `pauseTicks`. */
  readonly allowsPause?: true
}

/** The InstallSnapshot RPC (dissertation §5.1). A streaming transport delivers it once all the data has arrived. */
export type InstallSnapshot = InTerm & { readonly type: 'install-snapshot'; readonly snapshot: Snapshot }

/** Tells the target of a leadership transfer to start an election at once. Dissertation §3.10 */
export type TimeoutNow = InTerm & { readonly type: 'timeout-now' }

/** The leader's answer to a ReadIndex request that a follower forwarded. */
export type ReadIndexResponse = InTerm & { readonly type: 'read-answer'; readonly read: number; readonly index: number }

/** A proposal forwarded to the leader. It may be lost if the leader has changed. */
export type ForwardProposal = Between & {
  readonly type: 'forward-proposal'
  readonly kind: 'command' | 'configuration'
  readonly data: Uint8Array
}
export type ForwardedReadIndex = Between & { readonly type: 'forward-read'; readonly read: number }
export type ForwardedLeaderTransfer = Between & { readonly type: 'forward-transfer'; readonly target: MemberId }

export type ForwardedMessage = ForwardProposal | ForwardedReadIndex | ForwardedLeaderTransfer

export type MessageWithTerm =
  | RequestVote
  | Vote
  | RequestPreVote
  | PreVote
  | AppendEntries
  | AppendAccepted
  | AppendRejected
  | Heartbeat
  | HeartbeatReply
  | InstallSnapshot
  | TimeoutNow
  | ReadIndexResponse

/** A message between members. Deliver it to `step` of the member `to`; it may be lost, repeated or reordered. */
export type Message = MessageWithTerm | ForwardedMessage
