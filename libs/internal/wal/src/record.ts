/**
 * The encoding of one log record: a 32-byte header, the payload, and zero padding to a multiple of 8. See
 * docs/formats/log.md; only this file knows the offsets within a header.
 *
 * Both checksums are seeded with the segment's random ID, and the header's also covers the sequence number. So a stale
 * record in a recycled file never passes as a current one.
 */
import { crc32 } from './crc32.ts'

export const headerBytes = 32
/**
 * Every flush starts at a sector boundary, so no sector is shared by two flushes. A write therefore never touches
 * durable data, and losing a sector cannot also destroy the later record that proves that it was flushed.
 */
export const sectorBytes = 512
/** Rounds an offset up to a sector boundary. */
export const alignToSector = (offset: number): number => Math.ceil(offset / sectorBytes) * sectorBytes
/** The first three bytes of every record, and of every segment. */
export const recordMagic = Uint8Array.of(0xc7, 0x4c, 0x6f)
/** The version of the format that this build writes, and the newest that it reads. */
export const formatVersion = 1

/** The record types. The numbers are part of the format. */
export const recordType = { segment: 1, entry: 2, hardState: 3, snapshot: 4, synced: 5, end: 6 } as const
/** The highest record type that this version of the format has. */
export const recordTypeMax = 6
/** The kinds of an "end" record: the log was closed, or it continues in the next segment. */
export const endKind = { closed: 0, continued: 1 } as const

const flagBatchEnd = 1

export type RecordHeader = {
  readonly type: number
  /** Marks the last record of a batch. A batch without it is discarded. */
  readonly endsBatch: boolean
  readonly kind: number
  readonly payloadBytes: number
  readonly payloadChecksum: number
  readonly sequence: number
  /** How many records precede this one since the last fsync. Recovery uses it to tell a torn write from corruption. */
  readonly place: number
}

/** The on-disk size of a record with this payload size, including header and padding. */
export const recordBytes = (payloadBytes: number): number => headerBytes + ((payloadBytes + 7) & ~7)

/** Writes the header and the padding of the record at `at`. Its payload must already be in place. */
export function writeHeader(
  bytes: Uint8Array,
  view: DataView,
  at: number,
  type: number,
  kind: number,
  payloadBytes: number,
  seed: number,
  sequence: number,
  place: number,
): void {
  const payloadAt = at + headerBytes
  bytes.set(recordMagic, at)
  bytes[at + 3] = formatVersion
  bytes[at + 4] = type
  bytes[at + 5] = 0
  bytes[at + 6] = kind
  bytes[at + 7] = 0
  view.setUint32(at + 8, payloadBytes, true)
  view.setUint32(at + 12, crc32(bytes, payloadAt, payloadAt + payloadBytes, seed), true)
  view.setUint32(at + 16, sequence >>> 0, true)
  view.setUint32(at + 20, Math.floor(sequence / 0x1_0000_0000), true)
  view.setUint32(at + 24, place, true)
  view.setUint32(at + 28, crc32(bytes, at, at + 28, seed), true)
  bytes.fill(0, payloadAt + payloadBytes, at + recordBytes(payloadBytes))
}

/** Turns the record at `at` into the last of its batch. */
export function markBatchEnd(bytes: Uint8Array, view: DataView, at: number, seed: number): void {
  bytes[at + 5] = flagBatchEnd
  view.setUint32(at + 28, crc32(bytes, at, at + 28, seed), true)
}

/** Decodes the header at `at`, of any version; undefined if its checksum fails. Does not verify the payload. */
export function readHeader(bytes: Uint8Array, view: DataView, at: number, seed: number): RecordHeader | undefined {
  if (at + headerBytes > bytes.length || readFormatVersion(bytes, at) === undefined) return undefined
  if (crc32(bytes, at, at + 28, seed) !== view.getUint32(at + 28, true)) return undefined
  const sequence = view.getUint32(at + 20, true) * 0x1_0000_0000 + view.getUint32(at + 16, true)
  return {
    type: bytes[at + 4] ?? 0,
    endsBatch: ((bytes[at + 5] ?? 0) & flagBatchEnd) !== 0,
    kind: bytes[at + 6] ?? 0,
    payloadBytes: view.getUint32(at + 8, true),
    payloadChecksum: view.getUint32(at + 12, true),
    sequence,
    place: view.getUint32(at + 24, true),
  }
}

/** Whether the payload of the record at `at` is complete and matches its checksum. */
export function isPayloadValid(bytes: Uint8Array, at: number, header: RecordHeader, seed: number): boolean {
  const payloadAt = at + headerBytes
  const end = payloadAt + header.payloadBytes
  return end <= bytes.length && crc32(bytes, payloadAt, end, seed) === header.payloadChecksum
}

/** The format version of the record at `at`; undefined if the magic bytes are missing. */
export function readFormatVersion(bytes: Uint8Array, at: number): number | undefined {
  if (bytes[at] !== recordMagic[0] || bytes[at + 1] !== recordMagic[1] || bytes[at + 2] !== recordMagic[2]) {
    return undefined
  }
  return bytes[at + 3]
}

/** Finds the first valid header at an 8-byte-aligned offset from `from` on; undefined if there is none. */
export function findHeader(
  bytes: Buffer,
  view: DataView,
  from: number,
  seed: number,
): { readonly at: number; readonly header: RecordHeader } | undefined {
  for (let at = bytes.indexOf(recordMagic, from); at >= 0; at = bytes.indexOf(recordMagic, at + 1)) {
    if (at % 8 !== 0) continue
    const header = readHeader(bytes, view, at, seed)
    if (header !== undefined) return { at, header }
  }
  return undefined
}
