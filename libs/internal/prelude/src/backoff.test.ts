import { expect, it } from 'vitest'
import { backoffMs, jitteredBackoffMs } from './backoff.ts'

const backoff = { initialMs: 100, maxMs: 500 }

it('doubles the delay up to the maximum', () => {
  expect([0, 1, 2, 3, 5000].map((retry) => backoffMs(backoff, retry))).toEqual([100, 200, 400, 500, 500])
})

it('keeps a delay of zero at zero', () => {
  expect(backoffMs({ initialMs: 0, maxMs: 500 }, 5000)).toBe(0)
})

it('jitters between half of the delay and all of it', () => {
  expect([0, 0.5, 1].map((value) => jitteredBackoffMs(backoff, 1, { next: () => value }))).toEqual([100, 150, 200])
})
