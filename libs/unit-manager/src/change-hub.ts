/** Broadcasts the names of changed units, coalesced per listener: a slow listener gets one set, not a backlog. */

export type UnitChangeEmitter = {
  /** Notifies every listener that these units have changed. */
  readonly announce: (names: Iterable<string>) => void
  /** Yields batches of the unit names announced after this call. Ends when a signal aborts or on `close`. */
  readonly listen: (...signals: readonly (AbortSignal | undefined)[]) => AsyncIterable<ReadonlySet<string>>
  /** Ends all listeners. */
  readonly close: () => void
}

type Listener = { pending: Set<string>; wake: () => void }

export function createUnitChangeEmitter(): UnitChangeEmitter {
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
    announce: (names) => {
      for (const listener of listeners) {
        for (const name of names) listener.pending.add(name)
        if (listener.pending.size > 0) listener.wake()
      }
    },
    listen: (...signals) => {
      const signal = AbortSignal.any(signals.filter((each) => each !== undefined))
      // Register now, not at the first `next()`, so that no announcement in between is lost.
      const listener: Listener = { pending: new Set(), wake: () => undefined }
      listeners.add(listener)
      signal.addEventListener('abort', () => listeners.delete(listener), { once: true })
      return drain(listener, signal)
    },
    close: () => {
      closed = true
      for (const listener of listeners) listener.wake()
      listeners.clear()
    },
  }
}
