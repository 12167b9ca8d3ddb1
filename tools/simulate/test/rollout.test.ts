import { sampleSize } from '@cluster/testing/support/sample-size'
import { expect, it } from 'vitest'
import { simulateRollout } from '../src/rollout/simulate-rollout.ts'

it('rollouts under random faults violate no invariant, and reach every state and kind of step', async () => {
  const reached = new Set<string>()
  for (let seed = 1; seed <= sampleSize(160); seed++) {
    const outcome = await simulateRollout(seed)
    expect(outcome.violation, `npm run simulate -- --rollouts --seed ${seed}`).toBeUndefined()
    for (const situation of outcome.reached) reached.add(situation)
  }
  const states = ['done', 'paused', 'rolled-back', 'halted', 'destroyed']
  const steps = ['update', 'move', 'restart', 'recover-restart', 'recover-move']
  expect([...reached]).toEqual(expect.arrayContaining([...states, ...steps, 'late-write']))
}, 120_000)

it.each([4105, 5106, 5497, 6492])(
  'seed %i keeps a budget while the count changes or a spare is asked to restart',
  async (seed) => {
    expect((await simulateRollout(seed)).violation).toBeUndefined()
  },
)

it.each([260_693_644, 260_695_008])('seed %i keeps a budget while an instance moves during an update', async (seed) => {
  expect((await simulateRollout(seed)).violation).toBeUndefined()
})

it('a spare stays in its application when a deposed leader deletes the previous one late', async () => {
  expect((await simulateRollout(674_285_035)).violation).toBeUndefined()
})

it('a rollback that waits for a sick machine has a reason again after each recovery', async () => {
  expect((await simulateRollout(882_592_739)).violation).toBeUndefined()
})

it('a companion is rolled back while StartAfter= holds the unit that it has moved with', async () => {
  expect((await simulateRollout(249_785_412)).violation).toBeUndefined()
})

it('a leader that takes over without a gap plans everything', async () => {
  expect((await simulateRollout(369_493_367)).violation).toBeUndefined()
})

it('a rollback waits for a spare that a broken database holds', async () => {
  const { violation, reached } = await simulateRollout(510_005_291)
  expect(violation).toBeUndefined()
  expect(reached).toContain('waiting')
})

it('the spares of an application that is being destroyed count as instances', async () => {
  expect((await simulateRollout(510_013_399)).violation).toBeUndefined()
})

it('the same seed gives the same rollout', async () => {
  expect(await simulateRollout(7)).toEqual(await simulateRollout(7))
})
