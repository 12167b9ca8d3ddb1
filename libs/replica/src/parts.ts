/**
 * The parts that `openReplica` is made of. They are for programs that keep the list of members in their own state or encode
 * commands without a copy, and for simulations that bring their own disk, network and time.
 * @packageDocumentation
 */

export { startReplica } from './apply/replica-loop.ts'
export type { ReplicaOptions, RunningReplica } from './apply/replica-options.ts'
export { fullSnapshotLimits, type SnapshotLimits } from './apply/snapshotter.ts'
export { emptyFollowerMetrics, type FollowerMetrics } from './consensus/heartbeat-metrics.ts'
export type { ElectionTiming } from './consensus/timing.ts'
export { foreignData } from './errors.ts'
export { createForceMarker } from './force-marker.ts'
export { encodeFounders, type Founder } from './founding.ts'
export { newLogIncarnation } from './incarnation.ts'
export type { LoggedChange, MembershipChange, MembershipStore } from './member-changes.ts'
export { type ChangeRefusalReason, ChangeRefused, checkMembershipChange } from './membership-rules.ts'
export type {
  Caller,
  ChangeOptions,
  ProposalFailure,
  ReplicaPort,
  ReplicaStatus,
  Settled,
} from './replica.ts'
export type { InPlaceCodec, StateMachine } from './state-machine.ts'
export type { PeerPort } from './threads/consensus-worker.ts'
export { createLocalPipeline, type Schedule } from './threads/local-pipeline.ts'
export { entryBytesMaxOf, openPipeline } from './threads/open-pipeline.ts'
export type { Part } from './threads/part.ts'
export type { Pipeline } from './threads/pipeline.ts'
export { runReplicaWorker } from './threads/run-worker.ts'
export { processTimers, type Timers } from './timers.ts'
export { PeerLogs } from './transport/peer-logs.ts'
export type { PeerNetwork } from './transport/peer-network.ts'
export { decodePeerMessage, encodePeerMessage } from './transport/peer-wire.ts'
export type { MemberStatus, MembershipView, PeerMessage, Peers } from './transport/peers.ts'
export { checkClusterIsLost, probeOtherMembers } from './transport/probe-cluster.ts'
export { createStreamPeers, openSocketPeers, type SocketPeers, type StreamPeers } from './transport/socket-peers.ts'
