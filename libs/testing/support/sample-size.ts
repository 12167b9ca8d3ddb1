/** Randomized and exhaustive tests check a tenth of their cases in `npm test`, and all when the soak draws them. */

/** The seed from which randomized tests count. Only the soak changes it. */
export const firstSeed = Number(process.env['CLUSTER_TEST_SEED'] ?? 1)

const divisor = process.env['CLUSTER_TEST_SAMPLE'] === 'full' ? 1 : 10

/** The number of runs, seeds or kills to do now, given the number for a full run. */
export const sampleSize = (full: number): number => Math.ceil(full / divisor)

/** The seeds to run now, given their number for a full run. */
export const sampleSeeds = (full: number): readonly number[] =>
  Array.from({ length: sampleSize(full) }, (_, index) => firstSeed + index)

/** The distance between two cases of a sample. It is odd, because an even stride would hit only some bits of a byte. */
export const sampleStride = divisor === 1 ? 1 : divisor + 1

/** The cases to check now. A small sample of costly cases is `thinning` times smaller still. */
export const sampleOf = <Case>(cases: readonly Case[], thinning = 1): readonly Case[] =>
  divisor === 1 ? cases : cases.filter((_, index) => index % (sampleStride * thinning) === 0)
