/**
 * Delays log compaction on a leader while a follower fetches a snapshot and catches up after it. Otherwise a follower
 * in a busy cluster would need one snapshot after another.
 */
import type { MemberId, RaftStatus } from '@cluster/raft'

/** The estimated memory overhead of an entry. */
const entryBytes = 200
/** Entries are not retained for a follower that has been silent for this many ticks. */
const silentTicksMax = 40

export class CatchUpLogRetention {
  readonly #bytesMax: number
  /** For each follower that entries are retained for, the tick of its latest message. */
  readonly #heardTicks = new Map<MemberId, number>()
  /** Entry ranges whose compaction is delayed for followers that catch up after a snapshot, oldest first. */
  #runs: { readonly lastIndex: number; readonly bytes: number }[] = []
  #newBytes = 0

  /** @param bytesMax a member that falls further behind needs another snapshot */
  constructor(bytesMax = 512 * 1024 * 1024) {
    this.#bytesMax = bytesMax
  }

  keepFor(member: MemberId, tick: number): void {
    this.#heardTicks.set(member, tick)
  }

  noteHeard(member: MemberId, tick: number): void {
    if (this.#heardTicks.has(member)) this.keepFor(member, tick)
  }

  noteApplied(sizeBytes: number): void {
    this.#newBytes += entryBytes + sizeBytes
  }

  /** Lowers the compaction index `lastIndex` to keep entries that recovering followers need. Undefined: keep all. */
  release(lastIndex: number, peers: RaftStatus['peers'], tick: number): number | undefined {
    this.#runs.push({ lastIndex, bytes: this.#newBytes })
    this.#newBytes = 0
    let unneeded = lastIndex
    for (const [id, heardTick] of this.#heardTicks) {
      const match = peers.find(({ member }) => member === id)?.match ?? lastIndex
      if (match >= lastIndex || tick - heardTick > silentTicksMax) this.#heardTicks.delete(id)
      else unneeded = Math.min(unneeded, match)
    }
    const needed = this.#runs.filter((run) => run.lastIndex > unneeded)
    const fits = needed.reduce((sum, { bytes }) => sum + bytes, 0) <= this.#bytesMax
    const forgotten = fits ? this.#runs.at(-1 - needed.length)?.lastIndex : lastIndex
    this.#runs = fits ? needed : []
    return forgotten
  }
}
