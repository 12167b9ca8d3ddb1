/** Fixes the seed of property tests, so that a commit always has the same result. The soak sets new seeds. */
import { readFileSync } from 'node:fs'
import { expect } from 'vitest'
import { firstSeed } from './sample-size.ts'

const { testPath } = expect.getState()
const usesFastCheck = (path: string): boolean =>
  path.includes('.property.') || readFileSync(path, 'utf8').includes("from 'fast-check'")

// Set the seed only for test files that use fast-check; loading it for all would add half a minute to a run.
if (testPath !== undefined && usesFastCheck(testPath)) {
  const { configureGlobal } = await import('fast-check')
  configureGlobal({ seed: firstSeed })
}
