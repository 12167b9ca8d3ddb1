/** Messages between a producer that pushes and a loop that reads. The producer is told when the reader has caught up. */

export class MessageQueue implements AsyncIterable<Buffer> {
  #messages: Buffer[] = []
  #sizeBytes = 0
  #ended: { readonly error: Error | undefined } | undefined
  #wake: (() => void) | undefined
  readonly #onEmpty: () => void

  /** @param onEmpty called whenever the reader starts to wait */
  constructor(onEmpty: () => void = () => undefined) {
    this.#onEmpty = onEmpty
  }

  /** The size of the unread messages. Each counts 64 bytes more, so that empty ones are bounded too. */
  get sizeBytes(): number {
    return this.#sizeBytes
  }

  push(message: Buffer): void {
    if (this.#ended !== undefined) return
    this.#messages.push(message)
    this.#sizeBytes += message.length + 64
    this.#wake?.()
  }

  /** Ends the reader's loop after the unread messages, by throwing `error` if there is one. */
  end(error?: Error): void {
    this.#ended ??= { error }
    this.#wake?.()
  }

  /** Drops the unread messages, and makes the reader's loop throw. */
  abort(error: Error): void {
    this.#messages.length = 0
    this.#sizeBytes = 0
    this.#ended = { error }
    this.#wake?.()
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Buffer> {
    for (;;) {
      const message = this.#messages.shift()
      if (message !== undefined) {
        this.#sizeBytes -= message.length + 64
        yield message
      } else if (this.#ended?.error !== undefined) throw this.#ended.error
      else if (this.#ended !== undefined) return
      else {
        await new Promise<void>((resolve) => {
          this.#wake = resolve
          this.#onEmpty()
        })
      }
    }
  }
}
