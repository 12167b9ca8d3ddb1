/** Timeouts for many connections on one coarse timer. They fire slightly late, but need no timer per connection. */

export type DeadlineHandler = { onDeadline(): void }

/**
 * Holds at most one deadline per waiter. The timer runs only while there is a deadline, and does not keep the process
 * alive.
 */
export class DeadlineTracker<Waiter extends DeadlineHandler> {
  readonly #tickMs: number
  readonly #dueTicks = new Map<Waiter, number>()
  #tick = 0
  #timer: NodeJS.Timeout | undefined

  /** @param tickMs the resolution of the timer */
  constructor(tickMs: number) {
    this.#tickMs = tickMs
  }

  /** Calls `waiter.onDeadline` once after at least `delayMs`, unless the deadline is stopped or replaced first. */
  start(waiter: Waiter, delayMs: number): void {
    // Add one tick, because the current one has partly elapsed.
    this.#dueTicks.set(waiter, this.#tick + Math.ceil(delayMs / this.#tickMs) + 1)
    this.#timer ??= setInterval(() => this.#onTick(), this.#tickMs).unref()
  }

  stop(waiter: Waiter): void {
    this.#dueTicks.delete(waiter)
  }

  #onTick(): void {
    this.#tick++
    for (const [waiter, due] of this.#dueTicks) {
      if (due > this.#tick) continue
      this.#dueTicks.delete(waiter)
      waiter.onDeadline()
    }
    if (this.#dueTicks.size > 0) return
    clearInterval(this.#timer)
    this.#timer = undefined
  }
}
