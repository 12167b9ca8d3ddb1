/**
 * A durable key-value store in your own process, alone or replicated. `openStore` opens it. It can also serve other
 * processes with etcd's v2 and v3 APIs.
 * @packageDocumentation
 */

export type { ListenAddress, PeerTls, ServerTls } from '@cluster/http'
export {
  type Conflict,
  type DeleteOptions,
  isKvError,
  type Key,
  type Kv,
  type KvEntry,
  type KvError,
  type KvErrorCode,
  type KvEvent,
  type KvSnapshot,
  type Precondition,
  type PutOptions,
  type Revision,
} from '@cluster/kv'
export type { Logger, Meter, Result } from '@cluster/prelude'
export type { ElectionTiming, SnapshotLimits } from '@cluster/replica/internal'
export { isStoreError, type KvServerErrorCode, type StoreError } from './errors.ts'
export type { StoreMember } from './named-members.ts'
export { type EmbeddedKv, type EmbeddedStore, type EtcdApi, openStore, type StoreStatus } from './open-store.ts'
export type { OpenStoreOptions } from './store-options.ts'
export type { AutoCompaction } from './v3/auto-compaction.ts'
