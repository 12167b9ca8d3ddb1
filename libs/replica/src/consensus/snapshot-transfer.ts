/**
 * Carries snapshots between members, and keeps the timeouts of a transfer. The follower pulls one part at a time. The apply
 * threads read and write the files (apply/snapshot-exchange.ts).
 */
import type { InstallSnapshot, MemberId } from '@cluster/raft'
import type { StoredSnapshot } from '../threads/messages.ts'
import type { PeerMessage, SnapshotPart } from '../transport/peers.ts'
import type { ConsensusThreadDeps } from './context.ts'
import type { CatchUpLogRetention } from './retained-entries.ts'

/** A follower repeats the request for a part after this many ticks without an answer. */
const retryTicks = 20
/** Ticks that the leader waits for a follower to start or finish a snapshot download before Raft probes it again. */
const responseTicks = 10

/** The follower's side of a transfer. */
export class SnapshotReceiver {
  readonly #context: ConsensusThreadDeps
  /** The leader's message that announced the snapshot, and the part that was requested last. */
  #fetch: { readonly offer: InstallSnapshot; readonly number: number; readonly sinceTick: number } | undefined

  constructor(context: ConsensusThreadDeps) {
    this.#context = context
  }

  /** The index of the snapshot that is being fetched, if there is one. */
  get fetchingIndex(): number | undefined {
    return this.#fetch?.offer.snapshot.index
  }

  /** Starts to fetch the snapshot that the leader announces. Returns false if the message is stale or a duplicate. */
  onOffer(offer: InstallSnapshot): boolean {
    const { raft, ticks } = this.#context
    // Ignore a second InstallSnapshot while chunks are arriving. If the transfer has stalled, start again with it.
    const isActive = this.#fetch !== undefined && ticks() - this.#fetch.sinceTick < responseTicks
    if (isActive || offer.term < raft.role.term) return false
    this.#fetch = { offer, number: 0, sinceTick: ticks() }
    this.#sendRequest()
    return true
  }

  onPart({ type, from, to, ...part }: Extract<PeerMessage, { type: 'snapshot-part' }>): void {
    if (this.#fetch?.offer.from === from) this.#context.notify({ ...part, type, member: from })
  }

  /** Asks the leader for the snapshot chunk that the apply thread needs next. */
  request(number: number): void {
    if (this.#fetch === undefined) return
    this.#fetch = { ...this.#fetch, number, sinceTick: this.#context.ticks() }
    this.#sendRequest()
  }

  /** Passes the leader's InstallSnapshot message to Raft. It was held back until the snapshot was durable. */
  onStored(snapshot: StoredSnapshot): void {
    const offer = this.#fetch?.offer
    this.#fetch = undefined
    if (offer !== undefined) this.#context.raft.step({ ...offer, snapshot: { ...snapshot, data: new Uint8Array(0) } })
  }

  tick(): void {
    if (this.#fetch === undefined) return
    const { offer, number, sinceTick } = this.#fetch
    const waitedTicks = this.#context.ticks() - sinceTick
    if (waitedTicks % retryTicks !== retryTicks - 1) return
    // The first chunk has no timeout, because the leader may need long to write the snapshot.
    const isLost = number > 0 && waitedTicks > 10 * retryTicks
    if (isLost || offer.term !== this.#context.raft.role.term) this.#fetch = undefined
    else this.#sendRequest()
  }

  #sendRequest(): void {
    if (this.#fetch === undefined) return
    const { offer, number } = this.#fetch
    const { from: leader, to: self } = offer
    this.#context.send({ type: 'snapshot-request', from: self, to: leader, member: self, number, atLeast: 0 })
  }
}

/** The leader's side of its transfers. */
export class SnapshotSender {
  readonly #context: ConsensusThreadDeps
  readonly #retained: Pick<CatchUpLogRetention, 'keepFor'>
  /** For each follower that needs a snapshot, the tick at which its transfer counts as ended. */
  readonly #deadlines = new Map<MemberId, number>()

  constructor(context: ConsensusThreadDeps, retained: Pick<CatchUpLogRetention, 'keepFor'>) {
    this.#context = context
    this.#retained = retained
  }

  get recipients(): readonly MemberId[] {
    return [...this.#deadlines.keys()]
  }

  noteOffered(member: MemberId): void {
    this.#extend(member, responseTicks)
  }

  onRequest(member: MemberId, number: number): void {
    const { raft, notify } = this.#context
    this.#extend(member, 2 * retryTicks)
    notify({ type: 'snapshot-request', request: { member, number, atLeast: raft.status.firstIndex - 1 } })
  }

  sendPart(part: SnapshotPart): void {
    const { raft, send } = this.#context
    if (part.isLast) this.#extend(part.member, responseTicks)
    send({ type: 'snapshot-part', from: raft.id, to: part.member, ...part })
  }

  /** Ends the transfers whose follower has stopped requesting parts (finished or dead), so that Raft probes it. */
  tick(): void {
    for (const [member, deadline] of this.#deadlines) {
      if (this.#context.ticks() < deadline) continue
      this.#deadlines.delete(member)
      this.#context.raft.snapshotEnded(member)
    }
  }

  /** Ends the transfers to removed members. `tick` cannot do it, because a leader that is left alone stops ticking. */
  retainOnly(members: readonly MemberId[]): void {
    for (const member of this.#deadlines.keys()) if (!members.includes(member)) this.#deadlines.delete(member)
  }

  #extend(member: MemberId, forTicks: number): void {
    const now = this.#context.ticks()
    this.#deadlines.set(member, now + forTicks)
    this.#retained.keepFor(member, now)
  }
}
