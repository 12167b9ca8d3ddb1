/**
 * ReadIndex requests that wait for the leader to confirm its leadership. A read is confirmed when a majority answers a
 * heartbeat round that began after it (docs/rules/raft.md §4.1–§4.3).
 */
import type { MemberId } from './entry.ts'

export type WaitingRead = {
  readonly read: number
  /** The member that requested the read: this one or a follower. */
  readonly from: MemberId
  readonly tick: number
  /** The index that must be applied before the read is served. */
  index: number
  /** The heartbeat round that confirms the read. */
  round: number
}

const none: readonly WaitingRead[] = []

export class ReadQueue {
  /** The pending reads in order of arrival, so their `round`, `index` and `tick` never decrease. */
  #waiting: WaitingRead[] = []

  add(read: WaitingRead): void {
    this.#waiting.push(read)
  }

  get isEmpty(): boolean {
    return this.#waiting.length === 0
  }

  /** The tick at which the oldest read was queued; `Infinity` for none. */
  get oldestTick(): number {
    return (this.isEmpty ? undefined : this.#waiting[0]?.tick) ?? Number.POSITIVE_INFINITY
  }

  /** The round that the latest read waits for, 0 for none. */
  get lastRound(): number {
    // Called for every Ready; avoid the out-of-bounds array read, which is slow in V8.
    return this.isEmpty ? 0 : (this.#waiting[this.#waiting.length - 1]?.round ?? 0)
  }

  /** Sets the index and the round of all waiting reads. */
  restart(index: number, round: number): void {
    for (const read of this.#waiting) {
      read.index = index
      read.round = round
    }
  }

  /** Removes one read. Returns false if it is not queued. */
  take(read: number): boolean {
    const at = this.#waiting.findIndex((waiting) => waiting.read === read)
    if (at !== -1) this.#waiting.splice(at, 1)
    return at !== -1
  }

  /** Removes and returns the reads that this round confirms. */
  takeConfirmed(round: number): readonly WaitingRead[] {
    return this.#takeWhile((read) => read.round <= round)
  }

  /** Removes and returns the reads that were queued before this tick. */
  takeOlderThan(tick: number): readonly WaitingRead[] {
    return this.#takeWhile((read) => read.tick < tick)
  }

  takeAll(): readonly WaitingRead[] {
    return this.#takeWhile(() => true)
  }

  #takeWhile(isTaken: (read: WaitingRead) => boolean): readonly WaitingRead[] {
    const first = this.#waiting[0]
    if (first === undefined || !isTaken(first)) return none
    const left = this.#waiting.findIndex((read) => !isTaken(read))
    return this.#waiting.splice(0, left === -1 ? this.#waiting.length : left)
  }
}
