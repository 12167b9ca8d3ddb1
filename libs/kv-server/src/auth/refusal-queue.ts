/**
 * Delays the responses to failed logins, and sends at most a thousand per second. A client that guesses passwords
 * retries after each response. The limit keeps its share of the event loop small, however many connections it has: Node
 * accepts one new connection per event loop turn, so too many guesses would delay other clients for seconds.
 */
import type { Timers } from '@cluster/replica/internal'

const perTurn = 16
const pauseMs = 16

/** Delayed responses to failed logins are removed from the queue's array once this many have been sent. */
const forgottenFrom = 1024

export type AuthFailureThrottleOptions = { readonly timers: Pick<Timers, 'after'>; readonly monotonicMs: () => number }

/** Returns the function that queues the response to a failed login. Responses are sent in the order of queueing. */
export function createAuthFailureThrottle({ timers, monotonicMs }: AuthFailureThrottleOptions) {
  let line: { readonly dueMs: number; readonly answer: () => void }[] = []
  let next = 0
  let isScheduled = false

  const run = (): void => {
    const nowMs = monotonicMs()
    const end = Math.min(line.length, next + perTurn)
    for (; next < end && (line[next]?.dueMs ?? 0) <= nowMs; next += 1) line[next]?.answer()
    if (next >= forgottenFrom) {
      line = line.slice(next)
      next = 0
    }
    const first = line[next]
    if (first === undefined) {
      line = []
      next = 0
      isScheduled = false
    } else timers.after(Math.max(pauseMs, first.dueMs - nowMs), run)
  }

  return (dueMs: number, answer: () => void): void => {
    line.push({ dueMs, answer })
    if (isScheduled) return
    isScheduled = true
    timers.after(Math.max(0, dueMs - monotonicMs()), run)
  }
}
