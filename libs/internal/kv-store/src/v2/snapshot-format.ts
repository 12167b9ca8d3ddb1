/** Constants of the snapshot format; see docs/formats/keyspace.md. */
import type { StoreAction } from './event.ts'

export const formatVersion = 2
/**
 * The format version that is written. `formatVersion` is the newest one that can be read; raise that one first and this
 * one a release later, so that older members can read new snapshots in a rolling upgrade (docs/formats/peer.md).
 */
export const writtenFormatVersion = 2
/** Each part starts with the format version (1 byte) and its sequence number (4 bytes). */
export const snapshotChunkHeaderBytes = 5

/** First byte of a record. */
export const recordTag = { header: 1, node: 2, event: 3, more: 4, end: 5 } as const
export const nodeFlag = { isDirectory: 1, hasDeadline: 2 } as const
/** An event has two flag bytes: one for the node after the change, one for the node before. */
export const eventFlag = { isRefresh: 1, hasNode: 2, isDirectory: 4, hasDeadline: 8 } as const
/** An action is encoded as its index in this list. */
export const eventActions = [
  'set',
  'create',
  'update',
  'compareAndSwap',
  'delete',
  'compareAndDelete',
  'expire',
] as const satisfies readonly StoreAction[]
