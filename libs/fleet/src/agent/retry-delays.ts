/** Which steps of a round have to wait because their last try failed? Pure. */
import type { Step } from './round-plan.ts'

export type RetryDelaysInput = {
  /** How long the unit of a step has to wait after its own last failure; 0: not at all. */
  readonly remainingMs: (step: Step) => number
  /** The same of a reload that failed, and without which nothing starts. */
  readonly reloadRemainingMs: number
}

/**
 * By unit, for how long. Nobody who gave an order waits, nor does a start that failed when there are new files: what it
 * missed may be among them.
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
