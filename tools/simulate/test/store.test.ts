import { expect, it } from 'vitest'
import { simulateStore } from '../src/store/simulate-store.ts'

it('the same seed gives the same run, message by message', async () => {
  const options = { isDetailed: true, scenario: 'stalled-stream' } as const
  const run = await simulateStore(2, options)
  expect(run.transcript.length).toBeGreaterThan(500)
  expect(await simulateStore(2, options)).toEqual(run)
})
