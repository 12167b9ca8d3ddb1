/** A limit on the total memory that a process holds for its clients. */

/** A connection or request that holds memory for a client. */
export type MemoryBudgetConsumer = {
  /** Frees this client's buffers, disconnecting it if needed. Called when the total is above the memory limit. */
  evict(): void
}

/** A call counts as at most this much, so that a response larger than the budget can still be sent. */
export const countedBytesMax = 64 * 2 ** 20

type Held = { readonly ownBytes: number; readonly shared: ArrayBufferLike | undefined }

/**
 * Tracks the memory buffered for all connections and requests. Above the limit it evicts the one that has held memory
 * longest, which is the slowest client.
 */
export class MemoryBudget {
  readonly #sizeBytesMax: number
  readonly #held = new Map<MemoryBudgetConsumer, Held>()
  /** Reference counts of shared buffers, each of which is counted once. */
  readonly #holders = new Map<ArrayBufferLike, number>()
  #sizeBytes = 0

  constructor(sizeBytesMax: number) {
    this.#sizeBytesMax = sizeBytesMax
  }

  get sizeBytes(): number {
    return this.#sizeBytes
  }

  /**
   * Records the memory that a connection or request now holds. Above the total limit, the oldest ones are evicted.
   *
   * @param ownBytes memory that only this holder has
   * @param shared a buffer that other holders may have too
   */
  hold(holder: MemoryBudgetConsumer, ownBytes: number, shared?: Uint8Array): void {
    const before = this.#held.get(holder)
    const memory = shared?.buffer
    this.#sizeBytes += ownBytes - (before?.ownBytes ?? 0)
    if (before?.shared !== memory) {
      this.#share(memory, 1)
      this.#share(before?.shared, -1)
    }
    this.#held.set(holder, { ownBytes, shared: memory })
    while (this.#sizeBytes > this.#sizeBytesMax) {
      const [slowest] = this.#held.keys()
      if (slowest === undefined) return
      this.leave(slowest)
      slowest.evict()
    }
  }

  /** Stops counting a connection's or request's memory. If it buffers data again, it is the last to be evicted. */
  leave(holder: MemoryBudgetConsumer): void {
    const before = this.#held.get(holder)
    if (before === undefined) return
    this.#held.delete(holder)
    this.#sizeBytes -= before.ownBytes
    this.#share(before.shared, -1)
  }

  #share(memory: ArrayBufferLike | undefined, by: 1 | -1): void {
    if (memory === undefined) return
    const holders = (this.#holders.get(memory) ?? 0) + by
    if (holders === 0) this.#holders.delete(memory)
    else this.#holders.set(memory, holders)
    if (holders === 0) this.#sizeBytes -= memory.byteLength
    else if (holders === 1 && by === 1) this.#sizeBytes += memory.byteLength
  }
}
