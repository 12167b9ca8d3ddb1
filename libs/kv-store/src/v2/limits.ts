/** What a store keeps for watchers, and does in one step. docs/operating.md shows these numbers. */
export const storeLimits = {
  /** What a watcher may be behind; beyond either it is over. */
  eventsBehindMax: 100,
  bytesBehindMax: 32 * 2 ** 20,
  /** What `waitIndex` may ask for. */
  historyEventsMax: 1000,
  /** It is on the heap, which grows to several times what it holds, and in every snapshot. */
  historyBytesMax: 64 * 2 ** 20,
  /** Nodes that a sync ends, a few milliseconds of work; the next one goes on. The same on all members. */
  expiriesPerSync: 1000,
} as const
