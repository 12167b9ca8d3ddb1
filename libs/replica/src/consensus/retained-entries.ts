/**
 * Entries that a leader keeps for members that need a snapshot: while they fetch it, store it, and take the entries behind
 * it. If they were forgotten earlier, a member of a busy cluster would need one snapshot after the other.
 */
import type { MemberId, RaftStatus } from '@cluster/raft'

/** Beside its data, what an entry takes. */
const entryBytes = 200
/** Nothing is kept for a member that is silent for so long. */
const silentTicksMax = 40

export class RetainedEntries {
  readonly #bytesMax: number
  /** When each of these members was heard last. */
  readonly #heardTicks = new Map<MemberId, number>()
  /** Runs of entries that only these members need, oldest first. */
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

  /** Entries up to `lastIndex` are not recent any more. Returns up to which one all may be forgotten, if to any. */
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
