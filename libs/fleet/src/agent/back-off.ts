/**
 * After a failed task, a unit waits before the next try; other units do not (docs/rules/fleet.md trap 11). A new text
 * or target state is tried at once. Pure.
 */
import { jitteredBackoffMs, type Random } from '@cluster/prelude'

export type BackOff = { readonly wanted: string; readonly failures: number; readonly untilMs: number }

const backoff = { initialMs: 500, maxMs: 30_000 }

/** The wait after one more failure of what is wanted. */
export function backOffAfterFailure(
  before: BackOff | undefined,
  wanted: string,
  nowMs: number,
  random: Random,
): BackOff {
  const failures = (before?.wanted === wanted ? before.failures : 0) + 1
  const waitMs = jitteredBackoffMs(backoff, failures - 1, random)
  return { wanted, failures, untilMs: nowMs + waitMs }
}

/** How long there is still to wait; 0: try. */
export const remainingMs = (wait: BackOff | undefined, wanted: string, nowMs: number): number =>
  wait === undefined || wait.wanted !== wanted ? 0 : Math.max(0, wait.untilMs - nowMs)
