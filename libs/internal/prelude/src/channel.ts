/** A queue without a buffer between any number of senders and one receiver, as Go's unbuffered channel. */
export type Channel<Value> = AsyncIterable<Value> & {
  /** Resolves when the receiver has taken the value, or the channel is closed. Values keep their order. */
  readonly send: (value: Value) => Promise<void>
  /** Releases the senders, and ends the iteration after the values that they have sent already. */
  readonly close: () => void
}

/** Creates a channel. Senders that await `send` are slowed down to the receiver's pace. */
export function createChannel<Value>(): Channel<Value> {
  const waiting: { readonly value: Value; readonly release: () => void }[] = []
  let isClosed = false
  let wake = (): void => undefined
  return {
    send: (value) =>
      new Promise((release) => {
        if (isClosed) return release()
        waiting.push({ value, release })
        wake()
      }),
    close() {
      isClosed = true
      for (const { release } of waiting) release()
      wake()
    },
    async *[Symbol.asyncIterator]() {
      for (let next = waiting.shift(); next !== undefined || !isClosed; next = waiting.shift()) {
        next?.release()
        if (next !== undefined) yield next.value
        else
          await new Promise<void>((resolve) => {
            wake = resolve
          })
      }
    },
  }
}
