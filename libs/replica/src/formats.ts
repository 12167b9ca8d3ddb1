/**
 * The formats of log entries and of snapshot metadata, for programs that read a data directory without opening it.
 * @packageDocumentation
 */
export {
  decodeSnapshotMetadata,
  encodeSnapshotMetadata,
  entryHeaderBytes,
  entryKind,
  readProposalTimeMs,
  type SnapshotMetadata,
} from './entry.ts'
export { decodeInitialMembers, encodeInitialMembers, initialConfiguration } from './founding.ts'
export { randomLogIncarnationId } from './incarnation.ts'
export { decodeMembershipChange } from './member-changes.ts'
