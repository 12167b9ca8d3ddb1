/**
 * Per-unit back-off: after a failed task only that unit waits for the retry (docs/rules/fleet.md trap 11). A new unit
 * file or target state is tried at once. Pure.
 */
import { jitteredBackoffMs } from '@cluster/prelude'
import { type AgentStep, needsCurrentText } from './round-plan.ts'

/** Consecutive failures and the time of the next try. `key` identifies what failed; a new key resets the count. */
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
export const backOffRemainingMs = (backOff: BackOff | undefined, key: string, nowMs: number): number =>
  backOff?.key === key ? Math.max(0, backOff.untilMs - nowMs) : 0

export type RetryDelaysInput = {
  /** The remaining back-off of the step's unit; 0 if there is none. */
  readonly remainingMs: (step: AgentStep) => number
  /** The remaining back-off of a failed daemon-reload, which delays all starts. */
  readonly reloadRemainingMs: number
}

/**
 * The retry delay of each unit in back-off. An operator's command waits only for a load or daemon-reload that it needs:
 * it stays due until that succeeds, and would repeat it without a pause. A failed start is retried at once when other
 * units are loaded, because its missing dependency may be among them.
 */
export function retryDelaysByUnit(
  steps: readonly AgentStep[],
  { remainingMs, reloadRemainingMs }: RetryDelaysInput,
): ReadonlyMap<string, number> {
  const waits = new Map<string, number>()
  for (const step of steps) {
    const ms = remainingMs(step)
    if (ms > 0) waits.set(step.unit, ms)
  }
  const loads = new Set(steps.flatMap(({ kind, unit }) => (kind === 'load' ? [unit] : [])))
  const delayedLoads = new Set([...loads].filter((unit) => waits.has(unit)))
  for (const step of steps) {
    if (step.order !== undefined && !(needsCurrentText(step) && delayedLoads.has(step.unit))) waits.delete(step.unit)
  }
  if (delayedLoads.size < loads.size) {
    for (const { kind, unit } of steps) if (kind === 'start' && !loads.has(unit)) waits.delete(unit)
  } else if (reloadRemainingMs > 0) {
    for (const { unit } of steps.filter(needsCurrentText)) waits.set(unit, reloadRemainingMs)
  }
  return waits
}
