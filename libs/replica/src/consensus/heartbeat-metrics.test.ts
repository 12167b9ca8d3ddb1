import { expect, it } from 'vitest'
import { HeartbeatMetrics } from './heartbeat-metrics.ts'

it('measures the time from each heartbeat to its answer', () => {
  const metrics = new HeartbeatMetrics(1000)
  for (const [round, tookMs] of [2, 4, 4, 4, 5, 5, 9, 7].entries()) {
    metrics.noteSent('b2', round, round * 100)
    metrics.noteAnswer('b2', round, round * 100 + tookMs)
  }
  const times = { latestMs: 7, averageMs: expect.closeTo(5), deviationMs: expect.closeTo(2) }
  expect(metrics.all).toEqual({ b2: { answered: 8, missed: 0, ...times, minimumMs: 2, maximumMs: 9 } })
})

it('counts each heartbeat once: skipped, too late, or answered twice', () => {
  const metrics = new HeartbeatMetrics(1000)
  for (const round of [1, 2, 3]) metrics.noteSent('b2', round, round * 100)
  for (const round of [2, 2, 1]) metrics.noteAnswer('b2', round, 350)
  metrics.noteSent('b2', 4, 1300)
  metrics.noteAnswer('b2', 3, 1301)
  expect(metrics.all).toMatchObject({ b2: { answered: 1, missed: 2, latestMs: 150 } })
})
