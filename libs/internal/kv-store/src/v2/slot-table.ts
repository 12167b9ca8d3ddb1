/**
 * Node metadata in typed arrays: sixteen 32-bit words per node (one cache line), in chunks of 65,536 nodes. There is no
 * object per node, so the garbage collector has nothing to scan, and growth copies at most the first chunk.
 */
import { KvStoreError } from '../errors.ts'

/** The index of a node in the table; 0 means no node. */
export type NodeSlot = number

/** The offsets of the 32-bit fields in a tree node's fixed-size record (slot). Some fields have several uses. */
export const slotFieldOffset = {
  /** The parent directory. In an old MVCC version of a node: the current node. */
  parent: 0,
  /** Siblings, in the order in which they were added. */
  next: 1,
  previous: 2,
  /** The next node in the same hash bucket. For unused nodes, the next in the garbage queue or the free list. */
  hashNext: 3,
  /** Hash of (parent, name). Reused for the epoch of removal in a removed node, and the deadline in an old version. */
  hash: 4,
  nameRef: 5,
  /** The name's length in the low 24 bits, and `slotFlag` in the high 8. */
  nameLengthAndFlags: 6,
  valueRef: 7,
  firstChild: 7,
  valueLength: 8,
  lastChild: 8,
  createdLow: 9,
  modifiedLow: 10,
  /** Directories reuse the modifiedIndex word, which always equals their createdIndex, to count their descendants. */
  descendantCount: 10,
  /** Bits 32 to 47 of createdIndex and of modifiedIndex. */
  indexHigh: 11,
  /** The MVCC epoch in which the node was added. In an old version: the last epoch in which it was current. */
  createdEpoch: 12,
  /** The head of the node's list of old MVCC versions. In an old version: the next older one. */
  version: 13,
  /** The node's position in the TTL heap; 0 if it has no deadline. */
  ttlPosition: 14,
  childCount: 15,
} as const

/** Bits of the flags in `nameLengthAndFlags`. */
export const slotFlag = {
  isDirectory: 1 << 24,
  isRemoved: 1 << 25,
  isVersion: 1 << 26,
  /** The name begins with `_`. */
  isHidden: 1 << 27,
  /** The name or the value is printable ASCII that needs no JSON escaping. */
  isNamePlain: 1 << 28,
  isValuePlain: 1 << 29,
} as const

/** The mask for the name's length in `nameLengthAndFlags`. */
export const nameLengthMask = 0xff_ffff

const slotsPerChunk = 65_536
const firstChunkSlots = 1024

export class NodeSlotTable {
  /** For hot loops: word `w` of node `s` is `chunks[s >>> 16][(s & 0xffff) << 4 | w]`. */
  readonly chunks: Uint32Array[] = [new Uint32Array(firstChunkSlots * 16)]
  readonly #floats: Float64Array[] = []
  #capacity = firstChunkSlots
  #used = 1
  #free: NodeSlot = 0

  constructor() {
    this.#mapFloats(0)
  }

  get(slot: NodeSlot, word: number): number {
    const chunk = this.chunks[slot >>> 16]
    return chunk === undefined ? 0 : (chunk[((slot & 0xffff) << 4) | word] ?? 0)
  }

  set(slot: NodeSlot, word: number, value: number): void {
    const chunk = this.chunks[slot >>> 16]
    if (chunk !== undefined) chunk[((slot & 0xffff) << 4) | word] = value
  }

  /** The float64 in two neighbouring words, the first of which is even. */
  getFloat(slot: NodeSlot, word: number): number {
    return this.#floats[slot >>> 16]?.[((slot & 0xffff) << 3) | (word >>> 1)] ?? 0
  }

  setFloat(slot: NodeSlot, word: number, value: number): void {
    const floats = this.#floats[slot >>> 16]
    if (floats !== undefined) floats[((slot & 0xffff) << 3) | (word >>> 1)] = value
  }

  /** Returns a zeroed slot. */
  allocate(): NodeSlot {
    const free = this.#free
    if (free !== 0) {
      this.#free = this.get(free, slotFieldOffset.hashNext)
      this.set(free, slotFieldOffset.hashNext, 0)
      return free
    }
    if (this.#used === this.#capacity) this.#grow()
    return this.#used++
  }

  release(slot: NodeSlot): void {
    const at = (slot & 0xffff) << 4
    this.chunks[slot >>> 16]?.fill(0, at, at + 16)
    this.set(slot, slotFieldOffset.hashNext, this.#free)
    this.#free = slot
  }

  get sizeBytes(): number {
    return this.#capacity * 64
  }

  #grow(): void {
    const first = this.chunks[0]
    if (first !== undefined && this.#capacity < slotsPerChunk) {
      // Only the first chunk grows by copying (up to 4 MiB), so that small stores use little memory.
      const larger = new Uint32Array(first.length * 8)
      larger.set(first)
      this.chunks[0] = larger
      this.#mapFloats(0)
      this.#capacity *= 8
      return
    }
    if (this.chunks.length === slotsPerChunk) {
      throw new KvStoreError('kv-store/full', 'the store holds 2³² nodes, which is as many as it can', {
        hint: 'remove keys that are no longer needed',
      })
    }
    this.chunks.push(new Uint32Array(slotsPerChunk * 16))
    this.#mapFloats(this.chunks.length - 1)
    this.#capacity += slotsPerChunk
  }

  #mapFloats(index: number): void {
    const chunk = this.chunks[index]
    if (chunk !== undefined) this.#floats[index] = new Float64Array(chunk.buffer)
  }
}
