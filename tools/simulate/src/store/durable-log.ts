/**
 * A record of what a member's real log has reported as flushed. The Raft checker consults it after every step, which
 * would be too slow with the real files. `audit` compares the two.
 */
import { entryKind } from '@cluster/replica/internal'
import { type DurableState, type RaftInvariantChecker, violated } from '@cluster/testing/internal/sim'
import type { HardState, Log, LogEntry, RecoveredLogState } from '@cluster/wal'

type Position = { readonly index: number; readonly term: number }
type Batch = { readonly entries: readonly Position[]; readonly hardState: HardState | undefined }

const kinds = ['command', 'empty', 'configuration'] as const

export class DurableLog implements DurableState {
  readonly #id: string
  hardState: HardState
  #base: Position
  /** The terms of the entries after `#base`. */
  #terms: number[]
  #unflushed: Batch[] = []
  /** The first index that a write in progress may have overwritten. */
  #dirtyFrom = Number.POSITIVE_INFINITY
  /** A commit index that must be durable as soon as a successor of the entry `after` is. */
  #dueCommit: { readonly commit: number; readonly after: Position } | undefined

  /** Intercepts the calls to `log`. */
  constructor(log: Log, { identity, hardState, snapshot }: RecoveredLogState, entries: readonly LogEntry[]) {
    this.#id = identity.memberId
    this.hardState = hardState
    this.#base = snapshot ?? { index: 0, term: 0 }
    this.#terms = entries.map(({ term }) => term)
    const [append, sync, release] = [log.append.bind(log), log.sync.bind(log), log.release.bind(log)]
    log.append = (batch) => {
      this.#dirtyFrom = Math.min(this.#dirtyFrom, batch.entries[0]?.index ?? this.#dirtyFrom)
      append(batch)
      this.#unflushed.push({ entries: batch.entries, hardState: batch.hardState })
    }
    log.sync = () => {
      sync()
      this.#flush()
    }
    log.release = (at, keepAfterIndex) => {
      release(at, keepAfterIndex)
      if (this.holds(at.index, at.term)) return
      this.#base = at
      this.#terms = []
    }
  }

  get lastIndex(): number {
    return this.#base.index + this.#terms.length
  }

  get term(): number {
    return Math.max(this.hardState.term, this.#terms.at(-1) ?? this.#base.term)
  }

  holds(index: number, term: number | undefined): boolean {
    return index <= this.#base.index || (term !== undefined && this.#terms[index - this.#base.index - 1] === term)
  }

  /** A membership change was applied while the log ended at `after`. The next start must know it. */
  expectCommit(commit: number, after: Position): void {
    this.#dueCommit ??= { commit, after }
  }

  #flush(): void {
    for (const { entries, hardState } of this.#unflushed) {
      const [first] = entries
      if (first !== undefined) this.#terms.length = first.index - this.#base.index - 1
      for (const { term } of entries) this.#terms.push(term)
      this.hardState = hardState ?? this.hardState
    }
    this.#unflushed = []
    this.#dirtyFrom = Number.POSITIVE_INFINITY
    const due = this.#dueCommit
    // A slow disk may still be flushing a longer tail, which Raft has since replaced.
    if (due === undefined || this.lastIndex <= due.after.index || !this.holds(due.after.index, due.after.term)) return
    this.#dueCommit = undefined
    if (Math.max(this.hardState.commit, this.#base.index) < due.commit)
      violated('the commit of a membership change is stored', `${this.#id} has not stored that of entry ${due.commit}`)
  }

  /** Checks the state that the member would recover after a power cut. Returns the last position in it. */
  audit({ hardState, snapshot, entries }: RecoveredLogState, checker: RaftInvariantChecker): Position {
    const lose = (what: string): never =>
      violated('flushed state survives a power cut', `${this.#id} would lose ${what}`)
    let last = snapshot ?? { index: 0, term: 0 }
    for (const { index, term, kind, data } of entries) {
      const name = kinds.find((one) => entryKind[one] === kind)
      if (name === undefined || index !== last.index + 1)
        violated('a log recovers what was written', `${this.#id} would find entry ${index} after ${last.index}`)
      checker.checkStored(this.#id, { index, term, kind: name, data }, last.term)
      if (index <= this.lastIndex && index < this.#dirtyFrom && !this.holds(index, term)) lose(`entry ${index}`)
      last = { index, term }
    }
    const { term, votedFor, commit } = this.hardState
    if (hardState.term < term || (hardState.term === term && hardState.votedFor !== (votedFor ?? hardState.votedFor)))
      lose(`its vote in term ${term}`)
    if (hardState.commit < commit) lose(`commit index ${commit}`)
    // A leader's snapshot replaces a conflicting log, however long that is.
    const isReplaced = snapshot !== undefined && !this.holds(snapshot.index, snapshot.term)
    if (!isReplaced && last.index < Math.min(this.lastIndex, this.#dirtyFrom - 1)) lose(`entry ${last.index + 1}`)
    return last
  }
}
