/**
 * The key tree of the etcd v2 API as a pure state machine. It takes commands and returns events, read results and
 * snapshots as plain values. Rendering them as JSON is left to the server.
 *
 * @packageDocumentation
 */

export { toClientKeyPath } from './v2/client-path.ts'
export type {
  CompareCondition,
  DeadlineMs,
  StoreCommand,
  StoreErrorCode,
  StoreErrorResult,
  StorePath,
} from './v2/command.ts'
export { decodeCommand, encodeCommand, encodedSizeMax } from './v2/command-codec.ts'
export { type TtlOverflowRule, ttlToDeadlineMs } from './v2/deadline.ts'
export { eventSizeBytes, type StoreAction, type StoreEvent, type StoreNode } from './v2/event.ts'
export { type KeyLease, leasedDeadlineMs, leaseSecondsOf, visibleDeadlineMs } from './v2/lease.ts'
export { storeLimits } from './v2/limits.ts'
export { createSnapshotRestorer, type SnapshotRestorer } from './v2/restore.ts'
export { writtenFormatVersion as snapshotVersion } from './v2/snapshot-format.ts'
export { createStore, createStoreFromNodes, type ImportedNode, type StoreOptions } from './v2/store.ts'
export type {
  CommandIndexAndTime,
  ListedNode,
  ListedValueChunk,
  Listing,
  ReadOptions,
  ReadResult,
  SnapshotChunkIterator,
  Store,
  StoreCommandResult,
  StoreStats,
  Watcher,
  WatchOptions,
  WatchResult,
} from './v2/store-port.ts'
