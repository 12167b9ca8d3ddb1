/** A set of synchronous listeners, whose next event can also be awaited. */
export class Listeners<Event = void> {
  readonly #listeners = new Set<(event: Event) => void>()

  /** Adds a listener, and returns a function that removes it. */
  add(listener: (event: Event) => void): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  emit(event: Event): void {
    for (const listener of [...this.#listeners]) listener(event)
  }

  /** Resolves at the next event, or when the signal aborts. */
  next(signal: AbortSignal): Promise<void> {
    return new Promise((resolve) => {
      if (signal.aborted) return resolve()
      const done = (): void => {
        remove()
        signal.removeEventListener('abort', done)
        resolve()
      }
      const remove = this.add(done)
      signal.addEventListener('abort', done)
    })
  }
}
