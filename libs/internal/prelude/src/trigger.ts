import type { Clock } from './ports.ts'

/** Wakes a loop. Several notifications coalesce into one, and one that has no waiter is kept for the next `wait`. */
export type Trigger = {
  /** Ends the current `wait`, or the next one if none is pending. */
  readonly notify: () => void
  /** Resolves at the next notification, after `ms`, or when the signal aborts. Supports one waiter at a time. */
  readonly wait: (ms: number, signal: AbortSignal) => Promise<void>
}

/** Creates a trigger whose timeouts use the given clock. */
export function createTrigger(clock: Pick<Clock, 'sleep'>): Trigger {
  let isNotified = false
  let isSleeping = false
  // An AbortController is costly to create, so it is kept until it has been used.
  let stopSleeping = new AbortController()
  const wake = (): void => {
    // Passing a reason avoids creating a DOMException.
    if (isSleeping) stopSleeping.abort('woken')
  }
  return {
    notify() {
      isNotified = true
      wake()
    },
    async wait(ms, signal) {
      if (!isNotified && !signal.aborted && ms > 0) {
        if (stopSleeping.signal.aborted) stopSleeping = new AbortController()
        isSleeping = true
        // `AbortSignal.any` is not used because it leaks memory on Node 20.
        signal.addEventListener('abort', wake)
        await clock.sleep(ms, stopSleeping.signal)
        signal.removeEventListener('abort', wake)
        isSleeping = false
      }
      isNotified = false
    },
  }
}
