/**
 * A replicated store for simulations. The caller supplies disk, network and time; it uses no threads, sockets or clocks
 * of its own.
 * @packageDocumentation
 */

export { bootstrap, foundersOf, identityOf, type MemberSettings } from './bootstrap.ts'
export { findCluster } from './join-cluster.ts'
export type { Replica, Settled } from './replica/replica.ts'
export { type RunningReplica, type StoreReplicaOptions, startStoreReplica } from './replica/store-replica.ts'
export { submit } from './replica/submit.ts'
export { createMembersPart } from './v2/members.ts'
