/** The other members, as the consensus part sees them. */
import type { Configuration, MemberId, Message } from '@cluster/raft'
import type { ForwardedProposals } from '../consensus/pending-proposals.ts'
import type { Findings } from '../problems.ts'

export type PeerMessage =
  | Message
  | ForwardedProposals
  /** Another member says that this one cannot take part, for good. */
  | { readonly type: 'excluded'; readonly from: MemberId; readonly to: MemberId; readonly why: Exclusion }
  /** See time-exchange.ts. */
  | ({ readonly type: 'clock-request'; readonly from: MemberId; readonly to: MemberId } & ClockRequest)
  | ({ readonly type: 'clock'; readonly from: MemberId; readonly to: MemberId } & ClockResponse)
  /** Once a second to every other member. So each knows whom it reaches, and its streams are open when an election needs them. */
  | { readonly type: 'alive'; readonly from: MemberId; readonly to: MemberId; readonly hash?: StateHash | undefined }
  /** See consensus/snapshot-transfer.ts. */
  | ({ readonly type: 'snapshot-request'; readonly from: MemberId; readonly to: MemberId } & SnapshotRequest)
  | ({ readonly type: 'snapshot-part'; readonly from: MemberId; readonly to: MemberId } & SnapshotPart)

/** The life of the process that asks, and its monotonic clock at that moment. */
export type ClockRequest = { readonly origin: number; readonly askedMs: number }

/** The question, and the store's time. Without one: this member does not know it yet. */
export type ClockResponse = ClockRequest & { readonly timeMs?: number | undefined }

/** The hash of the state after the entry at `index`. */
export type StateHash = { readonly version: number; readonly index: number; readonly value: number }

export type SnapshotRequest = {
  /** The other one: who asks, or who is asked. */
  readonly member: MemberId
  /** Of the part: 0 begins anew. */
  readonly number: number
  /** The snapshot must contain this entry, because the leader's log begins behind it. */
  readonly atLeast: number
}

export type SnapshotPart = {
  /** The other one: to whom it goes, or from whom it comes. */
  readonly member: MemberId
  readonly number: number
  /** Of the last entry in the snapshot. */
  readonly index: number
  readonly term: number
  readonly isLast: boolean
  readonly data: Uint8Array
}

export type Exclusion =
  /** It was removed from the cluster. */
  | 'removed'
  /** It has taken part before, and its log is empty now: it has forgotten its votes, and entries that it acknowledged. */
  | 'lost-log'

/** Brings messages to other members. It may lose, delay and repeat them; it does not change them. */
export interface Peers {
  /** Returns at once. */
  readonly send: (message: PeerMessage) => void
  /** The oldest message that came in and was not taken yet. */
  readonly take: () => PeerMessage | undefined
  readonly hasMessage: () => boolean
  /** Calls back whenever a message comes in. */
  readonly onMessage: (callback: () => void) => void
  /** Who this member is, how it is, and where the others are. Before the first call nobody is reached. */
  readonly know: (news: MembershipView, status: () => MemberStatus) => void
  /** Who is not reached, and who was turned away. */
  readonly problems?: () => Findings
}

/** What a member says of itself to whoever asks at its peer port. */
export type MemberStatus = {
  /** Whom it follows; itself when it leads; absent during an election. */
  readonly leader?: MemberId | undefined
  readonly term: number
  /** The last entry of which it knows that a majority has it. */
  readonly commit: number
  /** The last entry in its log. */
  readonly lastIndex: number
  readonly voters: readonly MemberId[]
  /** What is wrong, a sentence each. */
  readonly problems?: readonly string[]
}

/** Who belongs to the cluster: what the store knows as of the last entry it has applied. */
export type MembershipView = {
  /** This member. */
  readonly self: MemberId
  readonly clusterId: string
  readonly configuration: Configuration
  readonly members: readonly {
    readonly id: MemberId
    readonly peerUrls: readonly string[]
    /** Empty or absent: it has not taken part yet. */
    readonly name?: string | undefined
  }[]
  /** They never come back. */
  readonly removed: readonly MemberId[]
  /** All of them as the peer port shows them. */
  readonly rendered: string
  /** Sent with what the peer port shows. */
  readonly headers?: Readonly<Record<string, string>>
}

/** For a member that is alone. */
export const noPeers: Peers = {
  send: () => undefined,
  take: () => undefined,
  hasMessage: () => false,
  onMessage: () => undefined,
  know: () => undefined,
}
