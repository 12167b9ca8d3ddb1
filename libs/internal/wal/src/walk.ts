/**
 * Scans one segment up to its last complete batch, and classifies what follows as a torn tail or as corruption.
 *
 * A flush starts only after the previous one has succeeded. So if a bad record is followed by a record of a later
 * flush, it was once durable, and this is corruption. Otherwise it belongs to the last flush, which was never
 * acknowledged: a torn tail.
 */

import { crc32 } from './crc32.ts'
import { decodeSegmentInfo, type SegmentInfo, toDataView } from './payload.ts'
import {
  alignToSector,
  endKind,
  findHeader,
  formatVersion,
  headerBytes,
  isPayloadValid,
  type RecordHeader,
  readFormatVersion,
  readHeader,
  recordBytes,
  recordMagic,
  recordType,
  recordTypeMax,
} from './record.ts'

/** What is wrong with a segment, and where. */
export type SegmentProblem =
  /** The last write (`offset` to `endOffset`) is incomplete: torn, or damaged before a "synced" record confirmed it. */
  | { readonly kind: 'torn'; readonly offset: number; readonly endOffset: number }
  | { readonly kind: 'corrupt' | 'newer-version' | 'not-a-log'; readonly offset: number; readonly what: string }

export type SegmentScanResult = {
  /** Undefined when the first record cannot be read. */
  readonly info: SegmentInfo | undefined
  readonly firstSequence: number
  /** The sequence number and the offset of the next record to be written. */
  readonly nextSequence: number
  readonly endOffset: number
  /** The offset of the first record of the last flush. */
  readonly flushOffset: number
  readonly lastType: number
  /** Whether the last record says that the log continues in the next segment. */
  readonly isContinued: boolean
  readonly problem: SegmentProblem | undefined
}

/** The checksum seed for all records of a segment except the first, which uses 0. */
export const segmentChecksumSeed = (segmentId: string): number => crc32(Buffer.from(segmentId, 'hex'), 0, 8, 0)

/**
 * Scans a segment.
 *
 * @param bytes the whole file
 * @param take called for each record of each complete batch, in order; returning an error message ends the scan
 */
export function walkSegment(
  bytes: Buffer,
  take: (header: RecordHeader, at: number) => string | undefined,
): SegmentScanResult {
  const view = toDataView(bytes)
  const first = readHeader(bytes, view, 0, 0)
  const info =
    first !== undefined && first.type === recordType.segment && isPayloadValid(bytes, 0, first, 0)
      ? decodeSegmentInfo(bytes.subarray(headerBytes, headerBytes + first.payloadBytes))
      : undefined
  if (first === undefined || info === undefined) return unreadable(classifyStart(bytes))
  const seed = segmentChecksumSeed(info.id)
  const firstSequence = first.sequence
  let [sequence, at] = [firstSequence, 0]
  let [batchSequence, batchAt, flushOffset, lastType, lastKind] = [firstSequence, 0, 0, 0, 0]
  let complaint: SegmentProblem | undefined
  const batch: { readonly header: RecordHeader; readonly at: number }[] = []
  while (complaint === undefined) {
    const recordSeed = at === 0 ? 0 : seed
    let header = readHeader(bytes, view, at, recordSeed)
    if (header?.sequence !== sequence && batch.length === 0) {
      // Each flush starts at a sector boundary.
      at = alignToSector(at)
      header = readHeader(bytes, view, at, recordSeed)
      if (header !== undefined && header.place > 0) break
    }
    if (header === undefined || header.sequence !== sequence) break
    // A newer release may continue in the same segment. Its records must not be mistaken for a torn write.
    complaint = newerVersionAt(bytes, at)
    if (complaint !== undefined || !isPayloadValid(bytes, at, header, recordSeed)) break
    if (header.type > recordTypeMax || header.type === 0) {
      const what = `record type ${header.type}, which version ${formatVersion} does not have`
      complaint = { kind: 'newer-version', offset: at, what }
      break
    }
    batch.push({ header, at })
    sequence++
    at += recordBytes(header.payloadBytes)
    if (!header.endsBatch) continue
    for (const record of batch) {
      const what = take(record.header, record.at)
      if (what !== undefined) complaint ??= { kind: 'corrupt', offset: record.at, what }
      if (record.header.place === 0) flushOffset = record.at
      lastType = record.header.type
      lastKind = record.header.kind
    }
    batch.length = 0
    batchSequence = sequence
    batchAt = at
  }
  return {
    info,
    firstSequence,
    nextSequence: batchSequence,
    endOffset: batchAt,
    flushOffset,
    lastType,
    isContinued: lastType === recordType.end && lastKind === endKind.continued,
    problem: sizeProblem(bytes, info) ?? complaint ?? classifyTail(bytes, view, batchAt, batchSequence, seed, info),
  }
}

function unreadable(problem: SegmentProblem): SegmentScanResult {
  return {
    info: undefined,
    firstSequence: 0,
    nextSequence: 0,
    endOffset: 0,
    flushOffset: 0,
    lastType: 0,
    isContinued: false,
    problem,
  }
}

function newerVersionAt(bytes: Buffer, at: number): SegmentProblem | undefined {
  const version = readFormatVersion(bytes, at) ?? 0
  if (version <= formatVersion) return undefined
  return { kind: 'newer-version', offset: at + 3, what: `format version ${version}, newer than ${formatVersion}` }
}

/** Why the first record cannot be read: damage, a newer version, or no log at all. */
function classifyStart(bytes: Buffer): SegmentProblem {
  const newer = newerVersionAt(bytes, 0)
  if (newer !== undefined) {
    // If the checksum matches once our own format version is substituted, the version byte is corrupt, not newer.
    const repaired = Buffer.from(bytes.subarray(0, headerBytes))
    repaired[3] = formatVersion
    if (readHeader(repaired, toDataView(repaired), 0, 0) === undefined) return newer
  }
  if (bytes.length > 0 && bytes.indexOf(recordMagic) < 0 && !isZeroFilled(bytes, 0)) {
    return { kind: 'not-a-log', offset: 0, what: 'no record of a log anywhere in it' }
  }
  return { kind: 'corrupt', offset: 0, what: 'the first record of the segment is damaged' }
}

function sizeProblem(bytes: Buffer, info: SegmentInfo): SegmentProblem | undefined {
  if (bytes.length === info.sizeBytes) return undefined
  const what = `the file has ${bytes.length} bytes and was made with ${info.sizeBytes}`
  return { kind: 'corrupt', offset: Math.min(bytes.length, info.sizeBytes), what }
}

/** Classifies the bytes after the last complete batch: a clean end, a torn tail or corruption. */
function classifyTail(
  bytes: Buffer,
  view: DataView,
  offset: number,
  sequence: number,
  seed: number,
  info: SegmentInfo,
): SegmentProblem | undefined {
  let ownEnd = 0
  for (let from = offset; ;) {
    const found = findHeader(bytes, view, from, seed)
    if (found === undefined) break
    const { header, at } = found
    if (header.sequence - header.place > sequence) {
      const what = `a damaged record (sequence ${sequence}) before one that was written after it was flushed (at ${at})`
      return { kind: 'corrupt', offset, what }
    }
    if (header.sequence >= sequence) ownEnd = Math.min(bytes.length, at + recordBytes(header.payloadBytes))
    from = at + 8
  }
  if (info.isRecycled) {
    // A recycled file has stale data after the end of the log. A clean end is recognized by the zeros that each write
    // appends, through the position of the next flush's header.
    if (ownEnd === 0 && isZeroFilled(bytes, offset, alignToSector(offset) + headerBytes)) return undefined
    return { kind: 'torn', offset, endOffset: Math.max(ownEnd, Math.min(bytes.length, offset + 65_536)) }
  }
  if (isZeroFilled(bytes, offset)) return undefined
  return { kind: 'torn', offset, endOffset: endOfContent(bytes) }
}

const zeros = Buffer.alloc(65_536)

/** Whether all bytes of a range are zero. */
export function isZeroFilled(bytes: Buffer, from: number, to = bytes.length): boolean {
  const end = Math.min(to, bytes.length)
  for (let at = from; at < end; at += zeros.length) {
    const next = Math.min(at + zeros.length, end)
    if (zeros.compare(bytes, at, next, 0, next - at) !== 0) return false
  }
  return true
}

function endOfContent(bytes: Buffer): number {
  let end = bytes.length
  while (end > zeros.length && isZeroFilled(bytes, end - zeros.length, end)) end -= zeros.length
  while (end > 0 && bytes[end - 1] === 0) end--
  return end
}
