/** A timer may fire this much before its time. */
const earlyMsMax = 5

/**
 * The time until the next whole second of a monotonic clock. Loops that run once a second sleep this long, so that they
 * share one wake-up of their thread.
 */
export const msUntilWholeSecond = (monotonicMs: number): number =>
  1000 + earlyMsMax - ((monotonicMs + earlyMsMax) % 1000)
