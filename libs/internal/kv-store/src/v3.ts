/**
 * The multi-version store of the etcd v3 API as a pure state machine: revisions, ranges, transactions, leases, watchers,
 * compaction and alarms. It takes commands and returns plain values; KeyValues stay in their protobuf encoding.
 *
 * @packageDocumentation
 */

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
  decodeCommand,
  encodeCommand,
  encodedSizeMax,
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
