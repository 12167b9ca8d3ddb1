/**
 * All versions of all keys, outside the heap. A version is a row of numbers and an encoded KeyValue. KeyValues are
 * appended to chunks and never overwritten, so a view of one stays valid for as long as a reader holds it. A chunk that is
 * less than half used is evacuated, and left to the garbage collector.
 */
import type { ByteString, Latin1Codec } from '@cluster/prelude'
import { ByteWriter } from '../varint.ts'
import {
  type EncodedKeyValue,
  type KeyValueFields,
  keyValueOverheadBytesMax,
  noBytes,
  writeKeyValue,
} from './key-value.ts'
import { PagedWords } from './paged-words.ts'

/** The number of a version's row. 0 means none. */
export type Version = number

type Chunk = {
  readonly id: number
  readonly writer: ByteWriter
  /** Every version that was put here. Some have since been freed. */
  readonly versions: Version[]
  usedBytes: number
}

/**
 * `previous` also links the free rows. `jump` is the version of the same key 2^(level + 1) − 1 steps back, which makes a
 * read at an old revision logarithmic (Myers, "An applicative random-access stack"). `revisionHigh` has the deletion flag
 * in its lowest bit, and the level in the next six.
 */
const column = { revisionLow: 0, revisionHigh: 1, previous: 2, chunk: 3, start: 4, end: 5, jump: 6 } as const
const columns = 7
const chunkBytesMin = 4096
const chunkBytesMax = 2 ** 20
/** A larger KeyValue gets a chunk of its own. */
const sharedBytesMax = chunkBytesMax / 16
/** What a version takes besides its KeyValue: its row, and its places in a chunk's list and in the history. */
export const versionOverheadBytes = columns * 4 + 12

export class VersionTable {
  readonly #codec: Latin1Codec
  readonly #rows = new PagedWords()
  /** By ID. 0 is the chunk of a free row. */
  readonly #chunks: (Chunk | undefined)[] = [undefined]
  readonly #freeChunkIds: number[] = []
  readonly #sparse = new Set<Chunk>()
  #open: Chunk | undefined
  #lastRow = 0
  #freeRow = 0
  #count = 0
  #chunkBytes = 0
  #usedBytes = 0

  constructor(codec: Latin1Codec) {
    this.#codec = codec
  }

  get sizeBytes(): number {
    return this.#chunkBytes + this.#lastRow * versionOverheadBytes
  }

  get sizeInUseBytes(): number {
    return this.#usedBytes + this.#count * versionOverheadBytes
  }

  add(key: ByteString, fields: KeyValueFields, previous: Version): Version {
    const version = this.#freeRow || ++this.#lastRow
    this.#freeRow = this.previousOf(this.#freeRow)
    this.#count++
    // Two jumps of the same length are joined. This row has no chunk yet, so a stale jump to it is ignored.
    const middle = this.#jumpOf(previous)
    const joined = this.#levelOf(previous) === this.#levelOf(middle) ? this.#jumpOf(middle) : 0
    const flags = (joined === 0 ? 0 : this.#levelOf(previous) + 1) * 2 + Number(fields.version === 0)
    this.#set(version, column.jump, joined || previous)
    this.#set(version, column.revisionLow, fields.modRevision % 2 ** 32)
    this.#set(version, column.revisionHigh, Math.floor(fields.modRevision / 2 ** 32) * 128 + flags)
    this.#set(version, column.previous, previous)
    const chunk = this.#chunkFor(key.length + fields.value.length + keyValueOverheadBytesMax)
    const start = chunk.writer.at
    writeKeyValue(chunk.writer, key, fields, this.#codec)
    this.#place(version, chunk, start)
    return version
  }

  revisionOf(version: Version): number {
    return (this.#get(version, column.revisionHigh) >>> 7) * 2 ** 32 + this.#get(version, column.revisionLow)
  }

  isDeletion(version: Version): boolean {
    return (this.#get(version, column.revisionHigh) & 1) === 1
  }

  /** The version of the same key before this one. */
  previousOf(version: Version): Version {
    return this.#get(version, column.previous)
  }

  /** The version that a key had at a revision, given its newest one; 0 if it did not exist then. */
  visibleAt(newest: Version, revision: number): Version {
    let version = newest
    while (version !== 0 && this.revisionOf(version) > revision) {
      const jump = this.#jumpOf(version)
      version = jump !== 0 && this.revisionOf(jump) > revision ? jump : this.previousOf(version)
    }
    return this.isDeletion(version) ? 0 : version
  }

  encodedOf(version: Version): EncodedKeyValue {
    const bytes = this.#chunkOf(version)?.writer.bytes ?? noBytes
    return bytes.subarray(this.#get(version, column.start), this.#get(version, column.end))
  }

  /** Frees the version before this one, which must be the oldest of its key. */
  freePrevious(version: Version): void {
    this.free(this.previousOf(version))
    this.#set(version, column.previous, 0)
  }

  free(version: Version): void {
    if (version === 0) return
    this.#unplace(version)
    this.#set(version, column.previous, this.#freeRow)
    this.#freeRow = version
    this.#count--
  }

  /** Moves the versions out of one sparse chunk. Returns false if there is none. */
  evacuate(): boolean {
    const [sparse] = this.#sparse
    if (sparse === undefined) return false
    for (const version of sparse.versions) {
      if (this.#chunkOf(version) !== sparse) continue
      const encoded = this.encodedOf(version)
      this.#unplace(version)
      const chunk = this.#chunkFor(encoded.length)
      const start = chunk.writer.at
      chunk.writer.bytes.set(encoded, start)
      chunk.writer.at += encoded.length
      this.#place(version, chunk, start)
    }
    return true
  }

  /** 0 if the target was freed. Its row then has no chunk, or has been reused by a later revision. */
  #jumpOf(version: Version): Version {
    const jump = this.#get(version, column.jump)
    return this.#get(jump, column.chunk) !== 0 && this.revisionOf(jump) <= this.revisionOf(version) ? jump : 0
  }

  #levelOf(version: Version): number {
    return (this.#get(version, column.revisionHigh) >>> 1) & 63
  }

  #chunkFor(sizeBytes: number): Chunk {
    if (sizeBytes > sharedBytesMax) return this.#addChunk(sizeBytes)
    const full = this.#open
    if (full !== undefined && full.writer.at + sizeBytes <= full.writer.bytes.length) return full
    // Chunks grow with the store, so a small store stays small.
    this.#open = this.#addChunk(Math.min(chunkBytesMax, Math.max(chunkBytesMin, 4 * sizeBytes, this.#usedBytes / 4)))
    if (full !== undefined) this.#review(full)
    return this.#open
  }

  #addChunk(sizeBytes: number): Chunk {
    const writer = new ByteWriter(new Uint8Array(Math.ceil(sizeBytes)), 0)
    const chunk: Chunk = { id: this.#freeChunkIds.pop() ?? this.#chunks.length, writer, versions: [], usedBytes: 0 }
    this.#chunks[chunk.id] = chunk
    this.#chunkBytes += writer.bytes.length
    return chunk
  }

  /** Records that a version's KeyValue was just written to a chunk. */
  #place(version: Version, chunk: Chunk, start: number): void {
    this.#set(version, column.chunk, chunk.id)
    this.#set(version, column.start, start)
    this.#set(version, column.end, chunk.writer.at)
    chunk.versions.push(version)
    chunk.usedBytes += chunk.writer.at - start
    this.#usedBytes += chunk.writer.at - start
  }

  #unplace(version: Version): void {
    const chunk = this.#chunkOf(version)
    if (chunk === undefined) return
    const sizeBytes = this.#get(version, column.end) - this.#get(version, column.start)
    this.#set(version, column.chunk, 0)
    chunk.usedBytes -= sizeBytes
    this.#usedBytes -= sizeBytes
    if (chunk !== this.#open) this.#review(chunk)
  }

  /** Drops a closed chunk if it is empty, and queues it for evacuation if it is sparse. */
  #review(chunk: Chunk): void {
    if (chunk.usedBytes === 0) {
      this.#sparse.delete(chunk)
      this.#chunks[chunk.id] = undefined
      this.#freeChunkIds.push(chunk.id)
      this.#chunkBytes -= chunk.writer.bytes.length
    } else if (chunk.usedBytes * 2 < chunk.writer.at) this.#sparse.add(chunk)
  }

  #chunkOf(version: Version): Chunk | undefined {
    return this.#chunks[this.#get(version, column.chunk)]
  }

  #get(version: Version, offset: number): number {
    return this.#rows.get(version * columns + offset)
  }

  #set(version: Version, offset: number, word: number): void {
    this.#rows.set(version * columns + offset, word)
  }
}
