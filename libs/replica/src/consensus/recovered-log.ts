/**
 * What the log held when it was opened, for the consensus core: the entries that are not known to be committed, and the
 * latest ones before them, which members that were away for a moment will ask for.
 */
import type { Configuration, Entry, HardState, Snapshot } from '@cluster/raft'
import type { Opened } from '../threads/messages.ts'
import { RecentEntries } from './recent-entries.ts'

/** What a `Raft` starts from. */
export type RaftStart = {
  readonly snapshot: Snapshot | undefined
  readonly hardState: HardState
  readonly entries: readonly Entry[]
}

export class RecoveredLog {
  readonly self: string
  readonly #hardState: HardState
  /** Entries up to here go to the store at once. Entry 1 is the same on all founding members. */
  readonly #committed: number
  readonly #recent: RecentEntries
  #entries: Entry[] = []
  /** The last entry that went to the store, or is in its snapshot. */
  #passed: { readonly index: number; readonly term: number }

  constructor({ identity, hardState, snapshot }: Opened, recentMax: number) {
    this.#recent = new RecentEntries(recentMax)
    this.self = identity.memberId
    this.#hardState = hardState
    this.#passed = snapshot ?? { index: 0, term: 0 }
    this.#committed = Math.max(hardState.commit, this.#passed.index, 1)
  }

  /** Nothing was stored, but a vote perhaps. */
  get isEmpty(): boolean {
    return this.#passed.index === 0
  }

  /** Takes the next entry. True: it is committed, and the store may have it. */
  add(entry: Entry): boolean {
    const { index, term, data } = entry
    this.#entries.push(entry)
    if (index > this.#committed) return false
    this.#passed = { index, term }
    const forgotten = this.#recent.add(index, data.length)
    if (forgotten !== undefined) this.#entries = this.#entries.filter((one) => one.index > forgotten)
    return true
  }

  /** @param configuration who belonged to the cluster at the last entry that went to the store */
  start(configuration: Configuration): RaftStart {
    // A snapshot can be of a term in which this member has neither voted nor heard a leader. And the process may have died
    // between the first entries of a term and the hard state behind them: then it had promised nothing in that term.
    const { term } = this.#entries[this.#entries.length - 1] ?? this.#passed
    const isNewTerm = term > this.#hardState.term
    const hardState = isNewTerm ? { ...this.#hardState, term, votedFor: undefined } : this.#hardState
    if (this.isEmpty) return { snapshot: undefined, hardState, entries: [] }
    // The store has everything up to here. For the core, that is a snapshot without content.
    const snapshot = { ...this.#passed, configuration, data: new Uint8Array(0) }
    return { snapshot, hardState, entries: this.#entries }
  }
}
