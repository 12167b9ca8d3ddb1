/** The budget of a group: how many of its members a step may leave unavailable. */
import type { MaxUnavailable } from '@cluster/unit-file'

/**
 * How many members may be unavailable during a step, the step's own included; `Infinity` without `MaxUnavailable=`.
 * A percentage is rounded down, but not to 0.
 *
 * @param members the size of the group, without spares and stopped members
 * @param passedSpares spares that have passed: each stands in for one member
 */
export function unavailableLimit(
  maxUnavailable: MaxUnavailable | undefined,
  members: number,
  passedSpares = 0,
): number {
  if (maxUnavailable === undefined) return Number.POSITIVE_INFINITY
  if ('count' in maxUnavailable) return Math.max(maxUnavailable.count, passedSpares)
  const { percent } = maxUnavailable
  return Math.max(Math.floor((members * percent) / 100), Math.sign(percent), passedSpares)
}
