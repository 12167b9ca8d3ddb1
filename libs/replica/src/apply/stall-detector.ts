/** Notices that the process was paused, or its event loop blocked, from a timer that fires late. */

/** A longer gap between two ticks of the one-second timer means that the event loop was blocked. */
const tickGapMsMax = 2000
/** The requests that arrived during a stall are read within this time. */
const backlogMs = 1000

export class EventLoopStallDetector {
  #tickDueMs = Number.POSITIVE_INFINITY
  #backlogEndMs = Number.NEGATIVE_INFINITY

  /** Records that the timer has fired; a long gap since the last call counts as a stall. Call it once a second. */
  tick(nowMs: number): void {
    if (nowMs > this.#tickDueMs) this.#backlogEndMs = nowMs + backlogMs
    this.#tickDueMs = nowMs + tickGapMsMax
  }

  /** Whether a request that is read now may have waited through a stall. Sockets may be read before the late timer fires. */
  hasJustStalled(nowMs: number): boolean {
    return nowMs > this.#tickDueMs || nowMs < this.#backlogEndMs
  }
}
