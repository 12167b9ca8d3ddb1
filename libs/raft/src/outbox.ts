import type { Message } from './message.ts'
import type { ReadState } from './ready.ts'

const noMessages: Message[] = []
const noReads: ReadState[] = []

/** Collects the messages and read results for the next `Ready`, which documents the fields. */
export class Outbox {
  sendNow: Message[] = []
  sendAfterSync: Message[] = []
  reads: ReadState[] = []

  get isEmpty(): boolean {
    return this.sendNow.length === 0 && this.sendAfterSync.length === 0 && this.reads.length === 0
  }

  /** Returns and clears the contents. Only non-empty lists are reallocated, since most `Ready`s use just one. */
  take(): { readonly [Field in 'sendNow' | 'sendAfterSync' | 'reads']: Readonly<Outbox[Field]> } {
    const { sendNow, sendAfterSync, reads } = this
    if (sendNow.length > 0) this.sendNow = []
    if (sendAfterSync.length > 0) this.sendAfterSync = []
    if (reads.length > 0) this.reads = []
    return {
      sendNow: sendNow.length > 0 ? sendNow : noMessages,
      sendAfterSync: sendAfterSync.length > 0 ? sendAfterSync : noMessages,
      reads: reads.length > 0 ? reads : noReads,
    }
  }
}
