import { seededRandom } from '@cluster/prelude'
import { expect, it } from 'vitest'
import { DiscreteEventScheduler } from './timeline.ts'

it('plans happen in the order of their moments, and those of one moment in the order they were made', () => {
  const timeline = new DiscreteEventScheduler()
  const random = seededRandom(1)
  const happened: string[] = []
  const planned = Array.from({ length: 500 }, (_, number) => {
    const atMs = Math.floor(random.next() * 50)
    timeline.after(atMs, () => happened.push(`${timeline.nowMs} ${number}`))
    return { atMs, number }
  })
  timeline.runUntil(100)
  const expected = planned.sort((one, other) => one.atMs - other.atMs || one.number - other.number)
  expect(happened).toEqual(expected.map(({ atMs, number }) => `${atMs} ${number}`))
})

it('what is planned behind the end waits', () => {
  const timeline = new DiscreteEventScheduler()
  const happened: number[] = []
  const goOn = (): void => {
    happened.push(timeline.nowMs)
    timeline.after(10, goOn)
  }
  timeline.after(10, goOn)
  timeline.runUntil(35)
  expect([happened, timeline.nowMs]).toEqual([[10, 20, 30], 35])
  timeline.runUntil(40)
  expect(happened).toHaveLength(4)
})
