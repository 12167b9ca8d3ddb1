/** A simulated disk. Flushed writes survive a crash; of unflushed writes, only a prefix may survive. */
import type { Random } from '@cluster/prelude'
import type { Entry, HardState, Snapshot, StateToPersist } from '@cluster/raft'

export class Disk {
  snapshot: Snapshot | undefined
  hardState: HardState | undefined
  /** Contiguous log entries. The first ones may be covered by the snapshot. */
  readonly entries: Entry[] = []
  /** Writes that have not been flushed, in order. */
  #written: StateToPersist[] = []

  constructor(snapshot: Snapshot | undefined) {
    this.snapshot = snapshot
  }

  get lastIndex(): number {
    return this.entries.at(-1)?.index ?? this.snapshot?.index ?? 0
  }

  get term(): number {
    return Math.max(this.hardState?.term ?? 0, this.entries.at(-1)?.term ?? 0)
  }

  /** Whether the entry would survive a crash, in the log or in the snapshot. */
  holds(index: number, term: number | undefined): boolean {
    const entry = this.entries[index - (this.entries[0]?.index ?? 0)]
    return entry === undefined ? index <= (this.snapshot?.index ?? 0) : entry.term === term
  }

  write(persist: StateToPersist): void {
    this.#written.push(persist)
  }

  /** Marks this write and all earlier ones as flushed. */
  flushed(persist: StateToPersist): void {
    this.#keep(this.#written.indexOf(persist) + 1)
  }

  crash(random: Random): void {
    this.#keep(Math.floor(random.next() * (this.#written.length + 1)))
    this.#written = []
  }

  #keep(count: number): void {
    for (const persist of this.#written.splice(0, count)) this.#store(persist)
  }

  #store({ snapshot, entries, hardState }: StateToPersist): void {
    if (snapshot !== undefined) {
      this.snapshot = snapshot
      this.entries.length = 0
    }
    const [first] = entries
    if (first !== undefined) {
      const kept = Math.max(0, first.index - (this.entries[0]?.index ?? first.index))
      if (kept < this.entries.length) this.entries.length = kept
      this.entries.push(...entries)
    }
    if (hardState !== undefined) this.hardState = hardState
  }

  /**
   * Stores a local snapshot and compacts the log before `upTo`. The entry at `upTo` stays, because its term is needed.
   */
  compact(snapshot: Snapshot, upTo: number): void {
    if (snapshot.index < (this.snapshot?.index ?? 0)) return
    this.snapshot = snapshot
    const first = this.entries[0]?.index ?? upTo
    this.entries.splice(0, upTo - first)
  }
}
