/** The store's time: the wall clock is read once at the start, then a clock that never jumps counts on. */
import type { Clock } from '@cluster/prelude'

export interface StoreTime {
  nowMs(): number
  /** A time found in the log or a snapshot: from now on time is not before it. */
  notBefore(timeMs: number): void
  /** The leader's time, as it has just arrived: the cluster has one clock. */
  follow(timeMs: number): void
}

/** Less is what a message takes. */
const toleranceMs = 250
/** One of so many messages was not late, as all are that wait while a process stands still. */
const messagesHeeded = 3

/**
 * Time that no setting of the wall clock moves. Across a restart it goes on by the wall clock, unless that stands before
 * the last time in the log: then time goes on from there.
 */
export function createStoreTime(clock: Pick<Clock, 'nowMs' | 'monotonicMs'>): StoreTime {
  let offsetMs = clock.nowMs() - clock.monotonicMs()
  /** The offsets that the latest messages of leaders stand for. A late one gives too little. */
  let heardOffsets: readonly number[] = []
  let latestMs = Number.NEGATIVE_INFINITY
  const nowMs = (): number => offsetMs + clock.monotonicMs()
  const notBefore = (timeMs: number): void => {
    latestMs = Math.max(latestMs, timeMs)
    const behindMs = latestMs - nowMs()
    if (behindMs > 0) offsetMs += behindMs
  }
  return {
    nowMs,
    notBefore,
    follow: (timeMs) => {
      heardOffsets = [...heardOffsets.slice(1 - messagesHeeded), timeMs - clock.monotonicMs()]
      const behindMs = Math.max(...heardOffsets) - offsetMs
      if (Math.abs(behindMs) <= toleranceMs) return
      offsetMs += behindMs
      notBefore(latestMs)
    },
  }
}
