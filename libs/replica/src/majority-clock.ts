/** Combines the wall clocks of the voters, so that a minority of wrong clocks cannot move the cluster time. */

export type MajorityClockReading = {
  /** The latest reading that a majority of the clocks has reached. With all readings of an odd number, the median. */
  readonly readingMs: number
  /** False if a missing reading could still change the result by more than a second. */
  readonly isConclusive: boolean
}

const toleranceMs = 1000

/**
 * The time that a majority of the voters' clocks has reached. With missing readings it errs towards the past, because
 * an early time only delays TTL expiry, while a late one deletes data.
 *
 * @param readingsMs at most one per voter, all relative to the same point in time
 * @returns undefined without the readings of a majority
 */
export function findMajorityTime(readingsMs: readonly number[], voterCount: number): MajorityClockReading | undefined {
  const quorum = Math.floor(voterCount / 2) + 1
  const ascending = readingsMs.toSorted((left, right) => left - right)
  const [readingMs, highestMs] = [ascending.at(-quorum), ascending[quorum - 1]]
  if (readingMs === undefined || highestMs === undefined) return undefined
  return { readingMs, isConclusive: readingsMs.length === voterCount || highestMs - readingMs <= toleranceMs }
}
