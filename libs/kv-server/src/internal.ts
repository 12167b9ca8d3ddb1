/**
 * For the other packages of this repository. These names may change in any release.
 * @packageDocumentation
 */
export { applySnapshotLimitDefaults, defaultTiming, proposalTimeoutMsFor } from '@cluster/replica/internal'
export { deriveMemberAndClusterId } from './bootstrap.ts'
export { defaultMember, etcdVersion } from './defaults.ts'
export { hasRaftLog } from './discovery/cluster-files.ts'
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
  findInitialClusterProblem,
  findUrlProblem,
  type InitialPeer,
  parseInitialCluster,
  peerUrlsByMember,
} from './initial-cluster.ts'
export { fetchClusterToJoin, type JoinOptions } from './join-cluster.ts'
export { type MemberState, readMemberStates } from './member-states.ts'
export { defaultV3Settings } from './v3/settings.ts'
