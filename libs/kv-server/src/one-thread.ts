/**
 * A replicated store for simulations. The caller supplies disk, network and time; it uses no threads, sockets or clocks
 * of its own.
 * @packageDocumentation
 */

export { bootstrap, deriveInitialMembers, deriveMemberAndClusterId, type MemberSettings } from './bootstrap.ts'
export { fetchClusterToJoin } from './join-cluster.ts'
export type { MvccFailure, MvccReplica } from './replica/mvcc-replica.ts'
export type { ProposalResult, Replica } from './replica/replica.ts'
export { type RunningReplica, type StoreReplicaOptions, startStoreReplica } from './replica/store-replica.ts'
export { submitCommand } from './replica/submit.ts'
export { submitLeased } from './replica/submit-leased.ts'
export { createMembersHandler } from './v2/members.ts'
