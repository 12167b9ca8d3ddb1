/**
 * How much of the applied log stays in memory: enough for a member that was away for a moment. Others get a snapshot.
 * Forgets half of it at a time, which is cheaper than one by one.
 */
export const recentEntriesMax = 5000
const bytesMax = 8 * 1024 * 1024

export class RecentEntries {
  countMax: number
  /** Of the younger half. */
  #count = 0
  #bytes = 0
  /** The last entry of the older half. */
  #olderEnd = 0

  constructor(countMax: number) {
    this.countMax = countMax
  }

  /** An entry was applied. Returns up to which one all may be forgotten now, if to any. */
  add(index: number, sizeBytes: number): number | undefined {
    this.#count += 1
    this.#bytes += sizeBytes
    if (this.#count < this.countMax && this.#bytes < bytesMax) return undefined
    const forgotten = this.#olderEnd
    this.#count = 0
    this.#bytes = 0
    this.#olderEnd = index
    return forgotten === 0 ? undefined : forgotten
  }
}
