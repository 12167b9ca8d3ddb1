/**
 * A replicated store for simulations. The caller supplies disk, network and time; it uses no threads, sockets or clocks
 * of its own.
 * @packageDocumentation
 */

export { createV3AuthReader } from './auth/v3-state.ts'
export { bootstrap, deriveInitialMembers, deriveMemberAndClusterId, type MemberSettings } from './bootstrap.ts'
export { fetchClusterToJoin } from './join-cluster.ts'
export type { ProposalResult, Replica } from './replica/replica.ts'
export { type RunningReplica, type StoreReplicaOptions, startStoreReplica } from './replica/store-replica.ts'
export { submitCommand } from './replica/submit.ts'
export { submitLeased } from './replica/submit-leased.ts'
export { createMembersHandler } from './v2/members.ts'
export { createV3Api } from './v3/api.ts'
export { defaultV3Settings } from './v3/settings.ts'
