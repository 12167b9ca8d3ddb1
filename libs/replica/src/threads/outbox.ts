/** Keeps outgoing records in order until the ring has space for them. */
import type { Entry } from '@cluster/raft'
import { entryKind } from '../entry.ts'
import { type ControlMessage, encodeControl, MessageSender, recordKind } from './records.ts'
import type { RingWriter } from './ring.ts'

/** An entry, a run of own proposals, or a message as it is. Kept by reference until it is out. */
type Outgoing =
  | { readonly what: 'entry'; readonly entry: Entry }
  | { readonly what: 'run'; readonly run: OwnRun }
  | { readonly what: 'message'; readonly kind: number; readonly message: Uint8Array }

/** Own proposals that were committed one after the other. */
export type OwnRun = {
  readonly firstIndex: number
  readonly term: number
  readonly firstNumber: number
  count: number
}

/** Beside its data, what one that waits takes at most. */
const outgoingBytes = 200
/** The places of what has gone out are given up at the latest when they are so many. */
const goneMax = 4096

export class Outbox<Message extends ControlMessage = never> {
  readonly #sender: MessageSender
  #waiting: (Outgoing | undefined)[] = []
  #at = 0
  #bytes = 0

  constructor(writer: RingWriter) {
    this.#sender = new MessageSender(writer)
  }

  /** Whether everything has gone out. */
  get isEmpty(): boolean {
    return this.#at === this.#waiting.length && !this.#sender.isBusy
  }

  /** Memory of what waits. */
  get waitingBytes(): number {
    return this.#bytes
  }

  send(message: Message): void {
    this.#push({ what: 'message', kind: recordKind.control, message: encodeControl(message) })
  }

  sendEntry(entry: Entry): void {
    this.#push({ what: 'entry', entry })
  }

  /** Queues the content of an `entry` record from another ring, without a copy. */
  relayEntry(record: Uint8Array): void {
    this.#push({ what: 'message', kind: recordKind.entry, message: record })
  }

  /** The caller may extend the run until the next `flush`. */
  sendRun(run: OwnRun): void {
    this.#push({ what: 'run', run })
  }

  #push(outgoing: Outgoing): void {
    this.#waiting.push(outgoing)
    this.#bytes += sizeOf(outgoing)
  }

  /** Sends what there is room for and shows it to the other end. True: something went. */
  flush(): boolean {
    // The end of a large one counts: whoever waited for it may go on.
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
    this.#sender.publish()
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
  switch (outgoing.what) {
    case 'entry':
      return outgoingBytes + outgoing.entry.data.length
    case 'message':
      return outgoingBytes + outgoing.message.length
    case 'run':
      return outgoingBytes
    default:
      return outgoing satisfies never
  }
}
