/**
 * Renews and expires leases on the leader. A renewal is confirmed by a ReadIndex round, whose heartbeats carry the shared
 * renewals to the followers. Renewals and expiries are decided in the consensus thread, so a busy application delays no
 * other member's renewal.
 *
 * @see docs/decisions/046-renewals-in-memory.md
 */
import type { MemberId, Message, Ready } from '@cluster/raft'
import type { PeerMessage } from '../transport/peers.ts'
import type { ConsensusThreadDeps } from './context.ts'
import type {
  DueLease,
  Renewal,
  RenewalRequest,
  RenewalResponse,
  SharedRenewal,
  SharedRenewals,
  TrackedLease,
} from './lease-messages.ts'
import { LeaseTable } from './lease-table.ts'

/** A member's batch of renewals that waits for its ReadIndex round. */
type Unconfirmed = {
  readonly read: number
  readonly response: RenewalResponse
  readonly shared: readonly SharedRenewal[]
}

export class Lessor {
  readonly #context: ConsensusThreadDeps
  readonly #respond: (to: MemberId, response: RenewalResponse) => void
  readonly #table: LeaseTable
  readonly #unconfirmed = new Map<MemberId, Unconfirmed>()
  /** The last term in which this member has led. */
  #term = 0

  constructor(context: ConsensusThreadDeps, respond: (to: MemberId, response: RenewalResponse) => void) {
    this.#context = context
    this.#respond = respond
    this.#table = new LeaseTable(context.monotonicMs())
  }

  get msUntilDue(): number {
    return this.#leads() ? Math.max(0, this.#table.scanAtMs - this.#context.monotonicMs()) : Number.POSITIVE_INFINITY
  }

  /** Whether this member leads. The first call of a term sets the deadlines. */
  #leads(): boolean {
    const { kind, term } = this.#context.raft.role
    if (kind === 'leader' && term !== this.#term) {
      this.#term = term
      this.#unconfirmed.clear()
      this.#table.beginTerm(this.#context.monotonicMs())
    }
    return kind === 'leader'
  }

  track(leases: readonly TrackedLease[], ended: readonly string[]): void {
    this.#table.forget(ended)
    this.#table.track(leases, this.#context.monotonicMs())
  }

  noteConfigurationChange(): void {
    this.#table.noteConfigurationChange(this.#context.monotonicMs())
  }

  /** Asks the apply thread for the commands that end the due leases. */
  reportDue(): void {
    if (!this.#leads()) return
    const leases = this.#table.takeDue(this.#context.monotonicMs())
    if (leases.length > 0) this.#context.notify({ type: 'leases-due', leases })
  }

  /** An expiry is never forwarded, because another leader may have renewed the lease. */
  expire(lease: DueLease, data: Uint8Array): void {
    const { raft, monotonicMs } = this.#context
    if (!this.#leads()) return
    this.#table.expire(lease, monotonicMs(), () => (raft.propose(data).kind === 'appended' ? raft.status.lastIndex : 0))
  }

  /** A member has one batch at a time, and repeats it until it is answered. */
  renew(from: MemberId, { origin, number, term, renewals }: RenewalRequest): void {
    const { raft, monotonicMs } = this.#context
    if (!this.#leads()) return
    const waiting = this.#unconfirmed.get(from)?.response
    if (waiting?.origin === origin && waiting.number >= number) return
    const nowMs = monotonicMs()
    const shared = sharedOf(renewals)
    this.#table.noteShared(shared, nowMs)
    const response = { origin, number, term: this.#term, ...this.#table.renew(renewals, nowMs) }
    const commit = term === this.#term ? this.#commitConfirmedBy(from) : undefined
    if (commit === undefined) this.#unconfirmed.set(from, { read: raft.readIndex(), response, shared })
    else this.#respond(from, { ...response, index: Math.max(response.index, commit) })
  }

  /**
   * The read index, if this leader and the follower are a majority. The follower's request then confirms the leader as
   * a heartbeat reply would: it was sent in this term, after its renewals were asked for.
   */
  #commitConfirmedBy(follower: MemberId): number | undefined {
    const { raft } = this.#context
    const { commit, configuration } = raft.status
    const { voters, outgoing } = configuration
    const isPair = follower !== raft.id && voters.includes(follower) && voters.includes(raft.id)
    const isMajority = isPair && voters.length <= 3 && outgoing.length === 0
    return isMajority && raft.termAt(commit) === this.#term ? commit : undefined
  }

  /** Call it before a request is sent to the leader, which may count this member as one that remembers its renewals. */
  noteRequest({ renewals }: RenewalRequest): void {
    this.#table.noteShared(sharedOf(renewals), this.#context.monotonicMs())
  }

  onReads(reads: Ready['reads']): void {
    for (const result of reads) {
      for (const [from, { read, response }] of this.#unconfirmed) {
        if (read !== result.read) continue
        this.#unconfirmed.delete(from)
        if (result.kind === 'confirmed')
          this.#respond(from, { ...response, index: Math.max(response.index, result.index) })
      }
    }
  }

  /** Every heartbeat carries all unconfirmed renewals, because the answer to any later one confirms them. */
  withRenewals(message: Message): PeerMessage {
    if (message.type === 'vote' && message.isGranted)
      return { ...message, ...this.#table.forVote(this.#context.monotonicMs()) }
    if (message.type !== 'heartbeat' || this.#unconfirmed.size === 0) return message
    return { ...message, renewals: [...this.#unconfirmed.values()].flatMap(({ shared }) => shared) }
  }

  /** Call it before Raft answers the heartbeat. */
  noteHeartbeat({ renewals }: SharedRenewals): void {
    if (renewals !== undefined) this.#table.noteShared(renewals, this.#context.monotonicMs())
  }

  /** Call it before Raft counts the granted vote. */
  noteVote(vote: SharedRenewals): void {
    this.#table.noteVote(vote, this.#context.monotonicMs())
  }
}

const sharedOf = (renewals: readonly Renewal[]): readonly SharedRenewal[] =>
  renewals.flatMap(([id, ttlMs, isShared]): SharedRenewal[] => (isShared ? [[id, ttlMs]] : []))
