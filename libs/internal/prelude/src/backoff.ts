/** Exponential backoff. Callers do the waiting themselves, with their own clock and abort signal. */
import type { Random } from './ports.ts'

/** The delay starts at `initialMs` and doubles with each retry, up to `maxMs`. */
export type Backoff = { readonly initialMs: number; readonly maxMs: number }

/** The delay before a retry, without jitter. `retry` counts from 0. */
export const backoffMs = ({ initialMs, maxMs }: Backoff, retry: number): number =>
  // The exponent is capped because 0 * Infinity is NaN.
  Math.min(maxMs, initialMs * 2 ** Math.min(retry, 30))

/** Between half of `backoffMs` and all of it ("equal jitter"), so that clients that failed together retry apart. */
export const jitteredBackoffMs = (backoff: Backoff, retry: number, random: Random): number =>
  backoffMs(backoff, retry) * (0.5 + random.next() / 2)
