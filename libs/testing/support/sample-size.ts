/** Randomized and exhaustive tests check a quarter of their cases in `npm test`, and all in `npm test -- all`. */

const divisor = process.env['CLUSTER_TEST_SAMPLE'] === 'full' ? 1 : 4

/** The number of runs, seeds or kills to do now, given the number for a full run. */
export const sampleSize = (full: number): number => Math.ceil(full / divisor)

/** The cases to check now. Every fifth is taken, because a stride of four would always hit the same bits of a byte. */
export const sampleOf = <Case>(cases: readonly Case[]): readonly Case[] =>
  divisor === 1 ? cases : cases.filter((_, index) => index % (divisor + 1) === 0)
