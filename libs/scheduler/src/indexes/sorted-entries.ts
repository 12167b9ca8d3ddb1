/** A sorted list of units, stored in short chunks so that an insertion or removal shifts only one chunk. */

import { compareUtf8, partitionPoint } from '@cluster/prelude'
import { compareByName, type UnitEntry, type UnitOrder } from './entries.ts'

const chunkMax = 512

/** A class, because each shape of pending units has an instance, and there can be thousands. */
export class SortedUnitSet {
  readonly #chunks: UnitEntry[][] = []
  readonly #compare: UnitOrder
  #size: number

  /**
   * @param sorted the initial members
   * @param compare `before` and `withPrefix` need the default, which is by name
   */
  constructor(sorted: readonly UnitEntry[] = [], compare = compareByName) {
    this.#compare = compare
    const half = chunkMax / 2
    for (let from = 0; from < sorted.length; from += half) this.#chunks.push(sorted.slice(from, from + half))
    this.#size = sorted.length
  }

  size(): number {
    return this.#size
  }

  add(entry: UnitEntry): void {
    this.#size++
    const end = this.#chunks.at(-1)
    const latest = end?.at(-1)
    // Fast path: units are usually added in order.
    if (end !== undefined && latest !== undefined && this.#compare(latest, entry) < 0) {
      if (end.length < chunkMax) end.push(entry)
      else this.#chunks.push([entry])
      return
    }
    const isAhead = (other: UnitEntry): boolean => this.#compare(other, entry) <= 0
    const at = this.#chunkOf(isAhead)
    const chunk = this.#chunks[at]
    if (chunk === undefined) {
      this.#chunks.push([entry])
      return
    }
    chunk.splice(partitionPoint(chunk, isAhead), 0, entry)
    if (chunk.length > chunkMax) this.#chunks.splice(at + 1, 0, chunk.splice(chunkMax / 2))
  }

  delete(entry: UnitEntry): void {
    const front = this.#chunks[0]
    // Fast path: pending units are usually removed in order.
    if (front !== undefined && front[0] === entry) {
      this.#size--
      front.shift()
      if (front.length === 0) this.#chunks.shift()
      return
    }
    const at = this.#chunkOf((other) => this.#compare(other, entry) <= 0)
    const chunk = this.#chunks[at]
    if (chunk === undefined) return
    const index = partitionPoint(chunk, (other) => this.#compare(other, entry) < 0)
    if (chunk[index] !== entry) return
    this.#size--
    if (index === 0) chunk.shift()
    else chunk.splice(index, 1)
    if (chunk.length === 0) this.#chunks.splice(at, 1)
  }

  /** The first member after `entry`, which need not be a member itself. Without `entry`, the first member. */
  after(entry: UnitEntry | undefined): UnitEntry | undefined {
    const first = this.#chunks[0]?.[0]
    if (entry === undefined || first === undefined || this.#compare(first, entry) > 0) return first
    const isAhead = (other: UnitEntry): boolean => this.#compare(other, entry) <= 0
    const at = this.#chunkOf(isAhead)
    const chunk = this.#chunks[at] ?? []
    return chunk[partitionPoint(chunk, isAhead)] ?? this.#chunks[at + 1]?.[0]
  }

  /** The last member with a smaller name. */
  before(name: string): UnitEntry | undefined {
    const isAhead = (other: UnitEntry): boolean => compareUtf8(other.unit.name, name) < 0
    const chunk = this.#chunks[this.#chunkOf(isAhead)] ?? []
    return chunk[partitionPoint(chunk, isAhead) - 1]
  }

  /** The members whose names begin with the prefix, in order. The list must not change during the iteration. */
  *withPrefix(prefix: string): Iterable<UnitEntry> {
    const isAhead = (other: UnitEntry): boolean => compareUtf8(other.unit.name, prefix) < 0
    const first = this.#chunkOf(isAhead)
    for (let at = first; at < this.#chunks.length; at++) {
      const chunk = this.#chunks[at] ?? []
      for (let index = at === first ? partitionPoint(chunk, isAhead) : 0; index < chunk.length; index++) {
        const entry = chunk[index]
        if (entry === undefined) continue
        if (!entry.unit.name.startsWith(prefix)) return
        yield entry
      }
    }
  }

  /** Iterates over a copy, which is several times faster than a generator. */
  [Symbol.iterator](): Iterator<UnitEntry> {
    const none: readonly UnitEntry[] = []
    return none.concat(...this.#chunks).values()
  }

  /** The index of the last chunk whose first member passes the test, or 0. */
  #chunkOf(isAhead: (first: UnitEntry) => boolean): number {
    return Math.max(0, partitionPoint(this.#chunks, (chunk) => chunk[0] !== undefined && isAhead(chunk[0])) - 1)
  }
}
