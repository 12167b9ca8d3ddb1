import { createPlayground } from '@cluster/testing/internal/playground'
import { expect, it } from 'vitest'
import { checkPrediction } from './prediction-check.ts'

it.each([
  [['fra-b1'], 'nothing'],
  [['fra-a2', 'fra-a3', 'fra-b2', 'fra-c2', 'fra-c3'], 'brake'],
  [['fra-a1', 'fra-b1'], 'store'],
])('the loss of %j goes as predicted, and %s holds units back', async (machines, obstacle) => {
  await using playground = await createPlayground({ scene: 'shop' })
  expect(await checkPrediction(playground, { kind: 'lose', machines })).toBe(obstacle)
})

it('a drain waits for a budget that lost members use up, as predicted', async () => {
  await using playground = await createPlayground({ scene: 'lost-zone' })
  expect(await checkPrediction(playground, { kind: 'drain', machines: ['fra-a1'] })).toBe('budget')
})

it('the brake does not hold the units of a lost machine that was being drained', async () => {
  await using playground = await createPlayground({ scene: 'lost-zone' })
  await checkPrediction(playground, { kind: 'drain', machines: ['fra-a3'] })
  expect(await checkPrediction(playground, { kind: 'lose', machines: ['fra-a3'] })).toBe('nothing')
})

it('a new machine takes a waiting unit that is too large for the median machine, as predicted', async () => {
  await using playground = await createPlayground({ scene: 'shop' })
  await checkPrediction(playground, { kind: 'lose', machines: ['fra-c1'] })
  await checkPrediction(playground, { kind: 'add', name: 'fra-c4', metadata: { zone: 'c', disk: 'ssd', role: 'db' } })
  expect(playground.running().get('postgres@3.service')).toEqual(['fra-c4'])
})

it('a spare that a cancelled drain has left is removed with its lost machine, as predicted', async () => {
  await using playground = await createPlayground({ scene: 'lost-zone' })
  const { fleet, control, running } = playground
  // The spare goes to this empty machine, whose loss leaves the store its quorum.
  await checkPrediction(playground, { kind: 'add', name: 'fra-a4', metadata: { zone: 'a', disk: 'hdd' } })
  await checkPrediction(playground, { kind: 'drain', machines: ['fra-a3'] })
  for (const { id, cordon } of await fleet.listMachines()) if (cordon === 'draining') await fleet.uncordon(id)
  await control({ kind: 'wait', ms: 10_000 })
  expect(running().get('api@5.service')).toEqual(['fra-a4'])
  await checkPrediction(playground, { kind: 'lose', machines: ['fra-a4'] })
  expect(await fleet.getUnit('api@5.service')).toBeUndefined()
})
