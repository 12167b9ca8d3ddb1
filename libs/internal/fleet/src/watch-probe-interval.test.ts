import { expect, it } from 'vitest'
import { watchProbeIntervalMs } from './watch-probe-interval.ts'

it('notices a lost member of the store as quickly with the long TTL of fleet 1.0', () => {
  expect([3000, 5000, 30_000].map(watchProbeIntervalMs)).toEqual([1500, 2167, 2167])
})
