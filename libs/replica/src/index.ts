/**
 * Replicates a state machine across several machines, and never loses an acknowledged command. You write `apply`,
 * `snapshot` and `restore`. `openReplica` provides Raft, the write-ahead log, snapshots, membership and the transport.
 * @packageDocumentation
 */

export type { Logger, Meter } from '@cluster/prelude'
export type { SnapshotLimits } from './apply/replica-options.ts'
export type { ClusterSettings } from './cluster-settings.ts'
export type { FollowerMetrics } from './consensus/heartbeat-metrics.ts'
export type { ElectionTiming } from './consensus/timing.ts'
export { isReplicaError, NotCommitted, ReplicaError, type ReplicaErrorCode } from './errors.ts'
export { type OpenReplicaOptions, openReplica, type Replica } from './open-replica.ts'
export type { MembershipChangeOptions, NetworkMetrics, ProposalFailure, ReplicaStatus } from './replica.ts'
export type { CommandIndexAndTime, ExpiryHooks, HashableState, StateMachine } from './state-machine.ts'
export type { PeerTraffic } from './transport/peers.ts'
export type { Codec, Member } from './with-membership.ts'
