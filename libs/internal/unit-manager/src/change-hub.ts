/** Broadcasts the names of changed units, coalesced per listener: a slow listener gets one set, not a backlog. */

export type UnitChangeEmitter = ReturnType<typeof createUnitChangeEmitter>

type Listener = { pending: Set<string>; wake: () => void }

export function createUnitChangeEmitter() {
  const listeners = new Set<Listener>()
  let closed = false

  async function* drain(listener: Listener, signal: AbortSignal): AsyncGenerator<ReadonlySet<string>> {
    const wake = (): void => listener.wake()
    signal.addEventListener('abort', wake, { once: true })
    try {
      while (!signal.aborted && !closed) {
        if (listener.pending.size === 0) {
          await new Promise<void>((resolve) => {
            listener.wake = resolve
          })
          continue
        }
        const names = listener.pending
        listener.pending = new Set()
        yield names
      }
    } finally {
      signal.removeEventListener('abort', wake)
      listeners.delete(listener)
    }
  }

  return {
    /** Notifies every listener that these units have changed. */
    announce: (names: Iterable<string>): void => {
      for (const listener of listeners) {
        for (const name of names) listener.pending.add(name)
        if (listener.pending.size > 0) listener.wake()
      }
    },
    /** Yields batches of the unit names announced after this call. Ends when a signal aborts or on `close`. */
    listen: (...signals: readonly (AbortSignal | undefined)[]): AsyncIterable<ReadonlySet<string>> => {
      const signal = AbortSignal.any(signals.filter((each) => each !== undefined))
      // Register now, not at the first `next()`, so that no announcement in between is lost.
      const listener: Listener = { pending: new Set(), wake: () => undefined }
      listeners.add(listener)
      signal.addEventListener('abort', () => listeners.delete(listener), { once: true })
      return drain(listener, signal)
    },
    /** Ends all listeners. */
    close: (): void => {
      closed = true
      for (const listener of listeners) listener.wake()
      listeners.clear()
    },
  }
}
