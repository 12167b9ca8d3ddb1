/** What writing and reading a snapshot share: docs/formats/keyspace.md. */
import type { StoreAction } from './event.ts'

export const formatVersion = 2
/** Other members read it. Raise it one release after `formatVersion`: docs/formats/peer.md. */
export const writtenVersion = 2
/** Version and number of the part. */
export const partHeaderBytes = 5

/** First byte of a record. */
export const tag = { header: 1, node: 2, event: 3, more: 4, end: 5 } as const
export const nodeFlag = { isDirectory: 1, hasDeadline: 2 } as const
/** The second byte of flags says what the node was before. */
export const eventFlag = { isRefresh: 1, hasNode: 2, isDirectory: 4, hasDeadline: 8 } as const
/** By their place in a record. */
export const eventActions = [
  'set',
  'create',
  'update',
  'compareAndSwap',
  'delete',
  'compareAndDelete',
  'expire',
] as const satisfies readonly StoreAction[]
