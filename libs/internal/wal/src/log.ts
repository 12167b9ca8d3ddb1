/**
 * The log's writer. It appends each batch to the current segment with one write, flushes on request, cuts a new segment
 * when the current one is full, and recycles old ones. Any failure that leaves durability unknown makes the log
 * permanently unusable.
 */
import { join } from 'node:path'
import { assert } from '@cluster/prelude'
import {
  BatchBuffer,
  entryRecordBytes,
  hardStateRecordBytes,
  snapshotRecordBytes,
  syncMarkerRecordBytes,
} from './batch-buffer.ts'
import type { Disk, DiskFile, DiskLock } from './disk.ts'
import { cleanUpIgnoringErrors, isNoSpace, WalError } from './errors.ts'
import { logDirectory, parseSnapshotName, segmentName, snapshotDirectory, snapshotName } from './layout.ts'
import type { HardState, Log, LogEntry } from './log-port.ts'
import type { RunLengthEncodedTerms } from './log-state.ts'
import { encodeSegmentInfo, type SegmentInfo, type SnapshotPosition, toHex } from './payload.ts'
import { alignToSector, headerBytes, recordBytes, sectorBytes } from './record.ts'
import { SpareSegment } from './spare.ts'
import { segmentChecksumSeed } from './walk.ts'

/** The space reserved at the end of a segment: one sector for a "synced" or "end" record, one for "continued". */
export const segmentReservedTailBytes = 2 * sectorBytes
const markAfterIdleMs = 100
const roomCheckEveryMs = 1000
/** An idle log does not preallocate while its segment has this much room, so a small store needs one segment, not two. */
const spareAheadBytes = 60 * 1024 * 1024

export type LogDependencies = {
  readonly disk: Disk
  readonly directory: string
  readonly lock: DiskLock
  readonly segmentSizeBytes: number
  readonly randomBytes: (count: number) => Uint8Array
  readonly monotonicMs: () => number
  readonly onSync: (durationMs: number) => void
}

/** The recovered state from which the writer continues. */
export type LogWriterState = {
  readonly info: SegmentInfo
  readonly file: DiskFile
  readonly offset: number
  readonly nextSequence: number
  /** Whether the last record says that the log was closed. */
  readonly isEnded: boolean
  /** Oldest first; the last is the current one. */
  readonly segments: readonly SegmentFile[]
  readonly terms: RunLengthEncodedTerms
  readonly hardState: HardState
  readonly snapshot: SnapshotPosition | undefined
}

export type SegmentFile = { readonly path: string; readonly maxIndex: number }

/** A random segment id: 16 hex digits. */
export const newSegmentId = (randomBytes: (count: number) => Uint8Array): string => toHex(randomBytes(8))

/** Encodes the records that start every segment: the segment header, the hard state and the latest snapshot. */
export function addSegmentHeaderRecords(
  buffer: BatchBuffer,
  sequence: number,
  info: SegmentInfo,
  hardState: HardState,
  snapshot: SnapshotPosition | undefined,
): Uint8Array {
  buffer.begin(segmentChecksumSeed(info.id), sequence, 0)
  buffer.addSegment(info)
  buffer.addHardState(hardState)
  if (snapshot !== undefined) buffer.addSnapshot(snapshot)
  return buffer.finish(info.isRecycled ? zerosAfter(buffer.lengthBytes) : 0)
}

/** A recycled segment holds stale data, so each write ends with this many zeros to mark the end of the log. */
const zerosAfter = (end: number): number => alignToSector(end) + headerBytes - end

/** Writes all bytes. A short write throws ENOSPC. */
export function writeAll(file: DiskFile, bytes: Uint8Array, position: number): void {
  const count = file.write(bytes, position)
  if (count === bytes.length) return
  const what = `short write: ${count} of ${bytes.length} bytes into ${file.path}`
  throw Object.assign(new Error(what), { code: 'ENOSPC' })
}

export class DurableLog implements Log {
  readonly #deps: LogDependencies
  readonly #folder: string
  readonly #buffer = new BatchBuffer()
  readonly #spare: SpareSegment
  readonly #terms: RunLengthEncodedTerms
  readonly #older: SegmentFile[]
  /** The size of a segment's first record. */
  readonly #infoBytes: number
  #current: { readonly path: string; maxIndex: number }
  #file: DiskFile
  #info: SegmentInfo
  #seed: number
  #offset: number
  #sequence: number
  /** The number of records written since the last fdatasync. Each record's header stores it, for recovery. */
  #place = 0
  #hardState: HardState
  #snapshot: SnapshotPosition | undefined
  #isDirty = false
  #isMarkDue = false
  #isEnded: boolean
  #lastSyncMs: number
  #room: { readonly checkedMs: number; readonly freeBytes: number }
  #snapshotBytes = 0
  #failure: WalError | undefined
  #isClosed = false
  #hasAppended = false

  constructor(deps: LogDependencies, position: LogWriterState) {
    this.#deps = deps
    this.#folder = logDirectory(deps.directory)
    this.#spare = new SpareSegment(deps.disk, this.#folder, deps.segmentSizeBytes)
    this.#terms = position.terms
    this.#older = position.segments.slice(0, -1)
    this.#current = { path: position.file.path, maxIndex: position.segments.at(-1)?.maxIndex ?? 0 }
    this.#file = position.file
    this.#info = position.info
    this.#infoBytes = recordBytes(encodeSegmentInfo(position.info).length)
    this.#seed = segmentChecksumSeed(position.info.id)
    this.#offset = position.offset
    this.#sequence = position.nextSequence
    this.#hardState = position.hardState
    this.#snapshot = position.snapshot
    this.#isEnded = position.isEnded
    this.#lastSyncMs = deps.monotonicMs()
    this.#measureSnapshot()
    this.#room = this.#measureRoom()
  }

  get lastIndex(): number {
    return this.#terms.lastIndex
  }

  /** Whether the log was written to since it was opened. The recovered entries can then no longer be read. */
  get hasAppended(): boolean {
    return this.#hasAppended
  }

  append(batch: { readonly entries: readonly LogEntry[]; readonly hardState?: HardState }): void {
    this.#ensureUsable()
    const { entries, hardState } = batch
    if (entries.length === 0 && hardState === undefined) return
    this.#checkEntries(entries)
    if (hardState !== undefined) checkHardState(hardState)
    const hardStateBytes = hardState === undefined ? 0 : hardStateRecordBytes(hardState)
    let totalBytes = hardStateBytes
    for (const entry of entries) totalBytes += entryRecordBytes(entry)
    this.#hasAppended = true
    const roomBytes = this.#emptySegmentBytes(hardState)
    if (totalBytes > roomBytes) {
      this.#appendInPieces(entries, hardState, roomBytes, totalBytes)
      return
    }
    if (!this.#fits(totalBytes)) {
      this.#ensureSpare()
      this.#cut()
    }
    this.#appendPiece(entries, 0, entries.length, hardState, totalBytes)
  }

  sync(): void {
    this.#ensureUsable()
    if (!this.#isDirty) return
    this.#flush()
    this.#checkDiskIfDue()
    // Under constant load the idle-time `maintain` never runs, so preallocate the next segment as the current one
    // fills.
    const used = this.#offset / this.#info.sizeBytes
    const due = this.#older.length === 0 ? used : 2 * used - 1
    if (this.#spare.progress < due && this.#hasRoomForSpare()) this.#fillSpare(due)
  }

  hasRoom(): boolean {
    this.#checkDiskIfDue()
    return this.#room.freeBytes >= 2 * this.#deps.segmentSizeBytes + this.#snapshotBytes
  }

  release(snapshot: SnapshotPosition, keepAfterIndex: number): void {
    this.#ensureUsable()
    this.#ensureInPlace()
    assert(keepAfterIndex <= snapshot.index, 'what is released is covered by the snapshot')
    const snapshotPath = join(snapshotDirectory(this.#deps.directory), snapshotName(snapshot))
    const isThere = this.#deps.disk.stat(snapshotPath) !== undefined
    const leads = this.#terms.matchesSnapshot(snapshot)
    // This snapshot's file was already deleted in favour of newer ones. Skip it; `release` will be called for those.
    if (leads && !isThere && this.#hasSnapshotAfter(snapshot.index)) return
    assert(isThere, `the snapshot ${snapshotPath} is there before its release`)
    this.#hasAppended = true
    // If the log already reaches the snapshot's index, free old segments first, to make room on a full disk.
    if (leads) this.#purge(keepAfterIndex)
    if (!this.#fits(snapshotRecordBytes)) {
      try {
        this.#ensureSpare()
      } catch (error) {
        if (leads && error instanceof WalError && error.code === 'wal/no-space') return
        throw error
      }
      this.#cut()
    }
    this.#buffer.begin(this.#seed, this.#sequence, this.#place)
    this.#buffer.addSnapshot(snapshot)
    this.#writeBatch()
    this.#flush()
    this.#snapshot = snapshot
    this.#measureSnapshot()
    if (leads) {
      this.#terms.dropBefore(snapshot.index)
    } else {
      this.#terms.reset(snapshot.index, snapshot.term)
      this.#purge(keepAfterIndex)
    }
  }

  #hasSnapshotAfter(index: number): boolean {
    const { disk, directory } = this.#deps
    return disk.list(snapshotDirectory(directory)).some((name) => (parseSnapshotName(name)?.index ?? 0) > index)
  }

  maintain(): boolean {
    this.#ensureUsable()
    const isMarkWaiting = this.#writeSyncedMark()
    // Do not preallocate the next segment yet if an old one may be reused: zero-filling would double the writes.
    const roomBytes = this.#info.sizeBytes - this.#offset
    const isDue = roomBytes < (this.#older.length === 0 ? spareAheadBytes : this.#info.sizeBytes / 2)
    if (this.#spare.isReady || !isDue || !this.#hasRoomForSpare()) return isMarkWaiting
    this.#fillSpare(0)
    return isMarkWaiting || !this.#spare.isReady
  }

  [Symbol.dispose](): void {
    this.close()
  }

  close(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    try {
      if (this.#failure !== undefined) return
      if (!this.#isEnded && this.#fits(syncMarkerRecordBytes, sectorBytes)) {
        this.#buffer.begin(this.#seed, this.#sequence, this.#place)
        this.#buffer.addMark('end')
        this.#writeBatch()
      }
      if (this.#isDirty) this.#flush()
      this.#spare.close()
    } finally {
      cleanUpIgnoringErrors(() => this.#file.close())
      this.#deps.lock.release()
    }
  }

  /** Writes a snapshot record at start-up if the log does not match the snapshot that recovery has chosen. */
  adopt(snapshot: SnapshotPosition): void {
    this.release(snapshot, 0)
    this.#hasAppended = false
  }

  #checkEntries(entries: readonly LogEntry[]): void {
    const [first] = entries
    if (first === undefined) return
    assert(first.index <= this.lastIndex + 1 && first.index >= 1, 'entries continue the log or overwrite its tail')
    let index = first.index
    const largest = this.#emptySegmentBytes(undefined)
    for (const entry of entries) {
      assert(entry.index === index++, 'entries of a batch follow each other')
      // Check before writing: an invalid entry would make the log unreadable.
      assert(entry.data instanceof Uint8Array && isWhole(entry.term), 'an entry has a term and bytes')
      assert(isWhole(entry.kind) && entry.kind <= 255, 'the kind of an entry is one byte')
      if (entryRecordBytes(entry) > largest) throw tooLarge(entry, largest)
    }
  }

  #appendPiece(
    entries: readonly LogEntry[],
    from: number,
    to: number,
    hardState: HardState | undefined,
    bytes: number,
  ): void {
    assert(this.#fits(bytes), 'a batch fits the segment it goes to')
    this.#buffer.begin(this.#seed, this.#sequence, this.#place)
    for (let at = from; at < to; at++) {
      const entry = entries[at]
      if (entry !== undefined) this.#buffer.addEntry(entry)
    }
    if (hardState !== undefined) this.#buffer.addHardState(hardState)
    this.#writeBatch()
    for (let at = from; at < to; at++) {
      const entry = entries[at]
      if (entry !== undefined) this.#terms.put(entry.index, entry.term)
    }
    if (to > from) this.#current.maxIndex = Math.max(this.#current.maxIndex, this.#terms.lastIndex)
    if (hardState !== undefined) this.#hardState = hardState
    this.#isMarkDue = true
  }

  /** Splits a batch that is larger than a segment. The hard state is written with the last piece. */
  #appendInPieces(
    entries: readonly LogEntry[],
    hardState: HardState | undefined,
    roomBytes: number,
    totalBytes: number,
  ): void {
    // Starting a new segment may leave half of the old one unused, so require twice the batch's size.
    const wantedBytes = 2 * totalBytes + this.#deps.segmentSizeBytes
    if (this.#deps.disk.freeBytes(this.#folder) < wantedBytes) throw this.#noSpace(wantedBytes)
    let [from, bytes] = [0, 0]
    const put = (to: number, last: HardState | undefined): void => {
      if (!this.#fits(bytes)) {
        this.#ensureSpare()
        this.#cut()
      }
      this.#appendPiece(entries, from, to, last, bytes)
      from = to
      bytes = 0
    }
    for (const [at, entry] of entries.entries()) {
      const entryBytes = entryRecordBytes(entry)
      if (bytes + entryBytes > roomBytes) put(at, undefined)
      bytes += entryBytes
    }
    const hardStateBytes = hardState === undefined ? 0 : hardStateRecordBytes(hardState)
    if (bytes + hardStateBytes > roomBytes) put(entries.length, undefined)
    bytes += hardStateBytes
    if (bytes > 0) put(entries.length, hardState)
  }

  #writeBatch(): void {
    const offset = this.#nextOffset
    const end = offset + this.#buffer.lengthBytes
    const zeroBytes = this.#info.isRecycled ? Math.min(zerosAfter(end), this.#info.sizeBytes - end) : 0
    const bytes = this.#buffer.finish(zeroBytes)
    try {
      writeAll(this.#file, bytes, offset)
    } catch (cause) {
      throw this.#fail(`writing ${this.#current.path} failed`, cause)
    }
    this.#offset = end
    this.#sequence = this.#buffer.nextSequence
    this.#place = this.#buffer.nextPlace
    this.#isDirty = true
    this.#isEnded = false
  }

  #flush(): void {
    const startMs = this.#deps.monotonicMs()
    try {
      this.#file.sync()
    } catch (cause) {
      throw this.#fail(`flushing ${this.#current.path} failed`, cause)
    }
    this.#lastSyncMs = this.#deps.monotonicMs()
    this.#isDirty = false
    this.#place = 0
    this.#deps.onSync(this.#lastSyncMs - startMs)
  }

  /**
   * When the log is idle, writes a "synced" record, which marks all earlier ones as durable. Returns true while it is
   * pending.
   */
  #writeSyncedMark(): boolean {
    if (!this.#isMarkDue || this.#isDirty) return false
    if (this.#deps.monotonicMs() - this.#lastSyncMs < markAfterIdleMs) return true
    this.#isMarkDue = false
    if (!this.#fits(syncMarkerRecordBytes, sectorBytes)) return false
    this.#buffer.begin(this.#seed, this.#sequence, this.#place)
    this.#buffer.addMark('synced')
    this.#writeBatch()
    // The "synced" record need not be durable itself; the next flush includes it.
    this.#isDirty = false
    return false
  }

  /** Ensures that the spare segment is ready. Called before any part of a batch is written. */
  #ensureSpare(): void {
    if (this.#spare.isReady) return
    const freeBytes = this.#deps.disk.freeBytes(this.#folder)
    if (freeBytes < this.#spare.missingBytes) throw this.#noSpace(this.#spare.missingBytes)
    if (!this.#fillSpare(1)) throw this.#noSpace(this.#deps.segmentSizeBytes)
  }

  /**
   * Zero-fills the preallocated next segment up to the fraction `progress`, by one chunk at least; false if the disk is
   * full.
   */
  #fillSpare(progress: number): boolean {
    try {
      this.#spare.fillTo(progress)
      return true
    } catch (cause) {
      if (!isNoSpace(cause)) throw this.#fail(`preparing a segment in ${this.#folder} failed`, cause)
      this.#room = this.#measureRoom()
      return false
    }
  }

  #hasRoomForSpare(): boolean {
    this.#checkDiskIfDue()
    return this.#room.freeBytes >= this.#spare.missingBytes + this.#deps.segmentSizeBytes
  }

  /**
   * Closes the current segment, and continues in the preallocated next one.
   *
   * The old segment ends with a "continued" mark, which reveals the loss of the next file. The mark is written only when
   * the spare's header is durable, so after a crash the next segment exists under one of its two names.
   */
  #cut(): void {
    // A new segment would begin in the directory that has replaced ours, and pass every later check.
    this.#ensureInPlace()
    // A log from before this mark existed may have used the last sector.
    const hasMark = this.#fits(syncMarkerRecordBytes, 0)
    try {
      const spare = this.#spare.take()
      const info: SegmentInfo = {
        id: newSegmentId(this.#deps.randomBytes),
        previousId: this.#info.id,
        number: this.#info.number + 1,
        firstIndex: this.#terms.lastIndex + 1,
        previousTerm: this.#terms.termOf(this.#terms.lastIndex) ?? 0,
        sizeBytes: this.#deps.segmentSizeBytes,
        isRecycled: spare.isRecycled,
        identity: this.#info.identity,
      }
      const path = join(this.#folder, segmentName(info.number, info.firstIndex))
      const sequence = this.#sequence + (hasMark ? 1 : 0)
      writeAll(spare.file, addSegmentHeaderRecords(this.#buffer, sequence, info, this.#hardState, this.#snapshot), 0)
      const { lengthBytes, nextSequence } = this.#buffer
      spare.file.sync()
      if (hasMark) {
        this.#buffer.begin(this.#seed, this.#sequence, this.#place)
        this.#buffer.addContinuedMark()
        this.#writeBatch()
      }
      // A finished segment must have no gaps.
      if (this.#place > 0) this.#flush()
      this.#deps.disk.rename(spare.path, path)
      this.#deps.disk.syncDirectory(this.#folder)
      this.#file.close()
      this.#older.push(this.#current)
      this.#current = { path, maxIndex: 0 }
      this.#file = spare.file
      this.#info = info
      this.#offset = lengthBytes
      this.#sequence = nextSequence
    } catch (cause) {
      throw this.#fail(`beginning a new segment in ${this.#folder} failed`, cause)
    }
    this.#seed = segmentChecksumSeed(this.#info.id)
  }

  /** Recycles or removes segments, oldest first, that hold nothing after `keepAfterIndex`. */
  #purge(keepAfterIndex: number): void {
    for (let oldest = this.#older[0]; oldest !== undefined; oldest = this.#older[0]) {
      if (oldest.maxIndex > keepAfterIndex) return
      try {
        if (!this.#spare.recycle(oldest.path)) {
          this.#deps.disk.unlink(oldest.path)
          // Sync after each unlink, so that a crash cannot keep an older segment but lose a newer one.
          this.#deps.disk.syncDirectory(this.#folder)
        }
      } catch (cause) {
        throw this.#fail(`removing the segment ${oldest.path} failed`, cause)
      }
      this.#older.shift()
    }
  }

  /** The offset of the next batch: directly after the last one, or at a new sector if it starts a flush. */
  get #nextOffset(): number {
    return this.#place === 0 ? alignToSector(this.#offset) : this.#offset
  }

  #fits(bytes: number, marginBytes = segmentReservedTailBytes): boolean {
    return alignToSector(this.#nextOffset + bytes) + marginBytes <= this.#info.sizeBytes
  }

  /** The capacity of an empty segment in bytes. */
  #emptySegmentBytes(hardState: HardState | undefined): number {
    const startBytes =
      this.#infoBytes +
      Math.max(hardStateRecordBytes(this.#hardState), hardStateRecordBytes(hardState ?? this.#hardState)) +
      snapshotRecordBytes
    return this.#deps.segmentSizeBytes - alignToSector(startBytes) - segmentReservedTailBytes - sectorBytes
  }

  #checkDiskIfDue(): void {
    if (this.#deps.monotonicMs() - this.#room.checkedMs >= roomCheckEveryMs) this.#room = this.#measureRoom()
  }

  /** Writes to a file that was deleted or replaced still succeed, but the next start would not find them. */
  #ensureInPlace(): void {
    const { path } = this.#current
    if (this.#file.isAt(path)) return
    this.#failure = new WalError('wal/broken', `${path} was deleted, moved or replaced while it was in use`, {
      hint: `stop the store, and put the original ${this.#deps.directory} back or restore a backup: a copy lacks the latest writes`,
    })
    throw this.#failure
  }

  #measureRoom(): { readonly checkedMs: number; readonly freeBytes: number } {
    this.#ensureInPlace()
    return { checkedMs: this.#deps.monotonicMs(), freeBytes: this.#deps.disk.freeBytes(this.#folder) }
  }

  #measureSnapshot(): void {
    if (this.#snapshot === undefined) return
    const path = join(snapshotDirectory(this.#deps.directory), snapshotName(this.#snapshot))
    this.#snapshotBytes = this.#deps.disk.stat(path)?.sizeBytes ?? 0
  }

  #ensureUsable(): void {
    assert(!this.#isClosed, 'a closed log is not used')
    if (this.#failure !== undefined) throw this.#failure
  }

  #noSpace(neededBytes: number): WalError {
    this.#room = this.#measureRoom()
    const what = `${this.#folder} has ${this.#room.freeBytes} bytes left and ${neededBytes} are needed`
    return new WalError('wal/no-space', what, { hint: 'free space on this file system; writing then continues' })
  }

  #fail(what: string, cause: unknown): WalError {
    this.#failure = new WalError('wal/broken', what, {
      hint: 'check the disk, then start again: the start reads all acknowledged data, or refuses',
      cause,
    })
    return this.#failure
  }
}

const isWhole = (value: number): boolean => Number.isSafeInteger(value) && value >= 0

function checkHardState({ term, commit, votedFor }: HardState): void {
  const isVote = votedFor === undefined || typeof votedFor === 'string'
  assert(isWhole(term) && isWhole(commit) && isVote, 'a hard state has a term, a commit and perhaps a vote')
}

function tooLarge(entry: LogEntry, largestBytes: number): WalError {
  const what = `entry ${entry.index} has ${entry.data.length} bytes; a segment has room for ${largestBytes}`
  return new WalError('wal/too-large', what, { hint: 'limit the size of what is proposed, or use larger segments' })
}
