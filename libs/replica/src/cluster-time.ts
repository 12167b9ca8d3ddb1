/**
 * A member's estimate of the cluster time, the clock that all members share for TTLs. It advances with the monotonic
 * clock, and time-exchange.ts adjusts it.
 */
import type { Clock } from '@cluster/prelude'

export type ClusterTime = ReturnType<typeof createClusterTime>

/** A clock difference from the other members below this is not corrected. */
const toleranceMs = 250

/**
 * Creates a clock that ignores changes of the wall clock. Until the first `follow`, it starts from the wall clock, or
 * from the last time in the log if that is later.
 */
export function createClusterTime(clock: Pick<Clock, 'nowMs' | 'monotonicMs'>) {
  let offsetMs = clock.nowMs() - clock.monotonicMs()
  let loggedMs = 0
  const nowMs = (): number => offsetMs + clock.monotonicMs()
  const notBefore = (timeMs: number): void => {
    loggedMs = Math.max(loggedMs, timeMs)
    const behindMs = loggedMs - nowMs()
    if (behindMs > 0) offsetMs += behindMs
  }
  return {
    nowMs,
    /** The latest timestamp seen in a log entry or a snapshot; 0 if there was none. */
    get loggedMs() {
      return loggedMs
    },
    /** Records a time from the log or a snapshot. `nowMs` is never earlier from then on. */
    notBefore,
    /** Adjusts to `timeMs`, which another member read from the cluster's clock within the last `withinMs`. */
    follow: (timeMs: number, withinMs: number): void => {
      // Corrects only the difference that network delay cannot explain, so that a late answer never makes the clock
      // worse.
      const ownMs = nowMs()
      const behindMs = Math.min(Math.max(ownMs, timeMs), timeMs + withinMs) - ownMs
      if (Math.abs(behindMs) <= toleranceMs) return
      offsetMs += behindMs
      notBefore(loggedMs)
    },
  }
}
