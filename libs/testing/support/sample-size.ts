/** Randomized and exhaustive tests check a tenth of their cases in `npm test`, and all in `npm test -- all`. */

const divisor = process.env['CLUSTER_TEST_SAMPLE'] === 'full' ? 1 : 10

/** The number of runs, seeds or kills to do now, given the number for a full run. */
export const sampleSize = (full: number): number => Math.ceil(full / divisor)

/** The cases to check now. Every eleventh is taken, because an even stride would hit only some bits of a byte. */
export const sampleOf = <Case>(cases: readonly Case[]): readonly Case[] =>
  divisor === 1 ? cases : cases.filter((_, index) => index % (divisor + 1) === 0)
