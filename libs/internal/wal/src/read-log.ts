/**
 * Reads a log directory: its segments, the resulting state, and the first problem. It changes nothing and throws only
 * on disk errors; the caller decides how to handle a problem.
 */
import { join } from 'node:path'
import { type Disk, readFully, withFile } from './disk.ts'
import { parseSegmentName, segmentName, spareSegmentFileName } from './layout.ts'
import type { LogEntry, LogIdentity } from './log-port.ts'
import { LogReplayState } from './log-state.ts'
import { decodeHardState, decodeSegmentInfo, decodeSnapshotPosition, entryPrefixBytes, readUint64 } from './payload.ts'
import { headerBytes, type RecordHeader, recordType } from './record.ts'
import { type SegmentProblem, type SegmentScanResult, walkSegment } from './walk.ts'

export type SegmentScan = {
  readonly name: string
  readonly path: string
  readonly number: number
  readonly sizeBytes: number
  readonly walk: SegmentScanResult
  readonly records: number
  /** The highest entry index in the segment, including overwritten entries; 0 if it has none. */
  readonly maxIndex: number
}

/** The first problem in the log. Nothing after it was read. */
export type LogProblem = { readonly path: string } & SegmentProblem

export type LogScan = {
  readonly segments: readonly SegmentScan[]
  readonly state: LogReplayState
  readonly identity: LogIdentity | undefined
  readonly problem: LogProblem | undefined
  /** The rename that makes the spare the next segment, if the writer has stopped just before it. */
  readonly pendingRename: { readonly from: string; readonly to: string } | undefined
}

/** Reads every segment in a directory, oldest first. */
export function readLog(disk: Disk, directory: string): LogScan {
  const state = new LogReplayState()
  const segments: SegmentScan[] = []
  const files = disk.list(directory).flatMap((name) => {
    const parsed = parseSegmentName(name)
    return parsed === undefined ? [] : [{ name, path: join(directory, name), ...parsed }]
  })
  let identity: LogIdentity | undefined
  let problem: LogProblem | undefined
  const memory: SegmentMemory = { bytes: Buffer.alloc(0) }
  for (const [ordinal, file] of files.entries()) {
    const bytes = loadSegment(disk, file.path, disk.stat(file.path)?.sizeBytes ?? 0, memory)
    const before = segments.at(-1)
    let [records, maxIndex] = [0, 0]
    const walk = walkSegment(bytes, (header, at) => {
      records++
      if (header.type === recordType.entry) maxIndex = Math.max(maxIndex, entryIndex(bytes, at))
      return takeRecord(state, bytes, header, at, ordinal)
    })
    segments.push({ ...file, sizeBytes: bytes.length, walk, records, maxIndex })
    const isLast = ordinal === files.length - 1
    const found = followProblem(before, walk, file.number, identity) ?? endProblem(walk, isLast)
    if (found !== undefined) problem = { path: file.path, ...found }
    identity ??= walk.info?.identity
    if (problem !== undefined) break
  }
  const scan = { segments, state, identity, problem, pendingRename: undefined }
  const last = segments.at(-1)
  const isReadToEnd = problem === undefined || problem.kind === 'torn'
  return isReadToEnd && last?.walk.isContinued ? { ...scan, ...findSuccessor(disk, directory, last, memory) } : scan
}

/** Looks for the segment that the last one announces. A crash can have left it under the name of the spare. */
function findSuccessor(
  disk: Disk,
  directory: string,
  last: SegmentScan,
  memory: SegmentMemory,
): Partial<Pick<LogScan, 'problem' | 'pendingRename'>> {
  const from = join(directory, spareSegmentFileName)
  const spare = disk.stat(from)
  const info = spare && walkSegment(loadSegment(disk, from, spare.sizeBytes, memory), () => undefined).info
  if (info !== undefined && info.previousId === last.walk.info?.id) {
    return { pendingRename: { from, to: join(directory, segmentName(info.number, info.firstIndex)) } }
  }
  // A running writer may have renamed the spare since the directory was listed, so this check must come second.
  if (disk.list(directory).some((name) => (parseSegmentName(name)?.number ?? 0) > last.number)) return {}
  const what = `the log continues in segment ${last.number + 1}, which is missing`
  return { problem: { kind: 'corrupt', path: last.path, offset: last.walk.endOffset, what } }
}

/** Reads the entries at these positions, in order. Each entry's data is a copy. */
export function* readEntries(
  disk: Disk,
  segments: readonly SegmentScan[],
  positions: readonly number[],
): Generator<LogEntry> {
  const memory: SegmentMemory = { bytes: Buffer.alloc(0) }
  let ordinal = -1
  let bytes: Buffer = memory.bytes
  let view = new DataView(bytes.buffer, 0, 0)
  for (const position of positions) {
    const wanted = Math.floor(position / positionUnit)
    const segment = segments[wanted]
    if (segment === undefined) return
    if (wanted !== ordinal) {
      ordinal = wanted
      // Only complete batches have entries. The rest of the last segment is often most of the file.
      bytes = loadSegment(disk, segment.path, segment.walk.endOffset, memory)
      view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
    }
    const at = position % positionUnit
    const from = at + headerBytes
    const data = new Uint8Array(bytes.subarray(from + entryPrefixBytes, from + view.getUint32(at + 8, true)))
    yield { index: readUint64(view, from) ?? 0, term: readUint64(view, from + 8) ?? 0, kind: bytes[at + 6] ?? 0, data }
  }
}

const positionUnit = 0x1_0000_0000

/** A buffer that is reused for each segment. */
type SegmentMemory = { bytes: Buffer }

/** Reads the first `sizeBytes` of a segment. */
function loadSegment(disk: Disk, path: string, sizeBytes: number, memory: SegmentMemory): Buffer {
  if (memory.bytes.length < sizeBytes) memory.bytes = Buffer.alloc(sizeBytes)
  const bytes = memory.bytes.subarray(0, sizeBytes)
  return withFile(disk, path, 'read', (file) => bytes.subarray(0, readFully(file, bytes, 0)))
}

function takeRecord(
  state: LogReplayState,
  bytes: Buffer,
  header: RecordHeader,
  at: number,
  ordinal: number,
): string | undefined {
  const payload = bytes.subarray(at + headerBytes, at + headerBytes + header.payloadBytes)
  switch (header.type) {
    case recordType.segment: {
      const info = decodeSegmentInfo(payload)
      if (info !== undefined && ordinal === 0) state.begin(info.firstIndex, info.previousTerm)
      return undefined
    }
    case recordType.entry: {
      const view = new DataView(payload.buffer, payload.byteOffset, payload.byteLength)
      const index = payload.length < entryPrefixBytes ? undefined : readUint64(view, 0)
      const term = payload.length < entryPrefixBytes ? undefined : readUint64(view, 8)
      if (index === undefined || term === undefined) return 'an entry without an index or term that can be read'
      return state.putEntry(index, term, ordinal * positionUnit + at)
    }
    case recordType.hardState: {
      const hardState = decodeHardState(payload)
      if (hardState === undefined) return 'a hard state that cannot be read'
      state.hardState = hardState
      return undefined
    }
    case recordType.snapshot: {
      const snapshot = decodeSnapshotPosition(payload)
      if (snapshot === undefined) return 'a snapshot record that cannot be read'
      state.putSnapshot(snapshot)
      return undefined
    }
    default:
      return undefined
  }
}

/** Checks that this segment continues the previous one. */
function followProblem(
  before: SegmentScan | undefined,
  walk: SegmentScanResult,
  number: number,
  identity: LogIdentity | undefined,
): SegmentProblem | undefined {
  const { info } = walk
  if (info === undefined) return undefined
  const wrong = (what: string): SegmentProblem => ({ kind: 'corrupt', offset: 0, what })
  if (info.number !== number) return wrong(`its name says segment ${number}, its first record ${info.number}`)
  if (before === undefined) return undefined
  if (number !== before.number + 1) return wrong(`segment ${before.number + 1} is missing before it`)
  if (info.previousId !== before.walk.info?.id || walk.firstSequence !== before.walk.nextSequence) {
    return wrong(`it does not continue ${before.name}, which ends at sequence ${before.walk.nextSequence - 1}`)
  }
  if (
    identity !== undefined &&
    (identity.clusterId !== info.identity.clusterId || identity.memberId !== info.identity.memberId)
  ) {
    return wrong(`it belongs to member ${info.identity.memberId}, those before it to ${identity.memberId}`)
  }
  return undefined
}

/** The problem at the end of a segment. A torn tail counts as corruption except in the last segment. */
function endProblem(walk: SegmentScanResult, isLast: boolean): SegmentProblem | undefined {
  const { problem } = walk
  if (problem?.kind !== 'torn' || isLast) return problem
  return { kind: 'corrupt', offset: problem.offset, what: 'a damaged record in a segment that was finished' }
}

const entryIndex = (bytes: Buffer, at: number): number =>
  bytes.readUInt32LE(at + headerBytes) + bytes.readUInt32LE(at + headerBytes + 4) * positionUnit
