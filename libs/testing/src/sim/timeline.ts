/** A discrete-event scheduler: the earliest scheduled event runs next, and time jumps between events. */

type Plan = { readonly atMs: number; readonly number: number; readonly run: () => void }

/** Events at the same time run in the order in which they were scheduled, which keeps runs deterministic. */
const isBefore = (one: Plan, other: Plan): boolean =>
  one.atMs < other.atMs || (one.atMs === other.atMs && one.number < other.number)

export class DiscreteEventScheduler {
  #nowMs = 0
  #planned = 0
  /** A binary heap. */
  readonly #plans: Plan[] = []

  get nowMs(): number {
    return this.#nowMs
  }

  after(delayMs: number, run: () => void): void {
    const plan = { atMs: this.#nowMs + delayMs, number: this.#planned++, run }
    let at = this.#plans.length
    while (at > 0) {
      const parent = (at - 1) >> 1
      const above = this.#plans[parent]
      if (above === undefined || isBefore(above, plan)) break
      this.#plans[at] = above
      at = parent
    }
    this.#plans[at] = plan
  }

  /** Runs all events up to this time. */
  runUntil(endMs: number): void {
    for (let run = this.next(endMs); run !== undefined; run = this.next(endMs)) run()
  }

  /** Advances to the next event and returns it; undefined if there is none up to `endMs`. */
  next(endMs: number): (() => void) | undefined {
    const [next] = this.#plans
    if (next === undefined || next.atMs > endMs) {
      this.#nowMs = endMs
      return undefined
    }
    this.#removeFirst()
    this.#nowMs = next.atMs
    return next.run
  }

  #removeFirst(): void {
    const last = this.#plans.pop()
    if (last === undefined || this.#plans.length === 0) return
    let at = 0
    for (;;) {
      let child = 2 * at + 1
      const [left, right] = [this.#plans[child], this.#plans[child + 1]]
      if (left === undefined) break
      if (right !== undefined && isBefore(right, left)) child += 1
      const least = this.#plans[child]
      if (least === undefined || isBefore(last, least)) break
      this.#plans[at] = least
      at = child
    }
    this.#plans[at] = last
  }
}
