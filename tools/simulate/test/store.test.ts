import { expect, it } from 'vitest'
import { simulateStore } from '../src/store/simulate-store.ts'

it('eight lives of the store keep every promise', async () => {
  for (let seed = 1; seed <= 8; seed += 1) expect([seed, (await simulateStore(seed)).broken]).toEqual([seed, undefined])
}, 300_000)

it.each([
  [2164, 'a key expires while all watchers are at removed members'],
  [3684, 'the same, in a store that is often idle'],
  [7384, 'the same, and the key is written again after the storm'],
  [9124, 'the same, and the key is written again in the storm'],
  [8044, 'a disk refuses a part of the snapshot that its member needs'],
  [8092, 'a member writes the same snapshot that it is being sent'],
  [13976, 'a flush fails at the end of a used segment, and the member starts again'],
  [7672, 'a leader is told to stop while it sends a snapshot'],
  [9984, 'a member stands still while it starts, and reads its first time late'],
])('seed %i keeps every promise: %s', { timeout: 300_000 }, async (seed) => {
  expect((await simulateStore(seed)).broken).toBeUndefined()
})

it('the same seed lives the same life, message by message', async () => {
  const life = await simulateStore(1, { isDetailed: true })
  expect(life.transcript.length).toBeGreaterThan(1_000)
  expect(await simulateStore(1, { isDetailed: true })).toEqual(life)
}, 300_000)
