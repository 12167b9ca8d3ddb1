/** Sends control messages from the apply thread to the consensus thread, through a ring that may be full. */
import type { ApplyToConsensusMessage } from '../threads/messages.ts'
import type { MessageSender } from '../threads/records.ts'
import type { Timers } from '../timers.ts'

const retryMs = 10

export class ConsensusThreadSender {
  readonly #sender: Pick<MessageSender<ApplyToConsensusMessage>, 'post'>
  readonly #timers: Pick<Timers, 'after'>
  #isClosed = false

  constructor(sender: Pick<MessageSender<ApplyToConsensusMessage>, 'post'>, timers: Pick<Timers, 'after'>) {
    this.#sender = sender
    this.#timers = timers
  }

  /** Sends a message to the consensus thread, retrying while the ring buffer is full. Later ones may overtake it. */
  send(message: ApplyToConsensusMessage): void {
    if (!this.#isClosed && !this.trySend(message)) this.#timers.after(retryMs, () => this.send(message))
  }

  /** For periodic messages, which the next one replaces. Returns false if the message was dropped. */
  trySend(message: ApplyToConsensusMessage): boolean {
    return !this.#isClosed && this.#sender.post(message)
  }

  /** Stops sending to the consensus thread; later messages are dropped. */
  close(): void {
    this.#isClosed = true
  }
}
