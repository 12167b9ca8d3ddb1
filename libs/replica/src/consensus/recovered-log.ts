/**
 * Collects Raft's initial state from the recovered log: the entries that are not known to be committed, and the most
 * recent committed ones, which lagging followers may need.
 */
import type { Configuration, Entry, HardState, Snapshot } from '@cluster/raft'
import type { LogPosition, OpenedLogState } from '../threads/messages.ts'
import { RecentEntryWindow } from './recent-entries.ts'

/** The stored state with which a `Raft` is constructed. */
export type RaftInitialState = {
  readonly snapshot: Snapshot | undefined
  readonly hardState: HardState
  readonly entries: readonly Entry[]
}

export class RecoveredLog {
  readonly self: string
  readonly #hardState: HardState
  /** Recovery applies the entries up to this index, and always entry 1, which is the same on all founding members. */
  readonly #committed: number
  readonly #recent: RecentEntryWindow
  #entries: Entry[] = []
  /** The last entry that was sent to the apply thread, or is in the snapshot. */
  #passed: LogPosition

  constructor({ identity, hardState, snapshot }: OpenedLogState, recentMax: number) {
    this.#recent = new RecentEntryWindow(recentMax)
    this.self = identity.memberId
    this.#hardState = hardState
    this.#passed = snapshot ?? { index: 0, term: 0 }
    this.#committed = Math.max(hardState.commit, this.#passed.index, 1)
  }

  /** Whether the log has no entry and no snapshot. It may still hold a vote. */
  get isEmpty(): boolean {
    return this.#passed.index === 0
  }

  /** The last entry of the log, committed or not. */
  get last(): LogPosition {
    const { index, term } = this.#entries.at(-1) ?? this.#passed
    return { index, term }
  }

  /** The position for an entry that begins a new term. */
  get nextInNewTerm(): LogPosition {
    const { index, term } = this.last
    return { index: index + 1, term: Math.max(term, this.#hardState.term) + 1 }
  }

  /** Treats the whole log as committed, for `--force-new-cluster`. Returns the entries that are not applied yet. */
  commitTail(): readonly Entry[] {
    const tail = this.#entries.filter(({ index }) => index > this.#passed.index)
    this.#passed = this.last
    return tail
  }

  /** Adds the next entry. Returns true if it is committed and may be applied. */
  add(entry: Entry): boolean {
    const { index, term, data } = entry
    this.#entries.push(entry)
    if (index > this.#committed) return false
    this.#passed = { index, term }
    const forgotten = this.#recent.add(index, data.length)
    if (forgotten !== undefined) this.#entries = this.#entries.filter((one) => one.index > forgotten)
    return true
  }

  /** @param configuration the configuration as of the last applied entry */
  start(configuration: Configuration): RaftInitialState {
    // The log can be ahead of the stored term: a snapshot may be from a later term, or the process died after writing a
    // term's first entries and before its hard state. In both cases the member has not voted in that term.
    const { term } = this.last
    const isNewTerm = term > this.#hardState.term
    const hardState = isNewTerm ? { ...this.#hardState, term, votedFor: undefined } : this.#hardState
    if (this.isEmpty) return { snapshot: undefined, hardState, entries: [] }
    // The state machine has everything up to here, so Raft gets it as a snapshot without data.
    const snapshot = { ...this.#passed, configuration, data: new Uint8Array(0) }
    return { snapshot, hardState, entries: this.#entries }
  }
}
