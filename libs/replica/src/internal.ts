/**
 * For the other packages of this repository: the parts that `openReplica` is made of, and the formats of log entries and
 * snapshot metadata. These names may change in any release.
 * @packageDocumentation
 */

export { startReplica } from './apply/replica-loop.ts'
export type { ReplicaOptions, RunningReplica } from './apply/replica-options.ts'
export { applySnapshotLimitDefaults, type SnapshotLimits } from './apply/replica-options.ts'
export { type ClusterSettings, checkNewMember, resolveClusterSettings } from './cluster-settings.ts'
export { emptyFollowerMetrics, type FollowerMetrics } from './consensus/heartbeat-metrics.ts'
export { defaultTiming, type ElectionTiming, proposalTimeoutMsFor } from './consensus/timing.ts'
export {
  decodeSnapshotMetadata,
  encodeSnapshotMetadata,
  entryHeaderBytes,
  entryKind,
  readProposalTimeMs,
} from './entry.ts'
export { foreignDataDirectoryError, rejectedByPeersError } from './errors.ts'
export { createForceNewClusterMarker } from './force-marker.ts'
export { decodeInitialMembers, encodeInitialMembers, type InitialMember, initialConfiguration } from './founding.ts'
export { randomLogIncarnationId } from './incarnation.ts'
export type { Lease, LeasePort, LeaseTerms } from './lease.ts'
export type { LoggedMembershipChange, MembershipChange, MembershipStore } from './member-changes.ts'
export { decodeMembershipChange } from './member-changes.ts'
export { type ChangeRefusalReason, checkMembershipChange, MemberChangeError } from './membership-rules.ts'
export { refoundedAdvice } from './problems.ts'
export type {
  MembershipChangeOptions,
  ProposalCancellation,
  ProposalFailure,
  ReplicaPort,
  ReplicaStatus,
  SettledProposal,
} from './replica.ts'
export type { StateMachine, ZeroCopyCommandCodec } from './state-machine.ts'
export type { PeerListenerOptions } from './threads/consensus-worker.ts'
export { createSingleThreadPipeline, type ScheduleCallback } from './threads/local-pipeline.ts'
export { entryBytesMaxForSegment, openPipeline } from './threads/open-pipeline.ts'
export type { PipelineStage } from './threads/part.ts'
export type { WritePipeline } from './threads/pipeline.ts'
export { systemTimers, type Timers } from './timers.ts'
export { PeerLogLossDetector } from './transport/peer-logs.ts'
export type { PeerNetwork } from './transport/peer-network.ts'
export { decodePeerMessage, encodePeerMessage } from './transport/peer-wire.ts'
export type { MemberStatus, MembershipView, PeerMessage, PeerTransport } from './transport/peers.ts'
export { assertQuorumIsLost, parseMemberStatus, probeOtherMembers } from './transport/probe-cluster.ts'
export {
  createStreamTransport,
  dialTlsOf,
  openSocketTransport,
  type SocketTransport,
  type StreamTransport,
} from './transport/socket-peers.ts'
export {
  type CommandEnvelope,
  type CommandEnvelopeResult,
  commandEnvelopeCodec,
  commandEnvelopeKind,
  jsonCodec,
  wrapWithMemberList,
} from './with-membership.ts'
