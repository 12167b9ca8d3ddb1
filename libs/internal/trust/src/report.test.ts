import { expect, it } from 'vitest'
import { parseReport } from './report.ts'

it('a report of more than 8 KiB is not read', () => {
  expect(parseReport('x'.repeat(8192))).toBeDefined()
  expect(parseReport('x'.repeat(8193))).toBeUndefined()
})
