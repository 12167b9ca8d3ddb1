/**
 * The limits of one store for all its clients together. docs/operating.md shows these numbers. Sizes in bytes, times in
 * ms.
 */
export const serverLimits = {
  /** The largest form: Go's limit, which is etcd's. */
  formSizeBytesMax: 10 * 2 ** 20,
  /** Writes that wait for the disk; a power of two. Beyond either: 300 `too many requests`. */
  waitingWritesMax: 16_384,
  waitingBytesMax: 64 * 2 ** 20,
  /**
   * Concurrent reads of long values and large directories. Each keeps the nodes alive that are overwritten meanwhile.
   */
  largeReadsMax: 16,
  /** How long the client of a large read may stall: normally, and while other reads are queued. */
  largeReadStallMs: 30_000,
  largeReadStallInLineMs: 5000,
} as const
