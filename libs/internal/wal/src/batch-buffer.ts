/** Encodes one batch of records into a reused buffer, so that appending allocates nothing per record. */
import type { HardState, LogEntry } from './log-port.ts'
import {
  encodeFsyncMarkerRecord,
  encodeHardState,
  encodeSegmentInfo,
  encodeSnapshotPosition,
  entryPrefixBytes,
  hardStatePrefixBytes,
  type SegmentInfo,
  type SnapshotPosition,
  toDataView,
  writeUint64,
} from './payload.ts'
import { endKind, headerBytes, markBatchEnd, recordBytes, recordType, writeHeader } from './record.ts'

/** The on-disk size of an entry's record. */
export const entryRecordBytes = (entry: LogEntry): number => recordBytes(entryPrefixBytes + entry.data.length)
/** The on-disk size of a hard state's record. */
export const hardStateRecordBytes = ({ votedFor = '' }: HardState): number =>
  recordBytes(hardStatePrefixBytes + Buffer.byteLength(votedFor))
/** The on-disk size of a snapshot record. */
export const snapshotRecordBytes = recordBytes(16)
/** The on-disk size of a marker record: "synced" (earlier records are durable) or "end" (clean shutdown). */
export const syncMarkerRecordBytes = recordBytes(8)

export class BatchBuffer {
  #bytes = new Uint8Array(256 * 1024)
  #view = toDataView(this.#bytes)
  #seed = 0
  #sequence = 0
  #place = 0
  #length = 0
  #lastAt = 0
  #lastSeed = 0

  /**
   * Begins a batch.
   *
   * @param seed the segment's checksum seed
   * @param sequence the sequence number of the first record
   * @param place how many records were already written since the last fsync
   */
  begin(seed: number, sequence: number, place: number): void {
    this.#seed = seed
    this.#sequence = sequence
    this.#place = place
    this.#length = 0
  }

  addEntry(entry: LogEntry): void {
    const payloadBytes = entryPrefixBytes + entry.data.length
    const from = this.#reserve(payloadBytes)
    writeUint64(this.#view, from, entry.index)
    writeUint64(this.#view, from + 8, entry.term)
    this.#bytes.set(entry.data, from + entryPrefixBytes)
    this.#seal(recordType.entry, entry.kind, payloadBytes, this.#seed)
  }

  addHardState(state: HardState): void {
    this.#add(recordType.hardState, encodeHardState(state), this.#seed)
  }

  addSnapshot(snapshot: SnapshotPosition): void {
    this.#add(recordType.snapshot, encodeSnapshotPosition(snapshot), this.#seed)
  }

  /** Adds a segment's first record. Its checksum seed is 0, because a reader does not know the segment ID yet. */
  addSegment(info: SegmentInfo): void {
    this.#add(recordType.segment, encodeSegmentInfo(info), 0)
  }

  /** Adds a mark that all earlier records are durable (`synced`), or that the log was closed cleanly (`end`). */
  addMark(type: 'synced' | 'end'): void {
    this.#add(recordType[type], encodeFsyncMarkerRecord(this.#sequence), this.#seed)
  }

  /** Adds the "end" record which says that the log continues in the next segment. */
  addContinuedMark(): void {
    this.#add(recordType.end, encodeFsyncMarkerRecord(this.#sequence), this.#seed, endKind.continued)
  }

  /** The size of the batch so far. */
  get lengthBytes(): number {
    return this.#length
  }

  get nextSequence(): number {
    return this.#sequence
  }

  get nextPlace(): number {
    return this.#place
  }

  /**
   * Ends the batch. The bytes are valid until the next `begin`.
   *
   * @param zeroBytes how many zeros to append
   */
  finish(zeroBytes: number): Uint8Array {
    markBatchEnd(this.#bytes, this.#view, this.#lastAt, this.#lastSeed)
    this.#grow(this.#length + zeroBytes)
    this.#bytes.fill(0, this.#length, this.#length + zeroBytes)
    return this.#bytes.subarray(0, this.#length + zeroBytes)
  }

  #add(type: number, payload: Uint8Array, seed: number, kind = 0): void {
    // Reserve first, because that may replace `#bytes`.
    const from = this.#reserve(payload.length)
    this.#bytes.set(payload, from)
    this.#seal(type, kind, payload.length, seed)
  }

  /** Reserves space for a record and returns the offset of its payload. */
  #reserve(payloadBytes: number): number {
    this.#grow(this.#length + recordBytes(payloadBytes))
    return this.#length + headerBytes
  }

  #seal(type: number, kind: number, payloadBytes: number, seed: number): void {
    writeHeader(this.#bytes, this.#view, this.#length, type, kind, payloadBytes, seed, this.#sequence, this.#place)
    this.#lastAt = this.#length
    this.#lastSeed = seed
    this.#length += recordBytes(payloadBytes)
    this.#sequence++
    this.#place++
  }

  #grow(lengthBytes: number): void {
    if (lengthBytes <= this.#bytes.length) return
    const larger = new Uint8Array(Math.max(lengthBytes, 2 * this.#bytes.length))
    larger.set(this.#bytes.subarray(0, this.#length))
    this.#bytes = larger
    this.#view = toDataView(larger)
  }
}
