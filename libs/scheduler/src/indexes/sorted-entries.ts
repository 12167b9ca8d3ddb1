/** A list of units sorted by name, stored in short chunks so that an insertion or removal shifts only one chunk. */

import { compareUtf8, partitionPoint } from '../order.ts'
import { compareByName, type UnitEntry } from './entries.ts'

export type SortedUnitSet = ReturnType<typeof createSortedUnitSet>

const chunkMax = 512

/** @param sorted the initial members, in name order */
export function createSortedUnitSet(sorted: readonly UnitEntry[] = []) {
  const chunks: UnitEntry[][] = []
  for (let from = 0; from < sorted.length; from += chunkMax / 2) chunks.push(sorted.slice(from, from + chunkMax / 2))
  let size = sorted.length

  /** The index of the last chunk whose first member passes the test, or 0. */
  const chunkOf = (isAhead: (first: UnitEntry) => boolean): number =>
    Math.max(0, partitionPoint(chunks, (chunk) => chunk[0] !== undefined && isAhead(chunk[0])) - 1)

  return {
    size: (): number => size,
    add(entry: UnitEntry): void {
      size++
      const end = chunks.at(-1)
      const latest = end?.at(-1)
      // Fast path: units are usually added in name order.
      if (end !== undefined && latest !== undefined && compareByName(latest, entry) < 0) {
        if (end.length < chunkMax) end.push(entry)
        else chunks.push([entry])
        return
      }
      const isAhead = (other: UnitEntry): boolean => compareByName(other, entry) <= 0
      const at = chunkOf(isAhead)
      const chunk = chunks[at]
      if (chunk === undefined) {
        chunks.push([entry])
        return
      }
      chunk.splice(partitionPoint(chunk, isAhead), 0, entry)
      if (chunk.length > chunkMax) chunks.splice(at + 1, 0, chunk.splice(chunkMax / 2))
    },
    delete(entry: UnitEntry): void {
      const front = chunks[0]
      // Fast path: pending units are usually removed in name order.
      if (front !== undefined && front[0] === entry) {
        size--
        front.shift()
        if (front.length === 0) chunks.shift()
        return
      }
      const at = chunkOf((other) => compareByName(other, entry) <= 0)
      const chunk = chunks[at]
      if (chunk === undefined) return
      const index = partitionPoint(chunk, (other) => compareByName(other, entry) < 0)
      if (chunk[index] !== entry) return
      size--
      if (index === 0) chunk.shift()
      else chunk.splice(index, 1)
      if (chunk.length === 0) chunks.splice(at, 1)
    },
    /** The first member after `entry`, which need not be a member itself. Without `entry`, the first member. */
    after(entry: UnitEntry | undefined): UnitEntry | undefined {
      const first = chunks[0]?.[0]
      if (entry === undefined || first === undefined || compareByName(first, entry) > 0) return first
      const isAhead = (other: UnitEntry): boolean => compareByName(other, entry) <= 0
      const at = chunkOf(isAhead)
      const chunk = chunks[at] ?? []
      return chunk[partitionPoint(chunk, isAhead)] ?? chunks[at + 1]?.[0]
    },
    /** The last member with a smaller name. */
    before(name: string): UnitEntry | undefined {
      const isAhead = (other: UnitEntry): boolean => compareUtf8(other.unit.name, name) < 0
      const chunk = chunks[chunkOf(isAhead)] ?? []
      return chunk[partitionPoint(chunk, isAhead) - 1]
    },
    /** The members whose names begin with the prefix, in order. The list must not change during the iteration. */
    *withPrefix(prefix: string): Iterable<UnitEntry> {
      const isAhead = (other: UnitEntry): boolean => compareUtf8(other.unit.name, prefix) < 0
      const first = chunkOf(isAhead)
      for (let at = first; at < chunks.length; at++) {
        const chunk = chunks[at] ?? []
        for (let index = at === first ? partitionPoint(chunk, isAhead) : 0; index < chunk.length; index++) {
          const entry = chunk[index]
          if (entry === undefined) continue
          if (!entry.unit.name.startsWith(prefix)) return
          yield entry
        }
      }
    },
    /** Iterates over a copy, which is several times faster than a generator. */
    [Symbol.iterator]: (): Iterator<UnitEntry> => new Array<UnitEntry>().concat(...chunks).values(),
  }
}
