/**
 * A key-value port for cluster state: a tree of text values, read as of one revision, written under a precondition,
 * watched from a revision on. With it: `follow`, which keeps a prefix in memory through outages, `withLock` and
 * `createElection`. The stores are in `@cluster/kv-server` and `@cluster/kv-client`.
 * @packageDocumentation
 */

export type { Clock, Handle, Logger, Random, Result } from '@cluster/prelude'
export { createElection, type Election, type ElectionUpdate, type Leader, type Leadership } from './election.ts'
export { isKvError, KvError, type KvErrorCode } from './errors.ts'
export { type FollowOptions, type FollowUpdate, follow, type PrefixView } from './follow.ts'
export type {
  Conflict,
  DeleteOptions,
  Key,
  Kv,
  KvEntry,
  KvEvent,
  KvSnapshot,
  Precondition,
  PutOptions,
  RangeOptions,
  Revision,
  WatchOptions,
} from './kv.ts'
export { type HeldLock, type LockOptions, withLock } from './lock.ts'
export type { LockSettings } from './lock-key.ts'
