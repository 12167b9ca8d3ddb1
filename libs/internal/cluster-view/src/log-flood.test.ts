import { expect, it } from 'vitest'
import { createFloodDetector } from './log-flood.ts'

it.each([
  ['many lines', { count: 5001 }, true],
  ['long lines', { count: 50, length: 48_000 }, true],
  ['a busy log that keeps up', { count: 4000 }, false],
  ['a busy log that falls behind', { count: 1000, pace: 0.1 }, true],
  ['a quiet log that comes late', { count: 10, pace: 0.1 }, false],
])('%s, each second for ten seconds', (_title, given: { count: number; length?: number; pace?: number }, expected) => {
  const { count, length = 1, pace = 1 } = given
  const isFlood = createFloodDetector()
  const verdicts = Array.from({ length: 10 }, (_, second) => {
    // The machine's clock is an hour behind.
    const line = { machineId: 'm', unit: 'a', message: 'x'.repeat(length), timeMs: second * 1001 * pace }
    return isFlood(Array(count).fill(line), 3_600_000 + second * 1001)
  })
  expect(verdicts.includes(true)).toBe(expected)
})
