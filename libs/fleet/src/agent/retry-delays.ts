/** Decides which steps of a round must wait for their back-off. Pure. */
import type { Step } from './round-plan.ts'

export type RetryDelaysInput = {
  /** The remaining back-off of the step's unit; 0 if there is none. */
  readonly remainingMs: (step: Step) => number
  /** The remaining back-off of a failed daemon-reload, which delays all starts. */
  readonly reloadRemainingMs: number
}

/**
 * The delay for each unit that must wait. An order is never delayed. A failed start is also retried at once when other
 * units are loaded, because its missing dependency may be among them.
 */
export function retryDelaysOf(
  steps: readonly Step[],
  { remainingMs, reloadRemainingMs }: RetryDelaysInput,
): ReadonlyMap<string, number> {
  const waits = new Map<string, number>()
  for (const step of steps) {
    const ms = remainingMs(step)
    if (ms > 0) waits.set(step.unit, ms)
  }
  const loads = new Set(steps.flatMap(({ kind, unit }) => (kind === 'load' ? [unit] : [])))
  if ([...loads].some((unit) => !waits.has(unit))) {
    for (const { kind, unit } of steps) if (kind === 'start' && !loads.has(unit)) waits.delete(unit)
  } else if (reloadRemainingMs > 0) {
    for (const { kind, unit } of steps) if (kind === 'start' || kind === 'restart') waits.set(unit, reloadRemainingMs)
  }
  for (const { unit, order } of steps) if (order !== undefined) waits.delete(unit)
  return waits
}
