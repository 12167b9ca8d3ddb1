/** A list of listeners. One that is added during `emit` is first called by the next `emit`. */
export function createListeners<Args extends readonly unknown[]>() {
  const listeners = new Set<(...args: Args) => void>()
  return {
    /** Adds a listener until the signal fires. */
    add(listener: (...args: Args) => void, signal?: AbortSignal): void {
      if (signal?.aborted) return
      listeners.add(listener)
      signal?.addEventListener('abort', () => listeners.delete(listener))
    },
    emit(...args: Args): void {
      for (const listener of [...listeners]) if (listeners.has(listener)) listener(...args)
    },
  }
}
