/**
 * The formats of log entries and of snapshot metadata, for programs that read a data directory without opening it.
 * @packageDocumentation
 */
export {
  decodeSnapshotHead,
  encodeSnapshotHead,
  entryDataHeadBytes,
  entryKind,
  type SnapshotHead,
  timeOfEntry,
} from './entry.ts'
export { decodeFounders } from './founding.ts'
export { newLogIncarnation } from './incarnation.ts'
export { decodeMembershipChange } from './member-changes.ts'
