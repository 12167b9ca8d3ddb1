/**
 * The timers that the replica needs. Tests pass their own, and decide when they fire.
 *
 * `Clock.sleep` cannot replace them. Cancelling it takes an `AbortController` and a promise, about 25 times the cost of a
 * plain timer, and the expiry timer is re-armed by TTL writes. It also keeps the process alive, and has no `nextTurn`,
 * which every batch of proposals uses.
 */
export type Timers = {
  /** Calls back once after `ms`, and returns a function that cancels the call. Does not keep the process alive. */
  readonly after: (ms: number, callback: () => void) => () => void
  /** Calls back after pending I/O has been handled, like `setImmediate`. */
  readonly nextTurn: (callback: () => void) => void
}

/** The timers of this process. */
export const systemTimers: Timers = {
  after: (ms, callback) => {
    const timer = setTimeout(callback, ms)
    timer.unref()
    return () => clearTimeout(timer)
  },
  nextTurn: (callback) => {
    setImmediate(callback)
  },
}
