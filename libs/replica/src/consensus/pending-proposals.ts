/**
 * The uncommitted proposals of this process, in order. They can be forwarded again without being applied twice: the
 * leader accepts each one once (`ProposalDeduplicator`), and the first committed entry of a term decides the fate of
 * those forwarded in earlier terms. See docs/decisions/013-replication.md.
 */
import type { MemberId } from '@cluster/raft'

/** Proposals that a member forwards to the leader of `term`. */
export type ForwardedProposals = {
  readonly type: 'proposals'
  readonly from: MemberId
  readonly to: MemberId
  readonly term: number
  /** Identifies the process that made the proposals. */
  readonly origin: number
  /** The sequence number of the sender's oldest pending proposal. Earlier ones are done, so the leader skips them. */
  readonly oldest: number
  /** The sequence number of the first proposal in `data`. */
  readonly first: number
  /** The leader refuses a proposal that is older than this, by the cluster time. */
  readonly ageMsMax?: number | undefined
  readonly data: readonly Uint8Array[]
}

export class PendingProposals {
  #waiting: (Uint8Array | undefined)[] = []
  /** Indexes into `#waiting`: the oldest proposal, and the first that was not sent in this term. */
  #oldestAt = 0
  #unsentAt = 0
  /** The sequence number of `#waiting[0]`. */
  #start = 0
  /** Proposals from this sequence number on have never been sent to a leader. */
  #neverSent = 0
  #inflightBytes = 0

  /** The size of the proposals that were sent in this term and are not committed yet. */
  get inflightBytes(): number {
    return this.#inflightBytes
  }

  get count(): number {
    return this.#waiting.length - this.#oldestAt
  }

  /** The sequence number of the oldest proposal. */
  get oldest(): number {
    return this.#start + this.#oldestAt
  }

  /** The sequence number of the next proposal to send to the leader. */
  get firstUnsent(): number {
    return this.#start + this.#unsentAt
  }

  /** @param data must not change until it is committed */
  add(data: Uint8Array): void {
    this.#waiting.push(data)
  }

  /** The next proposal to send, if there is one. */
  get next(): Uint8Array | undefined {
    return this.#unsentAt < this.#waiting.length ? this.#waiting[this.#unsentAt] : undefined
  }

  /** Records that `next` was sent. */
  markSent(): void {
    this.#inflightBytes += this.next?.length ?? 0
    this.#unsentAt += 1
    this.#neverSent = Math.max(this.#neverSent, this.firstUnsent)
  }

  /**
   * Drops the next proposal to send, which its caller has cancelled. Returns false if it was sent before and is not the
   * oldest: the leader accepts only consecutive sequence numbers, so it would ignore the proposals after a gap.
   */
  dropNext(): boolean {
    const { next } = this
    if (next === undefined) return false
    if (this.#unsentAt === this.#oldestAt) this.#removeOldest(next)
    else if (this.firstUnsent >= this.#neverSent) this.#waiting.splice(this.#unsentAt, 1)
    else return false
    return true
  }

  /** Marks all proposals as never sent. Call it when a new term commits an entry: older sends are then lost forever. */
  startTerm(): void {
    this.rewind()
    this.#neverSent = this.oldest
  }

  /** Marks all proposals as unsent, because they may have been lost. */
  rewind(): void {
    this.#unsentAt = this.#oldestAt
    this.#inflightBytes = 0
  }

  /** Removes all proposals, and returns the newest. */
  clear(): Uint8Array | undefined {
    const latest = this.count === 0 ? undefined : this.#waiting[this.#waiting.length - 1]
    this.#start += this.#waiting.length
    this.#waiting = []
    this.#oldestAt = 0
    this.#unsentAt = 0
    this.#inflightBytes = 0
    return latest
  }

  /** Returns true if this committed entry is the oldest proposal, which is then removed. */
  settle(data: Uint8Array): boolean {
    if (this.#oldestAt === this.#waiting.length) return false
    const oldest = this.#waiting[this.#oldestAt]
    if (oldest === undefined || (oldest !== data && !isSameProposal(oldest, data))) return false
    this.#removeOldest(oldest)
    return true
  }

  /** Removes the oldest proposals for as long as they match, and returns the last one removed. */
  dropWhile(matches: (data: Uint8Array) => boolean): Uint8Array | undefined {
    let dropped: Uint8Array | undefined
    while (this.count > 0) {
      const oldest = this.#waiting[this.#oldestAt]
      if (oldest === undefined || !matches(oldest)) break
      this.#removeOldest(oldest)
      dropped = oldest
    }
    return dropped
  }

  #removeOldest(oldest: Uint8Array): void {
    // Release the data now: under load the queue never runs empty, and thousands of large proposals take gigabytes.
    this.#waiting[this.#oldestAt] = undefined
    this.#oldestAt += 1
    if (this.#unsentAt < this.#oldestAt) this.#unsentAt = this.#oldestAt
    else this.#inflightBytes -= oldest.length
    if (this.#oldestAt === this.#waiting.length || this.#oldestAt >= 4096) this.#forgetSettled()
  }

  #forgetSettled(): void {
    this.#waiting = this.#waiting.slice(this.#oldestAt)
    this.#start += this.#oldestAt
    this.#unsentAt -= this.#oldestAt
    this.#oldestAt = 0
  }
}

/** Lets a leader accept each forwarded proposal once per term, and only in sequence. */
export class ProposalDeduplicator {
  #term = 0
  /** For each proposing process, the next expected sequence number. */
  readonly #next = new Map<number, number>()

  /** @param propose appends one proposal. If it returns false, the rest is skipped, and the sender retries. */
  take({ term, origin, oldest, first, data }: ForwardedProposals, propose: (data: Uint8Array) => boolean): void {
    if (term !== this.#term) {
      this.#term = term
      this.#next.clear()
    }
    let next = Math.max(this.#next.get(origin) ?? 0, oldest)
    for (let at = next - first; at >= 0 && at < data.length; at += 1) {
      const one = data[at]
      if (one === undefined || !propose(one)) break
      next += 1
    }
    this.#next.set(origin, next)
  }
}

/** Compares the first 8 bytes: the proposer's process ID and the sequence number (docs/formats/entry.md). */
function isSameProposal(left: Uint8Array, right: Uint8Array): boolean {
  for (let at = 0; at < 8; at += 1) if (left[at] !== right[at]) return false
  return true
}
