/** Keeps outgoing records in order until the ring has space for them. */
import type { Entry } from '@cluster/raft'
import { entryKind } from '../entry.ts'
import { encodeControlMessage, type InterThreadMessage, MessageSender, ringRecordKind } from './records.ts'
import type { RingWriter } from './ring.ts'

/** A queued record. Its data is held by reference until it is written to the ring. */
type Outgoing =
  | { readonly what: 'entry'; readonly entry: Entry }
  | { readonly what: 'run'; readonly run: CommittedProposalRange }
  | { readonly what: 'message'; readonly kind: number; readonly message: Uint8Array }

/** Local proposals with consecutive numbers that were committed at consecutive indexes. */
export type CommittedProposalRange = {
  readonly firstIndex: number
  readonly term: number
  readonly firstNumber: number
  count: number
}

/** The estimated memory overhead of a queued record. */
const outgoingBytes = 200
/** Sent records are removed from the front of the queue's array once there are this many. */
const goneMax = 4096

export class RingOutbox<Message extends InterThreadMessage = never> {
  readonly #writer: RingWriter
  readonly #sender: MessageSender
  #waiting: (Outgoing | undefined)[] = []
  #at = 0
  #bytes = 0
  /** Whether a record has been queued, since the queue was last empty, for which the consumer must be woken. */
  #isUrgent = false

  constructor(writer: RingWriter) {
    this.#writer = writer
    this.#sender = new MessageSender(writer)
  }

  /** Whether all records have been written to the ring. */
  get isEmpty(): boolean {
    return this.#at === this.#waiting.length && !this.#sender.isBusy
  }

  /** The estimated memory of the queued records. */
  get waitingBytes(): number {
    return this.#bytes
  }

  send(message: Message): void {
    this.#push({ what: 'message', kind: ringRecordKind.control, message: encodeControlMessage(message) })
  }

  /** Like `send`, but the consumer is not woken for this message. It must read the ring periodically. */
  sendQuietly(message: Message): void {
    const wasUrgent = this.#isUrgent
    this.send(message)
    this.#isUrgent = wasUrgent
  }

  sendEntry(entry: Entry): void {
    this.#push({ what: 'entry', entry })
  }

  /** Queues the content of an `entry` record from another ring, without a copy. */
  relayEntry(record: Uint8Array): void {
    this.#push({ what: 'message', kind: ringRecordKind.entry, message: record })
  }

  /** Queues a range of committed local proposals. The caller may extend the range until the next `flush`. */
  sendRun(run: CommittedProposalRange): void {
    this.#push({ what: 'run', run })
  }

  #push(outgoing: Outgoing): void {
    this.#isUrgent = true
    this.#waiting.push(outgoing)
    this.#bytes += sizeOf(outgoing)
  }

  /** Writes and publishes as many records as fit. Returns true if it made progress. */
  flush(): boolean {
    if (this.isEmpty) return false
    // Finishing a partly sent record counts as progress, because the caller may be waiting for `isEmpty`.
    let sent = this.#sender.isBusy ? 1 : 0
    if (!this.#sender.resume()) return false
    while (!this.#sender.isBusy) {
      const next = this.#waiting[this.#at]
      if (next === undefined || !this.#write(next)) break
      this.#waiting[this.#at] = undefined
      this.#at += 1
      this.#bytes -= sizeOf(next)
      sent += 1
    }
    if (this.#at === this.#waiting.length || this.#at >= goneMax) {
      this.#waiting = this.#waiting.slice(this.#at)
      this.#at = 0
    }
    if (this.#isUrgent) this.#writer.publish()
    else this.#writer.publishQuietly()
    if (this.isEmpty) this.#isUrgent = false
    return sent > 0
  }

  #write(next: Outgoing): boolean {
    switch (next.what) {
      case 'entry':
        return this.#sender.sendEntry(next.entry.index, next.entry.term, entryKind[next.entry.kind], next.entry.data)
      case 'run':
        return this.#sender.sendOwnRun(next.run.firstIndex, next.run.term, next.run.firstNumber, next.run.count)
      case 'message':
        return this.#sender.send(next.kind, next.message)
      default:
        return next satisfies never
    }
  }
}

function sizeOf(outgoing: Outgoing): number {
  if (outgoing.what === 'run') return outgoingBytes
  return outgoingBytes + (outgoing.what === 'entry' ? outgoing.entry.data : outgoing.message).length
}
