/**
 * The tree of the etcd v2 API as a state machine: commands in, events, readings and snapshots out, all of them plain values.
 * Pure. How they look in JSON is known by whoever speaks the protocol.
 * @packageDocumentation
 */
export type { Command, Compare, DeadlineMs, StoreErrorCode, StorePath, StoreRefusal } from './v2/command.ts'
export { decodeCommand, encodeCommand, encodedSizeMax } from './v2/command-codec.ts'
export { type DeadlineRule, deadlineOf } from './v2/deadline.ts'
export { eventSizeBytes, type StoreAction, type StoreEvent, type StoreNode } from './v2/event.ts'
export { storeLimits } from './v2/limits.ts'
export { createRestore, type Restore } from './v2/restore.ts'
export { shownPath } from './v2/shown-path.ts'
export { writtenVersion as snapshotVersion } from './v2/snapshot-format.ts'
export { continueStore, createStore, type GivenNode, type StoreOptions } from './v2/store.ts'
export type {
  AppliedAt,
  ListedNode,
  ListedPart,
  Listing,
  Outcome,
  Reading,
  ReadOptions,
  SnapshotParts,
  Store,
  StoreStats,
  Watcher,
  Watching,
  WatchOptions,
} from './v2/store-port.ts'
