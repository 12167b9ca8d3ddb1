/**
 * The parts that `openReplica` is made of. They are for programs that keep the list of members in their own state or encode
 * commands without a copy, and for simulations that bring their own disk, network and time.
 * @packageDocumentation
 */
export { foreignData } from './errors.ts'
export { encodeFounders, type Founder } from './founding.ts'
export type { MembersChange, Roster } from './member-changes.ts'
export {
  type ProposalFailure,
  type ReplicaPort,
  type ReplicaStatus,
  recordForcedCluster,
  type Settled,
} from './replica.ts'
export { type ReplicaOptions, type RunningReplica, startReplica } from './replica-loop.ts'
export { fullSnapshotLimits, type SnapshotLimits } from './snapshotter.ts'
export type { InPlaceCodec, StateMachine } from './state-machine.ts'
export type { ElectionTiming, Part } from './threads/consensus-part.ts'
export type { PeerPort } from './threads/consensus-worker.ts'
export { type FollowerFigures, noFollowerFigures } from './threads/heartbeat-figures.ts'
export { createLocalPipeline, type Schedule } from './threads/local-pipeline.ts'
export { entryBytesMaxOf, openPipeline } from './threads/open-pipeline.ts'
export { decodePeerMessage, encodePeerMessage } from './threads/peer-wire.ts'
export type { MemberStatus, MembersNews, PeerMessage, Peers } from './threads/peers.ts'
export type { Pipeline } from './threads/pipeline.ts'
export { runReplicaWorker } from './threads/run-worker.ts'
export { openSocketPeers, type SocketPeers } from './threads/socket-peers.ts'
export { processTimers, type Timers } from './timers.ts'
