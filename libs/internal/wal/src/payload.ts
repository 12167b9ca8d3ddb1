/** Encodes and decodes the payloads of log records; docs/formats/log.md has the tables. */
import { assert, tryOrUndefined } from '@cluster/prelude'
import type { HardState, LogIdentity } from './log-port.ts'

/** The header of a segment, stored in its first record. */
export type SegmentInfo = {
  /** The segment's unique ID: 16 random hex digits. */
  readonly id: string
  /** The ID of the previous segment; 16 zeros in the first. */
  readonly previousId: string
  /** The segment's sequence number, starting at 1. */
  readonly number: number
  /** The index of the next entry at the time when the segment was created. */
  readonly firstIndex: number
  /** Term of the entry before `firstIndex`, 0 for none. */
  readonly previousTerm: number
  readonly sizeBytes: number
  /** The file was recycled, so stale data instead of zeros may follow the end of the log. */
  readonly isRecycled: boolean
  readonly identity: LogIdentity
}

export type SnapshotPosition = { readonly index: number; readonly term: number }

/** The size of the index and term that precede an entry's data. */
export const entryPrefixBytes = 16
/** The size of a hard state without its `votedFor`: term, commit index and a has-vote flag. */
export const hardStatePrefixBytes = 17

const encoder = new TextEncoder()
const decoder = new TextDecoder('utf-8', { fatal: true })

export function encodeSegmentInfo(info: SegmentInfo): Uint8Array {
  const { clusterId, memberId, extra } = info.identity
  const texts = [clusterId, memberId, extra].map((text) => encoder.encode(text))
  const bytes = new Uint8Array(56 + texts.reduce((sum, text) => sum + 4 + text.length, 0))
  const view = toDataView(bytes)
  bytes.set(Buffer.from(info.id, 'hex'), 0)
  bytes.set(Buffer.from(info.previousId, 'hex'), 8)
  writeUint64(view, 16, info.number)
  writeUint64(view, 24, info.firstIndex)
  writeUint64(view, 32, info.previousTerm)
  writeUint64(view, 40, info.sizeBytes)
  view.setUint32(48, info.isRecycled ? 1 : 0, true)
  let at = 56
  for (const text of texts) {
    view.setUint32(at, text.length, true)
    bytes.set(text, at + 4)
    at += 4 + text.length
  }
  return bytes
}

/** Returns undefined for a malformed payload. */
export function decodeSegmentInfo(bytes: Uint8Array): SegmentInfo | undefined {
  if (bytes.length < 56) return undefined
  const view = toDataView(bytes)
  const [number, firstIndex, previousTerm, sizeBytes] = [16, 24, 32, 40].map((at) => readUint64(view, at))
  const texts: string[] = []
  let at = 56
  while (at + 4 <= bytes.length && texts.length < 3) {
    const end = at + 4 + view.getUint32(at, true)
    const text = end <= bytes.length ? textOf(bytes.subarray(at + 4, end)) : undefined
    if (text === undefined) return undefined
    texts.push(text)
    at = end
  }
  const [clusterId, memberId, extra] = texts
  if (at !== bytes.length || clusterId === undefined || memberId === undefined || extra === undefined) return undefined
  if (number === undefined || firstIndex === undefined || previousTerm === undefined || sizeBytes === undefined) {
    return undefined
  }
  return {
    id: toHex(bytes.subarray(0, 8)),
    previousId: toHex(bytes.subarray(8, 16)),
    number,
    firstIndex,
    previousTerm,
    sizeBytes,
    isRecycled: (view.getUint32(48, true) & 1) !== 0,
    identity: { clusterId, memberId, extra },
  }
}

export function encodeHardState(state: HardState): Uint8Array {
  const vote = encoder.encode(state.votedFor ?? '')
  const bytes = new Uint8Array(hardStatePrefixBytes + vote.length)
  const view = toDataView(bytes)
  writeUint64(view, 0, state.term)
  writeUint64(view, 8, state.commit)
  bytes[16] = state.votedFor === undefined ? 0 : 1
  bytes.set(vote, hardStatePrefixBytes)
  return bytes
}

/** Returns undefined for a malformed payload. */
export function decodeHardState(bytes: Uint8Array): HardState | undefined {
  if (bytes.length < hardStatePrefixBytes) return undefined
  const view = toDataView(bytes)
  const [term, commit] = [readUint64(view, 0), readUint64(view, 8)]
  const votedFor = textOf(bytes.subarray(hardStatePrefixBytes))
  const hasVote = bytes[16] === 1
  if (term === undefined || commit === undefined || votedFor === undefined) return undefined
  if ((!hasVote && bytes.length > hardStatePrefixBytes) || (bytes[16] ?? 2) > 1) return undefined
  return { term, commit, votedFor: hasVote ? votedFor : undefined }
}

export function encodeSnapshotPosition({ index, term }: SnapshotPosition): Uint8Array {
  const bytes = new Uint8Array(16)
  const view = toDataView(bytes)
  writeUint64(view, 0, index)
  writeUint64(view, 8, term)
  return bytes
}

/** Returns undefined for a malformed payload. */
export function decodeSnapshotPosition(bytes: Uint8Array): SnapshotPosition | undefined {
  if (bytes.length !== 16) return undefined
  const view = toDataView(bytes)
  const [index, term] = [readUint64(view, 0), readUint64(view, 8)]
  return index === undefined || term === undefined ? undefined : { index, term }
}

/** Encodes a "synced" record, which states that all records before `sequence` are durable. */
export function encodeFsyncMarkerRecord(sequence: number): Uint8Array {
  const bytes = new Uint8Array(8)
  writeUint64(toDataView(bytes), 0, sequence)
  return bytes
}

/** Writes an unsigned 64-bit little-endian number. */
export function writeUint64(view: DataView, at: number, value: number): void {
  assert(Number.isSafeInteger(value) && value >= 0, 'numbers of the log are from 0 to 2^53 - 1')
  view.setUint32(at, value >>> 0, true)
  view.setUint32(at + 4, Math.floor(value / 0x1_0000_0000), true)
}

/** Reads an unsigned 64-bit little-endian number; undefined above 2^53 - 1. */
export function readUint64(view: DataView, at: number): number | undefined {
  const value = view.getUint32(at + 4, true) * 0x1_0000_0000 + view.getUint32(at, true)
  return Number.isSafeInteger(value) ? value : undefined
}

export const toDataView = (bytes: Uint8Array): DataView =>
  new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
export const toHex = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex')

function textOf(bytes: Uint8Array): string | undefined {
  return tryOrUndefined(() => decoder.decode(bytes)) // Invalid UTF-8; the caller reports the payload as damaged.
}
