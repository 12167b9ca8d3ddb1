/**
 * A durable key-value store in your own process, and an etcd-compatible server as a library. `openStore` opens a store.
 * `openServer` starts the whole server of one member, with its listeners.
 * @packageDocumentation
 */

export type { ReplicaStatus, SnapshotLimits } from '@cluster/replica/internal'
export type { ClientAccessFilter } from './auth/gate.ts'
export type { MemberSettings } from './bootstrap.ts'
export {
  decideMemberOrProxy,
  type InitialClusterSource,
  type MemberOrProxyOptions,
  type MemberOrProxyRole,
} from './discovery/find-role.ts'
export type { StoreDump } from './dump.ts'
export { KvServerError, type KvServerErrorCode } from './errors.ts'
export type { LogLevel } from './http/local-log.ts'
export type { ExpvarProcessInfo } from './http/member-info.ts'
export type { MetricsText } from './http/metrics.ts'
export type { ClusterJoinInfo } from './join-cluster.ts'
export type { ListedMember } from './member-states.ts'
export { type EmbeddedStore, type OpenStoreOptions, openStore, type StoreMembersApi } from './open-store.ts'
export { openProxy, type ProxyOptions, type ProxySettings, type StoreProxy } from './proxy/open-proxy.ts'
export type { Replica } from './replica/replica.ts'
export { openServer, type Server, type ServerOptions } from './server.ts'
export type { AutoCompaction } from './v3/auto-compaction.ts'
export type { JwtClaims, JwtCodec, V3Options } from './v3/settings.ts'
