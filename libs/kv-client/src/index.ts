/**
 * A client of etcd and kvd behind the `Kv` interface. `connectEtcd` takes endpoints, and detects whether to use the v2 or
 * the v3 API.
 * @packageDocumentation
 */
export type { ClientTls } from '@cluster/http'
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
export type { Logger, Result } from '@cluster/prelude'
export { type ConnectEtcdOptions, connectEtcd } from './connect-etcd.ts'
export type { EtcdStore } from './connect-options.ts'
export { isKvClientError, type KvClientError, type KvClientErrorCode } from './errors.ts'
export type { EtcdMemberState, EtcdMembers } from './member-states.ts'
