/**
 * The data of a command entry: proposer's process ID (origin), sequence number, time and command. See
 * docs/formats/entry.md.
 */
import type { Configuration, Entry } from '@cluster/raft'
import { ReplicaError } from './errors.ts'

/** The codes under which the log stores the kind of an entry. */
export const entryKind = {
  /** A command for the state machine, after `entryHeaderBytes` of header. */
  command: 1,
  /** Begins a leader's term, without data. Entry 1 founds the cluster: see founding.ts. */
  empty: 2,
  /** A membership change. */
  configuration: 3,
} as const satisfies { readonly [Kind in Entry['kind']]: number }

const entryKindNames = ['command', 'empty', 'configuration'] as const

/** Converts the log's numeric entry kind to Raft's `Entry['kind']`. Undefined for a code from a newer version. */
export const decodeEntryKind = (kind: number): Entry['kind'] | undefined =>
  entryKindNames.find((name) => entryKind[name] === kind)

/** The little-endian header before a command: proposer's process ID (4 bytes), sequence number (4), time (8, float). */
export const entryHeaderBytes = 16

/** Writes a command entry's header. `origin` (the proposer's process ID) and `number` are unsigned 32-bit numbers. */
export function writeEntryHeader(view: DataView, offset: number, origin: number, number: number, timeMs: number): void {
  view.setUint32(offset, origin, true)
  view.setUint32(offset + 4, number, true)
  view.setFloat64(offset + 8, timeMs, true)
}

/** The random number that identifies the process that made the proposal. */
export const readProposerProcessId = (view: DataView, offset: number): number => view.getUint32(offset, true)

/** The proposal's sequence number within its process, from 0. */
export const readProposalSequence = (view: DataView, offset: number): number => view.getUint32(offset + 4, true)

/** Reads the proposal's sequence number without a `DataView`, which would cost an allocation per entry. */
export const proposalSequenceFromBytes = (data: Uint8Array): number =>
  ((data[4] ?? 0) | ((data[5] ?? 0) << 8) | ((data[6] ?? 0) << 16) | ((data[7] ?? 0) << 24)) >>> 0

/** The cluster time at which the entry was proposed. */
export const readProposalTimeMs = (view: DataView, offset: number): number => view.getFloat64(offset + 8, true)

const scratch = new DataView(new ArrayBuffer(8))

/** Reads the proposal's time without allocating a `DataView` per entry. */
export function proposalTimeFromBytes(data: Uint8Array): number {
  for (let at = 0; at < 8; at += 1) scratch.setUint8(at, data[8 + at] ?? 0)
  return scratch.getFloat64(0, true)
}

/** The first part of a snapshot, before those of the state machine. */
export type SnapshotMetadata = {
  readonly formatVersion: 1
  /** The last entry that the snapshot contains. */
  readonly index: number
  readonly term: number
  /** The cluster time of the snapshot, in ms since 1970. A member that restores it never uses an earlier time. */
  readonly timeMs: number
  /** The members as of that entry. */
  readonly configuration: Configuration
  /**
   * Tells apart clusters that were founded with the same cluster ID (incarnation.ts). Null until the first command is
   * applied.
   */
  readonly incarnation: string | null
}

const utf8 = { encode: new TextEncoder(), decode: new TextDecoder() }

/** Encodes the metadata as JSON, for the first chunk of a snapshot. */
export const encodeSnapshotMetadata = (head: SnapshotMetadata): Uint8Array => utf8.encode.encode(JSON.stringify(head))

/**
 * Parses the first part of a snapshot.
 *
 * @throws ReplicaError `replica/unknown-snapshot` if a newer version or another program wrote it
 */
export function decodeSnapshotMetadata(part: Uint8Array): SnapshotMetadata {
  let parsed: Partial<SnapshotMetadata>
  try {
    parsed = JSON.parse(utf8.decode.decode(part))
  } catch (cause) {
    throw unknownSnapshot('it does not begin with a head', cause)
  }
  const { formatVersion, index, term, timeMs, configuration, incarnation } = parsed
  if (formatVersion !== 1) throw unknownSnapshot(`its format version is ${String(formatVersion)}, this program knows 1`)
  const hasPosition = Number.isSafeInteger(index) && Number.isSafeInteger(term) && Number.isFinite(timeMs)
  if (!hasPosition || configuration === undefined || incarnation === undefined) {
    throw unknownSnapshot(`its head is ${JSON.stringify(parsed)}`)
  }
  return { formatVersion, index: index ?? 0, term: term ?? 0, timeMs: timeMs ?? 0, configuration, incarnation }
}

const unknownSnapshot = (why: string, cause?: unknown): ReplicaError =>
  new ReplicaError('replica/unknown-snapshot', `the snapshot cannot be read: ${why}`, {
    hint: 'start the program that wrote the data directory, or a newer one',
    cause,
  })
