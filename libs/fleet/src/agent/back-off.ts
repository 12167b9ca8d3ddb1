/**
 * Per-unit back-off: after a failed task only that unit waits for the retry (docs/rules/fleet.md trap 11). A new text or
 * target state is tried at once. Pure.
 */
import { jitteredBackoffMs } from '@cluster/prelude'

/** Consecutive failures for one `key`, and the time of the next try. */
export type BackOff = { readonly key: string; readonly failures: number; readonly untilMs: number }

const backoff = { initialMs: 500, maxMs: 30_000 }

/**
 * The back-off after one more failure. The count starts again if the key has changed.
 *
 * @param jitter a random number in [0, 1)
 */
export function backOffAfterFailure(before: BackOff | undefined, key: string, nowMs: number, jitter: number): BackOff {
  const failures = (before?.key === key ? before.failures : 0) + 1
  return { key, failures, untilMs: nowMs + jitteredBackoffMs(backoff, failures - 1, { next: () => jitter }) }
}

/** Time until the next try for this key; 0 means now. */
export const remainingMs = (backOff: BackOff | undefined, key: string, nowMs: number): number =>
  backOff?.key === key ? Math.max(0, backOff.untilMs - nowMs) : 0
