/** Sends the contents of a log that was just opened to the consensus thread: `opened`, each entry, then `recovered`. */
import type { LogEntry, RecoveredLogState } from '@cluster/wal'
import type { LogToConsensusMessage, OpenedLogState } from './messages.ts'
import type { MessageSender } from './records.ts'

const entriesPerStep = 512

export class LogReplay {
  readonly #sender: MessageSender<LogToConsensusMessage>
  readonly #opened: OpenedLogState
  readonly #entries: Iterator<LogEntry, undefined>
  /** An entry that was read and did not fit into the ring. */
  #unsent: LogEntry | undefined
  #stage: 'opened' | 'entries' | 'recovered' | 'done' = 'opened'

  constructor(recovered: RecoveredLogState, sender: MessageSender<LogToConsensusMessage>) {
    const { identity, isFresh, snapshot, warnings, hardState } = recovered
    this.#opened = { identity, isFresh, snapshot, warnings, hardState }
    this.#entries = recovered.entries[Symbol.iterator]()
    this.#sender = sender
  }

  get isDone(): boolean {
    return this.#stage === 'done'
  }

  /** Sends the next records. Returns false if the ring is full. */
  step(): boolean {
    const sent = this.#sender.resume() && this.#sendNext()
    this.#sender.publish()
    return sent
  }

  #sendNext(): boolean {
    const sender = this.#sender
    if (this.#stage === 'opened') {
      if (!sender.post({ type: 'opened', opened: this.#opened })) return false
      this.#stage = 'entries'
    }
    for (let sent = 0; this.#stage === 'entries' && sent < entriesPerStep && !sender.isBusy; sent++) {
      const entry = this.#unsent ?? this.#entries.next().value
      this.#unsent = entry
      if (entry === undefined) this.#stage = 'recovered'
      else if (!sender.sendEntry(entry.index, entry.term, entry.kind, entry.data)) return sent > 0
      else this.#unsent = undefined
    }
    if (this.#stage !== 'recovered') return true
    if (!sender.post({ type: 'recovered' })) return false
    this.#stage = 'done'
    return true
  }
}
