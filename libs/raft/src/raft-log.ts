/**
 * A member's in-memory log since the last compaction, with its committed, durable and applied indexes.
 *
 * An entry passes through: appended → handed out for writing → durable → committed → handed out for applying → applied.
 * It may be committed before it is locally durable, but is handed out for applying only when it is both.
 */
import { assert } from '@cluster/prelude'
import type { Entry } from './entry.ts'
import type { Snapshot } from './snapshot.ts'

/** A write that the driver has not reported as durable yet. */
type PendingWrite = {
  /** The sequence number of the `Ready` batch that contained this write. */
  readonly number: number
  /** The last log index in this disk write, lowered if a new leader's entries have truncated the log since. */
  upTo: number
  /** The tick at which this write was given to the caller or, if later, at which the previous write finished. */
  tick: number
}

const nothing: readonly Entry[] = []

export class RaftLog {
  /** The latest stored snapshot, sent to followers that need compacted entries. */
  #snapshot: Snapshot
  /** The index of the last compacted entry, just before the first one in memory. */
  #baseIndex: number
  #baseTerm: number
  #entries: Entry[]
  #committed: number
  /** The last index that a `Ready` has given to the caller to write to disk. */
  #written: number
  #durable: number
  /** The last index that a `Ready` has given to the caller to apply. */
  #applying: number
  #applied: number
  readonly #writes: PendingWrite[] = []

  /** A log whose entries are all durable, and follow `base` without a gap. */
  constructor(
    snapshot: Snapshot,
    base: { readonly index: number; readonly term: number },
    entries: readonly Entry[],
    { committed, applied }: { readonly committed: number; readonly applied: number },
  ) {
    this.#snapshot = snapshot
    this.#baseIndex = base.index
    this.#baseTerm = base.term
    this.#entries = [...entries]
    this.#committed = committed
    this.#applying = applied
    this.#applied = applied
    this.#written = this.lastIndex
    this.#durable = this.lastIndex
  }

  get snapshot(): Snapshot {
    return this.#snapshot
  }
  get firstIndex(): number {
    return this.#baseIndex + 1
  }
  get lastIndex(): number {
    return this.#baseIndex + this.#entries.length
  }
  get lastTerm(): number {
    return this.#entries[this.#entries.length - 1]?.term ?? this.#baseTerm
  }
  get committed(): number {
    return this.#committed
  }
  get durable(): number {
    return this.#durable
  }
  get applied(): number {
    return this.#applied
  }
  /** The tick at which the oldest pending write began; undefined if all writes are durable. */
  get oldestWriteTick(): number | undefined {
    return this.#writes[0]?.tick
  }

  /** The term of an entry. Undefined if the entry is compacted, or not in the log yet. */
  termAt(index: number): number | undefined {
    return index === this.#baseIndex ? this.#baseTerm : this.#entries[index - this.#baseIndex - 1]?.term
  }

  /**
   * The election restriction: whether a log with this last entry is at least as up-to-date as ours (docs/rules/raft.md
   * §2.3).
   */
  isUpToDate(lastIndex: number, lastTerm: number): boolean {
    return lastTerm > this.lastTerm || (lastTerm === this.lastTerm && lastIndex >= this.lastIndex)
  }

  /** The largest index up to `index` whose term is at most `term`: where two logs may still agree. */
  lastOfTerm(index: number, term: number): number {
    let at = Math.min(index, this.lastIndex)
    while (at > this.#baseIndex && (this.termAt(at) ?? 0) > term) at -= 1
    return at
  }

  append(entry: Entry): void {
    assert(entry.index === this.lastIndex + 1 && entry.term >= this.lastTerm, 'entries follow each other')
    this.#entries.push(entry)
  }

  /**
   * Merges the leader's entries, which follow a matching entry. The log is truncated only on a term conflict, so a
   * delayed shorter append cannot remove later entries (docs/rules/raft.md §3.5).
   */
  merge(entries: readonly Entry[]): void {
    const first = entries.findIndex(({ index, term }) => this.termAt(index) !== term)
    if (first === -1) return
    const start = entries[first]?.index ?? 0
    if (start <= this.lastIndex) this.#truncate(start)
    for (let at = first; at < entries.length; at += 1) {
      const entry = entries[at]
      if (entry !== undefined) this.append(entry)
    }
  }

  /** Drops everything from `start` on. */
  #truncate(start: number): void {
    assert(start > this.#committed, `entry ${start} is committed and stays`)
    this.#entries.length = start - this.#baseIndex - 1
    this.#forgetWritesFrom(start)
  }

  /** After a truncation, a disk write that is still in progress must not mark the replacement entries as durable. */
  #forgetWritesFrom(start: number): void {
    this.#written = Math.min(this.#written, start - 1)
    this.#durable = Math.min(this.#durable, start - 1)
    for (const write of this.#writes) write.upTo = Math.min(write.upTo, start - 1)
  }

  /** Resets the log to start after an installed snapshot. */
  restore(snapshot: Snapshot): void {
    const { index, term } = snapshot
    assert(index > this.#committed, 'a snapshot leads forward')
    this.#snapshot = snapshot
    this.#baseIndex = index
    this.#baseTerm = term
    this.#entries = []
    this.#committed = index
    // `#applied` advances only when the state machine has installed the snapshot.
    this.#applying = index
    this.#forgetWritesFrom(0)
    this.#written = index
    this.#durable = index
  }

  commitTo(index: number): void {
    if (index <= this.#committed) return
    assert(
      index <= this.lastIndex,
      `entry ${index} is committed and this log ends at ${this.lastIndex}: it lost entries`,
    )
    this.#committed = index
  }

  /** The entries from `start` to `end`, limited to `bytesMax` of data, but always at least one. */
  entriesFrom(start: number, bytesMax: number, end: number = this.lastIndex): readonly Entry[] {
    let last = start
    let bytes = this.entryAt(start)?.data.length ?? 0
    while (last < end) {
      bytes += this.entryAt(last + 1)?.data.length ?? 0
      if (bytes > bytesMax) break
      last += 1
    }
    return this.#between(start, last)
  }

  #between(start: number, end: number): readonly Entry[] {
    if (start > end) return nothing
    return this.#entries.slice(start - this.#baseIndex - 1, end - this.#baseIndex)
  }

  /** Returns the entries that have not been handed out for writing yet, and records the pending write. */
  takeUnwritten(number: number, tick: number): readonly Entry[] {
    const { lastIndex } = this
    if (this.#written === lastIndex) return nothing
    const entries = this.#between(this.#written + 1, lastIndex)
    this.#written = lastIndex
    this.#writes.push({ number, upTo: lastIndex, tick })
    return entries
  }

  /** Marks the writes of all `Ready`s up to this number as durable. */
  persisted(number: number, tick: number): void {
    for (let write = this.#writes[0]; write !== undefined && write.number <= number; write = this.#writes[0]) {
      this.#durable = Math.max(this.#durable, write.upTo)
      this.#writes.shift()
      // Restart the next write's timer, so that a long but moving queue does not count as a stalled disk.
      const [next] = this.#writes
      if (next !== undefined) next.tick = tick
    }
  }

  /** Returns the next committed and durable entries to apply, limited to `bytesMax` of data. */
  takeCommitted(bytesMax: number): readonly Entry[] {
    const end = Math.min(this.#committed, this.#durable)
    if (this.#applying >= end) return nothing
    const entries = this.entriesFrom(this.#applying + 1, bytesMax, end)
    this.#applying += entries.length
    return entries
  }

  /** Everything up to `index` is applied. */
  appliedTo(index: number): void {
    assert(index <= this.#applying, `entry ${index} was not handed out to be applied`)
    this.#applied = Math.max(this.#applied, index)
  }

  /** Whether the entries in (`after`, `end`] include a membership change. */
  hasChange(after: number, end: number): boolean {
    for (let index = after + 1; index <= end; index += 1) {
      if (this.entryAt(index)?.kind === 'configuration') return true
    }
    return false
  }

  entryAt(index: number): Entry | undefined {
    return this.#entries[index - this.#baseIndex - 1]
  }

  /** Forgets the entries up to `upTo`, now that they are in a stored snapshot. */
  compact(snapshot: Snapshot, upTo: number): void {
    this.#snapshot = snapshot
    const term = this.termAt(upTo)
    if (upTo <= this.#baseIndex || term === undefined) return
    this.#entries.splice(0, upTo - this.#baseIndex)
    this.#baseIndex = upTo
    this.#baseTerm = term
  }
}
