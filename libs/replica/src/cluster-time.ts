/** The store's time: the wall clock is read once at the start, then a clock that never jumps counts on. */
import type { Clock } from '@cluster/prelude'

export interface ClusterTime {
  nowMs(): number
  /** The latest time found in the log or a snapshot; 0: none. */
  readonly loggedMs: number
  /** A time found in the log or a snapshot: from now on time is not before it. */
  notBefore(timeMs: number): void
  /** Another member has read `timeMs` from the cluster's clock, at some moment in the last `withinMs`. */
  follow(timeMs: number, withinMs: number): void
}

/** For less, the time does not jump. */
const toleranceMs = 250

/**
 * Time that no setting of the wall clock moves. Across a restart it goes on by the wall clock, unless that stands before
 * the last time in the log: then time goes on from there.
 */
export function createClusterTime(clock: Pick<Clock, 'nowMs' | 'monotonicMs'>): ClusterTime {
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
    get loggedMs() {
      return loggedMs
    },
    notBefore,
    follow: (timeMs, withinMs) => {
      // Only as far as it is proved wrong: so a late answer never makes it worse.
      const ownMs = nowMs()
      const behindMs = Math.min(Math.max(ownMs, timeMs), timeMs + withinMs) - ownMs
      if (Math.abs(behindMs) <= toleranceMs) return
      offsetMs += behindMs
      notBefore(loggedMs)
    },
  }
}
