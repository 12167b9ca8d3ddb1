import type { Clock } from './ports.ts'

/** "Look again", said any number of times, heard once. A ring while nobody waits is kept for the next to wait. */
export type Trigger = {
  readonly notify: () => void
  /** Resolves at the next ring, after `ms`, or when the signal fires. One waiter at a time. */
  readonly wait: (ms: number, signal: AbortSignal) => Promise<void>
}

/** A doorbell on the given clock. */
export function createTrigger(clock: Clock): Trigger {
  let isRung = false
  let wake: (() => void) | undefined
  return {
    notify() {
      isRung = true
      wake?.()
    },
    async wait(ms, signal) {
      if (!isRung && !signal.aborted && ms > 0) {
        const stopSleeping = new AbortController()
        // With a reason, no exception is made. Not `AbortSignal.any`: on Node 20, `signal` keeps a little of each one for ever.
        const stop = (): void => stopSleeping.abort('woken')
        wake = stop
        signal.addEventListener('abort', stop)
        await clock.sleep(ms, stopSleeping.signal)
        signal.removeEventListener('abort', stop)
        wake = undefined
      }
      isRung = false
    },
  }
}
