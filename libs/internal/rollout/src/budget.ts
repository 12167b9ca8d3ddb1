/** The budget of a group: how many of its instances a step may leave unavailable. */
import type { MaxUnavailable } from '@cluster/unit-file/internal'

/**
 * How many instances may be unavailable during a step, the step's own included; `Infinity` without `MaxUnavailable=`.
 * A percentage is rounded down, but not to 0.
 *
 * @param instances the size of the group, without spares and stopped instances
 * @param passedSpares spares that have passed: each stands in for one instance
 */
export function unavailableLimit(
  maxUnavailable: MaxUnavailable | undefined,
  instances: number,
  passedSpares = 0,
): number {
  if (maxUnavailable === undefined) return Number.POSITIVE_INFINITY
  if ('count' in maxUnavailable) return Math.max(maxUnavailable.count, passedSpares)
  const { percent } = maxUnavailable
  return Math.max(Math.floor((instances * percent) / 100), Math.sign(percent), passedSpares)
}

/** A group's instances, counted for {@link fitsBudget}. `size` and `passedSpares`: see {@link unavailableLimit}. */
type GroupCounts = { readonly size: number; readonly away: number; readonly passedSpares?: number | undefined }

/** Whether the budget allows a step that makes `added` more instances unavailable, beside those that are `away`. */
export const fitsBudget = (
  maxUnavailable: MaxUnavailable | undefined,
  { size, away, passedSpares }: GroupCounts,
  added: number,
): boolean => away + added <= unavailableLimit(maxUnavailable, size, passedSpares)
