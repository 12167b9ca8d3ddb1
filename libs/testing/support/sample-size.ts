/** Randomized and exhaustive tests check a tenth of their cases in `npm test`, and all in `npm test -- all`. */

const divisor = process.env['CLUSTER_TEST_SAMPLE'] === 'full' ? 1 : 10

/** The number of runs, seeds or kills to do now, given the number for a full run. */
export const sampleSize = (full: number): number => Math.ceil(full / divisor)

/** The distance between two cases of a sample. It is odd, because an even stride would hit only some bits of a byte. */
export const sampleStride = divisor === 1 ? 1 : divisor + 1

/** The cases to check now. */
export const sampleOf = <Case>(cases: readonly Case[]): readonly Case[] =>
  cases.filter((_, index) => index % sampleStride === 0)
