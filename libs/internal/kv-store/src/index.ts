/**
 * The state machines of the store: the key tree of etcd's v2 API, and the multi-version store of its v3 API. They take
 * commands and return events, read results and snapshots as plain values.
 * @packageDocumentation
 */

export { KvStoreError, type KvStoreErrorCode } from './errors.ts'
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
  Redaction,
  SnapshotChunkIterator,
  Store,
  StoreCommandResult,
  StoreStats,
  Watcher,
  WatchOptions,
  WatchResult,
} from './v2/store-port.ts'
export {
  type Alarm,
  alarmTypes,
  type Compare,
  compareResults,
  compareTargets,
  type DeleteRangeRequest,
  type KeyRange,
  type LeaseId,
  type MvccCommand,
  type MvccErrorCode,
  type MvccOutcome,
  type MvccRefusal,
  type MvccResult,
  type Operation,
  type OperationResult,
  type PutRequest,
  type RangeRequest,
  type RangeResult,
  sortOrders,
  sortTargets,
  type TxnRequest,
} from './v3/command.ts'
export {
  decodeMvccCommand,
  encodedMvccSizeMax,
  encodeMvccCommand,
  isEncodedMvccCommand,
  isMvccCommand,
} from './v3/command-codec.ts'
export { prefixRange } from './v3/key-range.ts'
export { decodeKeyValue, type EncodedKeyValue, type KeyValue, type KeyValueFields } from './v3/key-value.ts'
export { readsMaxOf } from './v3/range.ts'
export { isMvccSnapshotPart } from './v3/snapshot.ts'
export { createMvccStore, type MvccStoreOptions } from './v3/store.ts'
export type {
  CommandTime,
  Lease,
  MvccContent,
  MvccRestorer,
  MvccStats,
  MvccStore,
  MvccWatcher,
  PinnedHistory,
  WatchBatch,
  WatchEvent,
  WatchRequest,
} from './v3/store-port.ts'
export { flatten, growthBytesOf, isReadOnly, isSerializable, mvccLimits, validateCommand } from './v3/validate.ts'
