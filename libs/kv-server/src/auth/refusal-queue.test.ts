import { expect, it } from 'vitest'
import { createStandingClock } from '../../test/test-clocks.ts'
import { createAuthFailureThrottle } from './refusal-queue.ts'

it('refusals leave when they are due, in their order, and a thousand a second at most', () => {
  const clock = createStandingClock()
  const answerLater = createAuthFailureThrottle(clock)
  const left: number[] = []
  for (let count = 0; count < 5000; count += 1) answerLater(300, () => left.push(count))
  clock.pass(299)
  expect(left).toEqual([])
  clock.pass(1)
  for (let turns = 1; turns < 1000 / 16; turns += 1) clock.pass(16)
  expect(left.length).toBeLessThanOrEqual(1016)
  while (left.length < 5000) clock.pass(16)
  expect(left).toEqual(left.toSorted((one, other) => one - other))
})

it('a single refusal is sent as soon as it is due', () => {
  const clock = createStandingClock()
  const answerLater = createAuthFailureThrottle(clock)
  const leftAt: number[] = []
  for (const dueMs of [300, 350]) answerLater(dueMs, () => leftAt.push(clock.monotonicMs()))
  for (let ms = 0; ms < 400; ms += 1) clock.pass(1)
  expect(leftAt).toEqual([300, 350])
})
