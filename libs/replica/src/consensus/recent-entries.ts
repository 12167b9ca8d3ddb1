/**
 * Decides how many applied entries stay in memory: enough for a follower that was briefly away. Others get a snapshot.
 * Half of the entries are dropped at a time, which is cheaper than one by one.
 */
export const recentEntriesMax = 5000
const bytesMax = 8 * 1024 * 1024

export class RecentEntryWindow {
  countMax: number
  /** The count and size of the newer half of the applied entries that are kept in memory. */
  #count = 0
  #bytes = 0
  /** The log index up to which the in-memory log is compacted next time. */
  #olderEnd = 0

  constructor(countMax: number) {
    this.countMax = countMax
  }

  /** Records an applied entry. Returns the index up to which the log may now be compacted, if that has advanced. */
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
