/** A disk that keeps what was flushed. Of what was only written, a crash leaves the beginning, or nothing. */
import type { Random } from '@cluster/prelude'
import type { Entry, HardState, Persist, Snapshot } from '@cluster/raft'

export class Disk {
  snapshot: Snapshot | undefined
  hardState: HardState | undefined
  /** Without a gap. They may begin before the snapshot's end. */
  readonly entries: Entry[] = []
  /** Written, in order, and not flushed. */
  #written: Persist[] = []

  constructor(snapshot: Snapshot | undefined) {
    this.snapshot = snapshot
  }

  get lastIndex(): number {
    return this.entries.at(-1)?.index ?? this.snapshot?.index ?? 0
  }

  /** Whether it would be there after a crash, as an entry or in the snapshot. */
  holds(index: number, term: number | undefined): boolean {
    const entry = this.entries[index - (this.entries[0]?.index ?? 0)]
    return entry === undefined ? index <= (this.snapshot?.index ?? 0) : entry.term === term
  }

  write(persist: Persist): void {
    this.#written.push(persist)
  }

  /** This write, and all before it, are safe now. */
  flushed(persist: Persist): void {
    this.#keep(this.#written.indexOf(persist) + 1)
  }

  crash(random: Random): void {
    this.#keep(Math.floor(random.next() * (this.#written.length + 1)))
    this.#written = []
  }

  #keep(count: number): void {
    for (const persist of this.#written.splice(0, count)) this.#store(persist)
  }

  #store({ snapshot, entries, hardState }: Persist): void {
    if (snapshot !== undefined) {
      this.snapshot = snapshot
      this.entries.length = 0
    }
    const [first] = entries
    if (first !== undefined) {
      const kept = this.entries.findIndex(({ index }) => index >= first.index)
      if (kept !== -1) this.entries.length = kept
      this.entries.push(...entries)
    }
    if (hardState !== undefined) this.hardState = hardState
  }

  /** Stores a snapshot of the member's own, and forgets the log before `upTo`, whose term is still needed. */
  compact(snapshot: Snapshot, upTo: number): void {
    if (snapshot.index < (this.snapshot?.index ?? 0)) return
    this.snapshot = snapshot
    const first = this.entries[0]?.index ?? upTo
    this.entries.splice(0, upTo - first)
  }
}
