/** A short run of `npm run conformance -- kill`. */
import { sampleSize } from '@cluster/testing/support/sample-size'
import { expect, it } from 'vitest'
import { killUnderLoad } from '../src/kill/kill.ts'
import { soloTimeoutFlags } from '../src/server-process.ts'
import { kvd } from './v3-store.ts'

const options = { command: [...kvd, ...soloTimeoutFlags], say: (): void => undefined }

it('kvd loses no acknowledged write when it is killed under load', { timeout: 900_000 }, async () => {
  const { acknowledgements, wrong } = await killUnderLoad({ ...options, seed: 5, kills: sampleSize(8) })
  expect(wrong).toEqual([])
  expect(acknowledgements).toBeGreaterThan(sampleSize(100))
})
