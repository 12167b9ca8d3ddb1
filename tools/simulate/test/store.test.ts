import { expect, it } from 'vitest'
import { simulateStore } from '../src/store/simulate-store.ts'

it.each([1, 2, 3, 4, 5, 6, 7, 8])('seed %i violates no invariant', async (seed) => {
  expect((await simulateStore(seed)).violation).toBeUndefined()
})

it('the same seed gives the same run, message by message', async () => {
  const options = { isDetailed: true, scenario: 'stalled-stream' } as const
  const run = await simulateStore(2, options)
  expect(run.transcript.length).toBeGreaterThan(1_000)
  expect(await simulateStore(2, options)).toEqual(run)
})
