/**
 * A hash table from (parent, name) to node, with chains stored in the nodes' slots. It grows by linear hashing: an
 * insertion splits at most two buckets, so there is never a pause for rehashing.
 */
import type { ByteString } from '@cluster/prelude'
import type { SlabAllocator } from './byte-slabs.ts'
import { type NodeSlot, type NodeSlotTable, nameLengthMask, slotFieldOffset } from './slot-table.ts'

const bucketsPerChunk = 65_536
const firstBuckets = 256
/** Caps pre-sizing at 16 MiB of buckets, whatever node count a snapshot header claims. */
const expectedBucketsMax = 2 ** 22

/** One FNV-1a step. */
export const hashCharacter = (hash: number, character: number): number => Math.imul(hash ^ character, 0x01000193)

/** MurmurHash3's finalizer, which spreads the entropy over all bits. */
export function finalizeHash(hash: number): number {
  let mixed = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b)
  mixed = Math.imul(mixed ^ (mixed >>> 13), 0xc2b2ae35)
  return (mixed ^ (mixed >>> 16)) >>> 0
}

export class ChildNameHashTable {
  readonly #slots: NodeSlotTable
  readonly #slabs: SlabAllocator
  readonly #seed: number
  readonly #chunks: Uint32Array[] = [new Uint32Array(firstBuckets)]
  #bucketCount = firstBuckets
  /** Linear hashing: the bucket count at the start of this round of bucket splits, which doubles it. */
  #half = firstBuckets
  #count = 0

  /** @param seed kept secret from clients, to prevent hash flooding */
  constructor(slots: NodeSlotTable, slabs: SlabAllocator, seed: number) {
    this.#slots = slots
    this.#slabs = slabs
    this.#seed = seed | 0
  }

  /** Pre-sizes the table. Splitting empty buckets is cheap; splitting full ones costs a cache miss per node. */
  expect(nodeCount: number): void {
    const wanted = Math.min(nodeCount * 2, expectedBucketsMax)
    while (this.#bucketCount < wanted) this.#split()
  }

  /** The initial hash state for names in a directory. */
  startHash(parent: NodeSlot): number {
    return Math.imul(parent, 0x9e3779b1) ^ this.#seed
  }

  /** The hash of the name `path[start]` to `path[end - 1]` in a directory. */
  hash(parent: NodeSlot, path: ByteString, start: number, end: number): number {
    let hash = this.startHash(parent)
    for (let at = start; at < end; at++) hash = hashCharacter(hash, path.charCodeAt(at))
    return finalizeHash(hash)
  }

  /** Returns the directory's child with that name, or 0 if there is none. */
  find(parent: NodeSlot, path: ByteString, start: number, end: number, hash: number): NodeSlot {
    const length = end - start
    const chunks = this.#slots.chunks
    let slot = this.#head(this.#bucketOf(hash))
    while (slot !== 0) {
      const chunk = chunks[slot >>> 16]
      if (chunk === undefined) return 0
      const at = (slot & 0xffff) << 4
      if (
        chunk[at | slotFieldOffset.hash] === hash &&
        chunk[at | slotFieldOffset.parent] === parent &&
        ((chunk[at | slotFieldOffset.nameLengthAndFlags] ?? 0) & nameLengthMask) === length &&
        this.#slabs.equals(chunk[at | slotFieldOffset.nameRef] ?? 0, path, start, end)
      ) {
        return slot
      }
      slot = chunk[at | slotFieldOffset.hashNext] ?? 0
    }
    return 0
  }

  /** Inserts a node whose parent, name and hash are already set. */
  add(slot: NodeSlot): void {
    const bucket = this.#bucketOf(this.#slots.get(slot, slotFieldOffset.hash))
    this.#slots.set(slot, slotFieldOffset.hashNext, this.#head(bucket))
    this.#setHead(bucket, slot)
    this.#count++
    // Keep the load factor at 0.5, because each step along a chain is a cache miss.
    if (this.#count * 2 > this.#bucketCount) {
      this.#split()
      this.#split()
    }
  }

  remove(slot: NodeSlot): void {
    const bucket = this.#bucketOf(this.#slots.get(slot, slotFieldOffset.hash))
    const next = this.#slots.get(slot, slotFieldOffset.hashNext)
    let current = this.#head(bucket)
    if (current === slot) {
      this.#setHead(bucket, next)
    } else {
      let previous = current
      while (current !== slot && current !== 0) {
        previous = current
        current = this.#slots.get(current, slotFieldOffset.hashNext)
      }
      if (current === 0) return
      this.#slots.set(previous, slotFieldOffset.hashNext, next)
    }
    this.#slots.set(slot, slotFieldOffset.hashNext, 0)
    this.#count--
  }

  get sizeBytes(): number {
    return this.#chunks.reduce((sum, chunk) => sum + chunk.byteLength, 0)
  }

  #bucketOf(hash: number): number {
    const bucket = (hash & (this.#half * 2 - 1)) >>> 0
    return bucket < this.#bucketCount ? bucket : (hash & (this.#half - 1)) >>> 0
  }

  #head(bucket: number): NodeSlot {
    return this.#chunks[bucket >>> 16]?.[bucket & 0xffff] ?? 0
  }

  #setHead(bucket: number, slot: NodeSlot): void {
    const chunk = this.#chunks[bucket >>> 16]
    if (chunk !== undefined) chunk[bucket & 0xffff] = slot
  }

  /** Splits the next bucket, moving about half of its nodes to a new bucket at the end. */
  #split(): void {
    const added = this.#bucketCount
    const from = added - this.#half
    this.#makeRoom(added)
    this.#bucketCount = added + 1
    let slot = this.#head(from)
    let kept = 0
    let moved = 0
    while (slot !== 0) {
      const next = this.#slots.get(slot, slotFieldOffset.hashNext)
      if ((this.#slots.get(slot, slotFieldOffset.hash) & (this.#half * 2 - 1)) >>> 0 === added) {
        this.#slots.set(slot, slotFieldOffset.hashNext, moved)
        moved = slot
      } else {
        this.#slots.set(slot, slotFieldOffset.hashNext, kept)
        kept = slot
      }
      slot = next
    }
    this.#setHead(from, kept)
    this.#setHead(added, moved)
    if (this.#bucketCount === this.#half * 2) this.#half *= 2
  }

  #makeRoom(bucket: number): void {
    const index = bucket >>> 16
    const chunk = this.#chunks[index]
    if (chunk === undefined) {
      this.#chunks.push(new Uint32Array(bucketsPerChunk))
    } else if ((bucket & 0xffff) >= chunk.length) {
      const larger = new Uint32Array(chunk.length * 4)
      larger.set(chunk)
      this.#chunks[index] = larger
    }
  }
}
