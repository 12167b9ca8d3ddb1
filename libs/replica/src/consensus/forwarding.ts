/**
 * Gets local proposals into the leader's log at most once each, and accepts forwarded proposals while this member leads.
 *
 * @see docs/decisions/013-replication.md for why a retry never duplicates a proposal
 */
import type { MemberId } from '@cluster/raft'
import { ByteArena } from '../byte-arena.ts'
import { proposalSequenceFromBytes, proposalTimeFromBytes } from '../entry.ts'
import type { CancelledProposalFlags } from '../threads/withdrawn-proposals.ts'
import type { ConsensusThreadDeps } from './context.ts'
import { type ForwardedProposals, PendingProposals, ProposalDeduplicator } from './pending-proposals.ts'

export type ProposalForwarderOptions = {
  /** Identifies the proposals of this process. */
  readonly origin: number
  /** The term of the last entry that was applied during recovery. */
  readonly appliedTerm: number
  readonly isAlone: () => boolean
  /** Local proposals below this sequence number (modulo 2^32) have ended, and are not sent to a leader again. */
  readonly failedBefore: () => number
  readonly withdrawn: Pick<CancelledProposalFlags, 'has'>
}

/** A follower forwards its pending proposals again if none was committed for this many ticks. */
const retryTicks = 10
/** The limit for forwarded proposals that are not committed yet. */
const inflightBytesMax = 8 * 1024 * 1024
/** The limit for a leader's own unflushed proposals, because votes and other members' entries queue behind them. */
const unflushedBytesMax = 4 * 1024 * 1024
const proposalsPerMessageMax = 256
/**
 * The leader accepts a forwarded proposal this long past its timeout, which covers clock skew. The follower thus drops
 * an expired proposal before the leader refuses it; resending it would block all later ones.
 */
const expiryMarginMs = 2000

export class ProposalForwarder {
  readonly #context: ConsensusThreadDeps
  readonly #options: ProposalForwarderOptions
  readonly #blocks = new ByteArena()
  readonly #pending = new PendingProposals()
  readonly #deduplicator = new ProposalDeduplicator()
  /** The latest term with a committed entry. A proposal forwarded in an earlier term is committed by now, or lost. */
  #settledTerm: number
  #oldestAtLastRetry = 0
  #appendedBytes = 0
  #flushedBytes = 0
  /** Cluster time minus the monotonic clock, and the age limit of local proposals. Unknown until the member serves. */
  #expiry: { readonly offsetMs: number; readonly ageMsMax: number } | undefined

  constructor(context: ConsensusThreadDeps, options: ProposalForwarderOptions) {
    this.#context = context
    this.#options = options
    this.#settledTerm = options.appliedTerm
  }

  /** The total size of the local proposals that this member has appended as a leader. */
  get appendedBytes(): number {
    return this.#appendedBytes
  }

  /** Whether a local proposal waits for its commit. */
  get hasPending(): boolean {
    return this.#pending.count > 0
  }

  /** Sets the shared clock by which proposals time out. If the update arrives late, they expire late, never early. */
  setClusterTime(nowMs: number, proposalTimeoutMs: number): void {
    this.#expiry = { offsetMs: nowMs - this.#context.monotonicMs(), ageMsMax: proposalTimeoutMs + expiryMarginMs }
  }

  /** Whether a request that was made at this cluster time has timed out. */
  hasExpired(timeMs: number): boolean {
    return timeMs < this.#cutoffMs(this.#expiry?.ageMsMax)
  }

  /** Queues a copy of a local proposal. */
  add(data: Uint8Array): void {
    this.#pending.add(this.#blocks.copy(data))
  }

  /** Sends queued proposals to the leader, or appends them if this member leads. */
  flush(): void {
    if (this.#pending.count > 0) this.#dropFailed()
    if (this.#pending.next === undefined) return
    const { leader, kind, term } = this.#context.raft.role
    // Until an entry of the current term commits, proposals forwarded in earlier terms may still commit.
    if (leader === undefined || term !== this.#settledTerm) return
    if (kind === 'leader') this.#append()
    else this.#forward(leader, term)
  }

  tick(): void {
    if (this.#context.ticks() % retryTicks !== 0) return
    const pending = this.#pending
    const isStuck = pending.count > 0 && pending.oldest === this.#oldestAtLastRetry
    if (isStuck && this.#context.raft.role.kind !== 'leader') pending.rewind()
    this.#oldestAtLastRetry = pending.oldest
  }

  /** Appends a follower's proposals, if this member leads in the term that they were sent for. */
  accept(message: ForwardedProposals): void {
    const { raft } = this.#context
    if (raft.role.kind !== 'leader' || raft.role.term !== message.term) return
    const cutoffMs = this.#cutoffMs(message.ageMsMax)
    this.#deduplicator.take(
      message,
      (data) => proposalTimeFromBytes(data) >= cutoffMs && raft.propose(data).kind === 'appended',
    )
  }

  /** Records a finished disk flush. The argument is the value of `appendedBytes` when the flushed write was queued. */
  noteFlushed(appendedBytes: number): void {
    this.#flushedBytes = appendedBytes
  }

  /** Notes a committed entry's term; a new term makes all pending proposals be resent. Call it before `settle`. */
  noteCommittedTerm(term: number): void {
    if (term <= this.#settledTerm) return
    this.#settledTerm = term
    this.#pending.startTerm()
  }

  /** Returns true if this committed command is the oldest pending proposal, which is then removed. */
  settle(data: Uint8Array): boolean {
    return this.#pending.settle(data)
  }

  /** Drops all pending proposals, because a snapshot may or may not contain them. */
  abandonAll(snapshotTerm: number): void {
    this.#settledTerm = snapshotTerm
    const latest = this.#pending.clear()
    if (latest !== undefined) this.#context.notify({ type: 'abandoned', number: proposalSequenceFromBytes(latest) })
  }

  /** Drops failed and timed-out proposals. After a process pause, the apply thread may not have timed them out yet. */
  #dropFailed(): void {
    const { raft, notify } = this.#context
    const failedBefore = this.#options.failedBefore()
    const cutoffMs = this.#cutoffMs(this.#expiry?.ageMsMax)
    const latest = this.#pending.dropWhile(
      (data) => ((proposalSequenceFromBytes(data) - failedBefore) | 0) < 0 || proposalTimeFromBytes(data) < cutoffMs,
    )
    if (latest === undefined) return
    notify({ type: 'abandoned', number: proposalSequenceFromBytes(latest) })
    // Resend all pending proposals: the leader accepts them only in sequence, so it ignored those after a lost one.
    if (raft.role.kind !== 'leader') this.#pending.rewind()
  }

  /** Proposals made before this cluster time have expired. */
  #cutoffMs(ageMsMax: number | undefined): number {
    if (this.#expiry === undefined || ageMsMax === undefined) return Number.NEGATIVE_INFINITY
    return this.#context.monotonicMs() + this.#expiry.offsetMs - ageMsMax
  }

  /** The next proposal to send, dropping cancelled ones. Undefined if none, or if a cancelled one cannot be dropped. */
  #next(): Uint8Array | undefined {
    for (let data = this.#pending.next; data !== undefined; data = this.#pending.next) {
      const number = proposalSequenceFromBytes(data)
      if (!this.#options.withdrawn.has(number)) return data
      if (!this.#pending.dropNext()) break
      this.#context.notify({ type: 'withdrawn', number })
    }
    return undefined
  }

  #append(): void {
    const pending = this.#pending
    const isAlone = this.#options.isAlone()
    for (let data = this.#next(); data !== undefined; data = this.#next()) {
      if (!isAlone && this.#appendedBytes - this.#flushedBytes >= unflushedBytesMax) return
      if (this.#context.raft.propose(data).kind !== 'appended') return
      this.#appendedBytes += data.length
      pending.markSent()
    }
  }

  #forward(leader: MemberId, term: number): void {
    const { raft, send } = this.#context
    const { origin } = this.#options
    const ageMsMax = this.#expiry?.ageMsMax
    const pending = this.#pending
    const sendable = (): Uint8Array | undefined => (pending.inflightBytes < inflightBytesMax ? this.#next() : undefined)
    while (sendable() !== undefined) {
      const { oldest, firstUnsent: first } = pending
      const data: Uint8Array[] = []
      for (let next = sendable(); next !== undefined && data.length < proposalsPerMessageMax; next = sendable()) {
        data.push(next)
        pending.markSent()
      }
      if (data.length > 0)
        send({ type: 'proposals', from: raft.id, to: leader, term, origin, oldest, first, ageMsMax, data })
    }
  }
}
