/** Coalesces change notifications for one consumer. */
import type { KernelChange } from './kernel.ts'

/** Holds at most one undelivered kernel change notification. Two of different kinds merge into `unknown`. */
export class KernelChangeCoalescer {
  #waiting: KernelChange | undefined
  #wake: () => void = () => undefined

  add(change: KernelChange): void {
    const before = this.#waiting
    this.#waiting =
      before === undefined || before.kind === change.kind ? change : { kind: 'unknown', text: change.text }
    this.#wake()
  }

  /** Yields each pending change notification, until the signal aborts. */
  async *until(signal: AbortSignal): AsyncGenerator<KernelChange, void, undefined> {
    const stop = (): void => this.#wake()
    signal.addEventListener('abort', stop)
    try {
      while (!signal.aborted) {
        const change = this.#waiting
        this.#waiting = undefined
        if (change !== undefined) yield change
        else {
          await new Promise<void>((resolve) => {
            this.#wake = resolve
          })
        }
      }
    } finally {
      signal.removeEventListener('abort', stop)
    }
  }
}
