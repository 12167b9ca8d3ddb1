/**
 * For the other packages of this repository. These names may change in any release.
 * @packageDocumentation
 */
export { applySnapshotLimitDefaults, defaultTiming, proposalTimeoutMsFor } from '@cluster/replica/internal'
export { createV3AuthReader } from './auth/v3-state.ts'
export { isSnapshot, openSnapshot, readSnapshot, writeEtcdSnapshot } from './backups.ts'
export { bootstrap, deriveInitialMembers, deriveMemberAndClusterId, type MemberSettings } from './bootstrap.ts'
export { convertRestoredDirectory } from './convert-restored-directory.ts'
export { checkDataDirectory, type DecodedEntry, decodeLogEntry, restoreSnapshot } from './data-directory.ts'
export { defaultMember, etcdVersion, startRequestFiles } from './defaults.ts'
export { hasRaftLog } from './discovery/cluster-files.ts'
export { decideMemberOrProxy, type InitialClusterSource, type MemberOrProxyOptions } from './discovery/find-role.ts'
export { dumpEntries, type StoreDump } from './dump.ts'
export { createV2Emulation } from './emulation/v2-emulation.ts'
export { createWatchCache } from './emulation/watch-cache.ts'
export { readEtcdDirectory } from './etcd-files/directory.ts'
export { type EtcdNode, parseEtcdNode, parseEtcdStoreJson } from './etcd-files/v2-node.ts'
export { createMemberDirectory, type MemberDirectoryOptions } from './fallback/member-directory.ts'
export {
  type LocalReplica,
  type OpenReplicaEvents,
  type OtherMembers,
  openStoreWithFallback,
  type StoreWithFallback,
  type StoreWithFallbackOptions,
} from './fallback/store-with-fallback.ts'
export {
  checkOwnSource,
  checkQueueOrder,
  checkTakeOver,
  checkV2Import,
  endsAnonymousV2Writes,
  findLastPostedKey,
  findNewestKey,
  type ImportRefusal,
  sortQueuedKeys,
} from './import/check-import.ts'
export { countV2Keys, type ImportedKey, inOrderIndexOf, walkStoreKeys } from './import/imported-keys.ts'
export {
  findInitialClusterProblem,
  findUrlProblem,
  type InitialPeer,
  parseInitialCluster,
  peerUrlsByMember,
} from './initial-cluster.ts'
export type { ClusterJoinInfo } from './join-cluster.ts'
export { fetchClusterToJoin, type JoinOptions } from './join-cluster.ts'
export { createJwtCodec } from './jwt.ts'
export { type MemberState, readMemberStates } from './member-states.ts'
export { type MemberStore, type MemberStoreOptions, openMemberStore, type StoreMembersApi } from './member-store.ts'
export { openProxy, type ProxySettings, type StoreProxy } from './proxy/open-proxy.ts'
export { redactEntry, redactSnapshot } from './redact-log.ts'
export type { ProposalResult, Replica } from './replica/replica.ts'
export { type RunningReplica, type StoreReplicaOptions, startStoreReplica } from './replica/store-replica.ts'
export type { LoggedCommand, StoresAtEntry } from './replica/stores.ts'
export { submitCommand } from './replica/submit.ts'
export { submitLeased } from './replica/submit-leased.ts'
export {
  dumpVersionMax,
  type RestoredMember,
  randomClusterAndMemberIds,
  restoreStoreDirectory,
  runThenCloseWal,
  type StoreFiles,
  writeStoreDirectory,
  writeStoreFiles,
} from './restore.ts'
export { openServer, type Server, type ServerOptions } from './server.ts'
export { createMembersHandler } from './v2/members.ts'
export { createV3Api } from './v3/api.ts'
export type { V3Options } from './v3/settings.ts'
export { defaultV3Settings } from './v3/settings.ts'
