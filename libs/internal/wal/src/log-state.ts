/**
 * Replays log records into the current state: the valid entries with their file positions, and the hard state. Entries
 * may overwrite a tail, and a snapshot that does not match the entries replaces them all.
 */
import type { HardState } from './log-port.ts'
import type { SnapshotPosition } from './payload.ts'

/** The terms of consecutive entries, run-length encoded; most logs have only a few runs. */
export class RunLengthEncodedTerms {
  /** The index of the last entry; `baseIndex` if there is none. */
  lastIndex = 0
  /** The index that precedes the first known entry. */
  baseIndex = 0
  /** The term of the entry at `baseIndex`; undefined if it is no longer known. */
  baseTerm: number | undefined = 0
  readonly #starts: number[] = []
  readonly #terms: number[] = []

  /** Forgets everything; the next entry is `baseIndex + 1`. */
  reset(baseIndex: number, baseTerm: number | undefined): void {
    this.baseIndex = baseIndex
    this.baseTerm = baseTerm
    this.lastIndex = baseIndex
    this.#starts.length = 0
    this.#terms.length = 0
  }

  /** Adds an entry at `lastIndex + 1` or below, truncating the entries from that index on. */
  put(index: number, term: number): void {
    if (index <= this.baseIndex) this.reset(index - 1, undefined)
    while ((this.#starts.at(-1) ?? -1) >= index) {
      this.#starts.pop()
      this.#terms.pop()
    }
    if (this.#terms.at(-1) !== term) {
      this.#starts.push(index)
      this.#terms.push(term)
    }
    this.lastIndex = index
  }

  /** Returns undefined for an index outside the known range. */
  termOf(index: number): number | undefined {
    if (index === this.baseIndex) return this.baseTerm
    if (index < this.baseIndex || index > this.lastIndex) return undefined
    const run = this.#starts.findLastIndex((start) => start <= index)
    return this.#terms[run]
  }

  /** Whether the log matches the snapshot's index and term, so that the entries after it stay valid. */
  matchesSnapshot({ index, term }: SnapshotPosition): boolean {
    if (index === this.baseIndex) return this.baseTerm === undefined || this.baseTerm === term
    if (index < this.baseIndex) return true // The snapshot predates the log, which has superseded it.
    return this.termOf(index) === term
  }

  /** Frees the term runs that end before `index`. `termOf` then returns undefined for their entries. */
  dropBefore(index: number): void {
    while (this.#starts.length > 1 && (this.#starts[1] ?? 0) <= index) {
      this.#starts.shift()
      this.#terms.shift()
    }
  }
}

/** The state of a log while its records are read. */
export class LogReplayState {
  readonly terms = new RunLengthEncodedTerms()
  /** The file position of each entry from `terms.baseIndex + 1` on: segment ordinal × 2^32 + offset. */
  readonly positions: number[] = []
  hardState: HardState = { term: 0, votedFor: undefined, commit: 0 }
  /** The index and term of the latest snapshot that the log has recorded. */
  snapshot: SnapshotPosition | undefined

  /** Initializes the base from the first segment's header. A `previousTerm` of 0 means unknown. */
  begin(firstIndex: number, previousTerm: number): void {
    this.terms.reset(firstIndex - 1, firstIndex > 1 && previousTerm === 0 ? undefined : previousTerm)
  }

  /** Adds an entry. Returns an error message if it would leave a gap. */
  putEntry(index: number, term: number, position: number): string | undefined {
    if (index > this.terms.lastIndex + 1) return `entry ${index} after entry ${this.terms.lastIndex}`
    if (index < 1) return `entry ${index}: indexes begin at 1`
    if (index <= this.terms.baseIndex) this.positions.length = 0
    else this.positions.length = index - 1 - this.terms.baseIndex
    this.terms.put(index, term)
    this.positions.push(position)
    return undefined
  }

  /** Replays a snapshot record. */
  putSnapshot(snapshot: SnapshotPosition): void {
    this.snapshot = snapshot
    if (this.terms.matchesSnapshot(snapshot)) return
    this.terms.reset(snapshot.index, snapshot.term)
    this.positions.length = 0
  }

  /** The file positions of the entries after `index`. */
  positionsAfter(index: number): readonly number[] {
    return this.positions.slice(Math.max(0, index - this.terms.baseIndex))
  }
}
