/** Collects the records from the consensus thread that the log can store with one write and one flush. */
import type { HardState, LogEntry } from '@cluster/wal'
import type { ConsensusToLogMessage } from './messages.ts'
import { entryRecordHeaderBytes, type MessageReceiver, ringRecordKind } from './records.ts'

const entriesMax = 8192
const bytesMax = 4 * 1024 * 1024

export class LogBatch {
  /** Consecutive entries. Their data is not copied: it points into the ring buffer from the consensus thread. */
  entries: LogEntry[] = []
  hardState: HardState | undefined
  /** The number of ring records in the batch. */
  recordCount = 0
  /** A control message (such as close or compact) that the log thread must handle once this batch is on disk. */
  after: Exclude<ConsensusToLogMessage, { type: 'hard-state' }> | undefined
  readonly #source: MessageReceiver<ConsensusToLogMessage>
  /** An entry that does not follow the batch's last one, as when a new leader overwrites. It begins the next batch. */
  #conflicting: LogEntry | undefined
  #sizeBytes = 0

  constructor(source: MessageReceiver<ConsensusToLogMessage>) {
    this.#source = source
  }

  get hasMore(): boolean {
    return this.#conflicting !== undefined || this.#source.reader.hasNext()
  }

  /** Adds the waiting records, up to the size limit or to a record that must not be in the same batch. */
  gather(): void {
    if (this.#conflicting !== undefined && this.entries.length === 0) {
      this.entries.push(this.#conflicting)
      this.#conflicting = undefined
      this.recordCount += 1
    }
    while (this.#isOpen && this.#source.next()) {
      if (this.#source.kind === ringRecordKind.entry) this.#addEntry()
      else this.#addMessage(this.#source.message())
    }
  }

  /** Empties the batch. Call it once the batch is durable. */
  clear(): void {
    this.entries = []
    this.hardState = undefined
    this.recordCount = 0
    this.#sizeBytes = 0
  }

  get #isOpen(): boolean {
    const hasSpace = this.entries.length < entriesMax && this.#sizeBytes < bytesMax
    return hasSpace && this.after === undefined && this.#conflicting === undefined
  }

  #addEntry(): void {
    const { view, offset, sizeBytes } = this.#source
    const entry = {
      index: view.getFloat64(offset, true),
      term: view.getFloat64(offset + 8, true),
      kind: view.getFloat64(offset + 16, true),
      data: this.#source.content(entryRecordHeaderBytes),
    }
    const last = this.entries[this.entries.length - 1]
    if (last !== undefined && entry.index !== last.index + 1) {
      // The entry is copied, because its space in the ring buffer is freed with the current batch.
      this.#conflicting = { ...entry, data: entry.data.slice() }
      return
    }
    this.entries.push(entry)
    this.recordCount += 1
    this.#sizeBytes += sizeBytes
  }

  #addMessage(message: ConsensusToLogMessage): void {
    if (message.type === 'hard-state') {
      this.hardState = message.hardState
      this.recordCount += 1
    } else this.after = message
  }
}
