/** The messages between members, and the transport's interface to the consensus thread. */
import type { Configuration, MemberId, Message } from '@cluster/raft'
import type { RenewalRequest, RenewalResponse, SharedRenewals } from '../consensus/lease-messages.ts'
import type { ForwardedProposals } from '../consensus/pending-proposals.ts'
import type { MemberStall, PeerProblem, ProblemsByTopic } from '../problems.ts'

type Envelope<Type> = { readonly type: Type; readonly from: MemberId; readonly to: MemberId }

export type PeerMessage =
  | Exclude<Message, { readonly type: 'heartbeat' | 'vote' }>
  | (Extract<Message, { readonly type: 'heartbeat' | 'vote' }> & SharedRenewals)
  | ForwardedProposals
  /** Renewals of leases; see consensus/lessor.ts. */
  | (Envelope<'renew-leases'> & RenewalRequest)
  | (Envelope<'leases-renewed'> & RenewalResponse)
  /** Tells Raft that a peer has rejected this member (removed, or data lost). Created locally, never sent. */
  | (Envelope<'excluded'> & { readonly why: MemberRejectionReason })
  /** Clock synchronization between members; see time-exchange.ts. */
  | (Envelope<'clock-request'> & ClockRequest)
  | (Envelope<'clock'> & ClockResponse)
  /**
   * Sent to every other member once a second. It shows which members are up, and keeps the streams open for an
   * election. `applied` is the sender's last applied index, and `timeMs` a leader's cluster time.
   */
  | (Envelope<'alive'> & { readonly applied?: number; readonly timeMs?: number | undefined } & StateHashAndSkewReport)
  /** The transfer of a snapshot in chunks; see consensus/snapshot-transfer.ts. */
  | (Envelope<'snapshot-request'> & SnapshotRequest)
  | (Envelope<'snapshot-part'> & SnapshotPart)

/** Identifies the requesting process, and carries its monotonic clock at the time of the request. */
export type ClockRequest = { readonly origin: number; readonly askedMs: number }

/** Echoes the request, with the cluster time, or with the responder's wall clock if it does not know the time yet. */
export type ClockResponse = ClockRequest & {
  readonly timeMs?: number | undefined
  readonly wallMs?: number | undefined
}

/** The state hash and the clock skew, which members exchange to detect diverged state and wrong clocks. */
export type StateHashAndSkewReport = {
  readonly hash?: StateHash | undefined
  /** The sender's wall clock minus the cluster time. Absent until the sender serves. */
  readonly skewMs?: number | undefined
}

/** The hash of the state after the entry at `index`. */
export type StateHash = { readonly version: number; readonly index: number; readonly value: number }

export type SnapshotRequest = {
  /** The other end of the transfer: for the leader, the requesting follower; for that follower, the leader. */
  readonly member: MemberId
  /** The number of the part. 0 starts a new transfer. */
  readonly number: number
  /** The snapshot must contain this entry, because the leader's log begins after it. */
  readonly atLeast: number
}

export type SnapshotPart = {
  /** The other end of the transfer: for the leader, the receiving follower; for that follower, the leader. */
  readonly member: MemberId
  readonly number: number
  /** The index and term of the last entry in the snapshot. */
  readonly index: number
  readonly term: number
  readonly isLast: boolean
  readonly data: Uint8Array
}

export type MemberRejectionReason =
  /** The member was removed from the cluster. */
  | 'removed'
  /** The member has run before, and its log is new or an older copy: it has forgotten votes and entries. */
  | 'lost-log'
  /** The member lost its data and bootstrapped a new cluster, while its old cluster with the same IDs still runs. */
  | 'refounded'

/** What this process has sent to one member, and received from it. */
export type PeerTraffic = {
  readonly sentBytes: number
  /** Messages that were dropped because no stream to the member could be opened. */
  readonly sendFailures: number
  readonly receivedBytes: number
}

/** The transport between members. It may lose, delay and duplicate messages, but never alters them. */
export interface PeerTransport {
  /** Queues a message for another member, without blocking. */
  readonly send: (message: PeerMessage) => void
  /** The oldest message that came in and was not taken yet. */
  readonly take: () => PeerMessage | undefined
  readonly hasMessage: () => boolean
  /** Calls back whenever a message comes in. */
  readonly onMessage: (callback: () => void) => void
  /** Sets this member's identity, the member list and the status source. No peer is contacted before the first call. */
  readonly know: (news: MembershipView, status: () => MemberStatus) => void
  /** Health problems of the transport: unreachable members (keyed `member <id>`), and refused handshakes. */
  readonly problems?: () => ProblemsByTopic
  readonly traffic?: () => Readonly<Record<MemberId, PeerTraffic>>
  /** Whether the last attempt to connect to this member has failed. */
  readonly isUnreachable?: (member: MemberId) => boolean
}

/** The answer to `GET /status` on the peer port. */
export type MemberStatus = {
  /** The leader's ID, which may be this member's own. Absent during an election. */
  readonly leader?: MemberId | undefined
  readonly term: number
  /** The member's commit index. */
  readonly commit: number
  /** The last entry that is committed, and on its own disk. */
  readonly applied: number
  /** The last entry in its log. */
  readonly lastIndex: number
  readonly voters: readonly MemberId[]
  /** The current problems, one sentence each. */
  readonly problems?: readonly string[]
  /** Those of `problems` that are about another member. */
  readonly peerProblems?: readonly PeerProblem[]
  /** Why it cannot acknowledge entries. Absent if it can. */
  readonly stall?: MemberStall | undefined
}

/** The cluster's identity and members, as of the last applied entry. */
export type MembershipView = {
  /** This member. */
  readonly self: MemberId
  readonly clusterId: string
  /**
   * The unique ID that tells apart clusters with the same cluster ID (incarnation.ts). Absent until a command is
   * applied.
   */
  readonly incarnation?: string | undefined
  /** The random IDs of this member's log and of its process, by which peers detect data loss. See peer-logs.ts. */
  readonly log?: { readonly incarnation: string; readonly origin: number } | undefined
  readonly configuration: Configuration
  readonly members: readonly {
    readonly id: MemberId
    readonly peerUrls: readonly string[]
    /** Empty or absent if the member has never started. */
    readonly name?: string | undefined
  }[]
  /** The IDs of removed members, which are never used again. */
  readonly removed: readonly MemberId[]
  /** The members that the leader does not promote by itself. They stay listed after their promotion. */
  readonly manualLearners?: readonly MemberId[]
  /** The body of `GET /members` on the peer port. */
  readonly rendered: string
  /** The response headers for plain requests on the peer port. */
  readonly headers?: Readonly<Record<string, string>>
}

/** The transport of a member without a peer port. */
export const noopPeerTransport: PeerTransport = {
  send: () => undefined,
  take: () => undefined,
  hasMessage: () => false,
  onMessage: () => undefined,
  know: () => undefined,
}
