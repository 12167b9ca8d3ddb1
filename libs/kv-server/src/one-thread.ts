/**
 * A replicated store without threads, sockets and clocks of its own: whoever runs it brings disk, network and time. For
 * simulations.
 * @packageDocumentation
 */

export { bootstrap } from './bootstrap.ts'
export type { Replica, Settled } from './replica/replica.ts'
export { type RunningReplica, type StoreReplicaOptions, startStoreReplica } from './replica/store-replica.ts'
export { submit } from './replica/submit.ts'
