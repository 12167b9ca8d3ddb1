import { expect, it } from 'vitest'
import { mismatchesIn } from './v3-values.ts'

it.each([
  { elapsedMs: 0, ttl: 600, fits: true },
  { elapsedMs: 0, ttl: 596, fits: true },
  { elapsedMs: 4000, ttl: 595, fits: false },
  { elapsedMs: 4001, ttl: 595, fits: true },
  { elapsedMs: 4001, ttl: 594, fits: false },
  { elapsedMs: 60_000, ttl: 601, fits: false },
  { elapsedMs: 60_000, ttl: -1, fits: false },
])('a lease of 600 s may have $ttl s left after $elapsedMs ms: $fits', ({ elapsedMs, ttl, fits }) => {
  const scope = { base: 0, variables: new Map(), elapsedMs: () => elapsedMs }
  expect(mismatchesIn(scope, { $between: [596, 600] }, ttl, 'TTL').length === 0).toBe(fits)
})
