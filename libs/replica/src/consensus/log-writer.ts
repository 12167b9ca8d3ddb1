/** Queues entries and hard state for the log thread, and tracks which `Ready` batches have become durable. */
import type { Entry, HardState, Message, Ready } from '@cluster/raft'
import type { ConsensusToLogMessage } from '../threads/messages.ts'
import type { RingOutbox } from '../threads/outbox.ts'

/** A `Ready` whose writes are not durable yet. */
export type PendingWrite = {
  /** The sequence number of Raft's `Ready` batch. */
  readonly number: number
  /** The tick at which the write was queued. */
  readonly tick: number
  /** The bytes of this member's own proposals appended up to this write, to limit how many are not yet on disk. */
  readonly appendedBytes: number
  readonly sendAfterSync: readonly Message[]
}

type LogOutbox = Pick<RingOutbox<ConsensusToLogMessage>, 'send' | 'sendEntry' | 'isEmpty'>

/** The stored commit index is only a hint for the next start, so it is written once per this many entries. */
const entriesPerCommitHint = 1000

export class LogWriter {
  readonly #outbox: LogOutbox
  readonly #durableCount: () => number
  /** Writes that await fsync, oldest first. Each is durable once the log thread has flushed `recordCount` records. */
  readonly #pending: { readonly write: PendingWrite; readonly recordCount: number }[] = []
  /** Records queued since the start, modulo 2^32. */
  #recordCount = 0
  #latest: HardState = { term: 0, votedFor: undefined, commit: 0 }
  #written = this.#latest

  /** @param durableCount the number of records that the log thread has flushed since the start, modulo 2^32 */
  constructor(outbox: LogOutbox, durableCount: () => number) {
    this.#outbox = outbox
    this.#durableCount = durableCount
  }

  /** Whether records are waiting for space in the ring to the log thread. */
  get isBackedUp(): boolean {
    return !this.#outbox.isEmpty
  }

  get oldestPending(): PendingWrite | undefined {
    return this.#pending[0]?.write
  }

  get hasDurable(): boolean {
    const [oldest] = this.#pending
    return oldest !== undefined && ((this.#durableCount() - oldest.recordCount) | 0) >= 0
  }

  append(entry: Entry): void {
    this.#recordCount = (this.#recordCount + 1) | 0
    this.#outbox.sendEntry(entry)
  }

  send(message: ConsensusToLogMessage): void {
    this.#recordCount = (this.#recordCount + 1) | 0
    this.#outbox.send(message)
  }

  /** Queues the writes of a `Ready`. Returns false if it has nothing to write and no earlier write is pending. */
  persist({ snapshot, entries, hardState }: Ready['persist'], write: PendingWrite): boolean {
    const countBefore = this.#recordCount
    // The apply thread has already stored the snapshot file; the log continues after it.
    if (snapshot !== undefined) {
      const { index, term } = snapshot
      this.send({ type: 'release', snapshot: { index, term }, keepAfterIndex: index })
    }
    for (const entry of entries) this.append(entry)
    if (hardState !== undefined) {
      this.#latest = hardState
      const isPromise = hardState.term !== this.#written.term || hardState.votedFor !== this.#written.votedFor
      if (isPromise || hardState.commit - this.#written.commit >= entriesPerCommitHint) this.writeHardState()
    }
    if (this.#pending.length === 0 && this.#recordCount === countBefore) return false
    this.#pending.push({ write, recordCount: this.#recordCount })
    return true
  }

  /** Queues the latest hard state, even if only its commit index has changed. */
  writeHardState(): void {
    if (this.#written === this.#latest) return
    this.#written = this.#latest
    this.send({ type: 'hard-state', hardState: this.#latest })
  }

  /** Removes and returns the oldest pending write, if it has become durable. */
  takeDurable(): PendingWrite | undefined {
    return this.hasDurable ? this.#pending.shift()?.write : undefined
  }
}
