/** Replays the log at start: relays its committed entries to the apply thread, and collects Raft's initial state. */
import { assert } from '@cluster/prelude'
import type { Entry } from '@cluster/raft'
import { encodeChange } from '@cluster/raft/internal'
import { ByteArena } from '../byte-arena.ts'
import { decodeEntryKind } from '../entry.ts'
import { initialConfiguration } from '../founding.ts'
import { decodeMembershipChange } from '../member-changes.ts'
import type { ConsensusToApplyMessage, ForceNewClusterRequest, LogToConsensusMessage } from '../threads/messages.ts'
import type { RingOutbox } from '../threads/outbox.ts'
import { entryRecordHeaderBytes, type MessageReceiver, ringRecordKind } from '../threads/records.ts'
import type { LogWriter } from './log-writer.ts'
import { RecoveredLog } from './recovered-log.ts'

export type LogRecoveryOptions = {
  readonly fromLog: MessageReceiver<LogToConsensusMessage>
  readonly toApply: RingOutbox<ConsensusToApplyMessage>
  readonly log: Pick<LogWriter, 'append'>
  /** The bootstrap entry (the initial members), written if the log is empty. Null when joining an existing cluster. */
  readonly founding: Uint8Array | null
  readonly recentMax: number
}

export class LogRecovery {
  readonly #options: LogRecoveryOptions
  readonly #blocks = new ByteArena()
  #recovered: RecoveredLog | undefined
  #isLogClosed = false

  constructor(options: LogRecoveryOptions) {
    this.#options = options
  }

  /** Whether the log thread has confirmed that the write-ahead log is closed. */
  get isLogClosed(): boolean {
    return this.#isLogClosed
  }

  get hasWork(): boolean {
    return this.#options.toApply.isEmpty && this.#options.fromLog.reader.hasNext()
  }

  /** Relays records while the apply thread keeps up, so the log is never read faster than it is applied. */
  step(): boolean {
    const { fromLog, toApply } = this.#options
    let worked = false
    while (toApply.isEmpty && fromLog.next()) {
      worked = true
      if (fromLog.kind === ringRecordKind.entry) this.#onEntry()
      else this.#onMessage(fromLog.message())
      toApply.flush()
    }
    // Free the ring buffer's space only when all records are relayed, because queued ones still point into it.
    if (toApply.isEmpty) fromLog.reader.release(fromLog.reader.position)
    return worked
  }

  /** Runs a step of `--force-new-cluster`: commits the log's tail, after appending the new membership if requested. */
  onRequest(request: ForceNewClusterRequest): void {
    const recovered = this.#log
    if (request.type === 'append-forced') {
      const entry: Entry = { ...recovered.nextInNewTerm, kind: 'configuration', data: encodeChange(request.change) }
      recovered.add(entry)
      this.#options.log.append(entry)
    }
    this.#commitTail()
    this.#reportRecovered()
  }

  /** Ends recovery and returns the log from which Raft starts. Call it once, after the member list has arrived. */
  finish(): RecoveredLog {
    const recovered = this.#log
    this.#recovered = undefined
    return recovered
  }

  get #log(): RecoveredLog {
    assert(this.#recovered !== undefined, 'the log is opened, and Raft has not started')
    return this.#recovered
  }

  #commitTail(): void {
    for (const entry of this.#log.commitTail()) this.#options.toApply.sendEntry(entry)
  }

  #reportRecovered(): void {
    this.#options.toApply.send({ type: 'recovered', lastIndex: this.#log.last.index })
  }

  #onEntry(): void {
    const { fromLog, toApply } = this.#options
    const { view, offset } = fromLog
    const kind = decodeEntryKind(view.getFloat64(offset + 16, true))
    const index = view.getFloat64(offset, true)
    const term = view.getFloat64(offset + 8, true)
    const data = this.#blocks.copy(fromLog.content(entryRecordHeaderBytes))
    // An entry of an unknown kind goes to the apply thread too, which fails the start: this member must not vote on it.
    if (kind === undefined || this.#log.add({ index, term, kind, data })) toApply.relayEntry(fromLog.content())
    // A `--force-new-cluster` entry counts as committed whatever the stored commit index, so a crash cannot leave it
    // half done.
    else if (kind === 'configuration' && decodeMembershipChange(data)?.kind === 'force') this.#commitTail()
  }

  #onMessage(message: LogToConsensusMessage): void {
    const { toApply, founding, recentMax } = this.#options
    switch (message.type) {
      case 'opened':
        this.#recovered = new RecoveredLog(message.opened, recentMax)
        break
      case 'recovered':
        if (this.#log.isEmpty && founding !== null) this.#bootstrap(this.#log, founding)
        this.#reportRecovered()
        return
      case 'close':
        this.#isLogClosed = true
        break
      default:
        message satisfies never
    }
    toApply.send(message)
  }

  #bootstrap(empty: RecoveredLog, data: Uint8Array): void {
    // Do not bootstrap if the log's member ID is not an initial member: the log was created to join a cluster.
    if (!initialConfiguration(data, empty.self).voters.includes(empty.self)) return
    const entry: Entry = { index: 1, term: 1, kind: 'empty', data }
    empty.add(entry)
    this.#options.log.append(entry)
    this.#options.toApply.sendEntry(entry)
  }
}
