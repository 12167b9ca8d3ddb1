import { expect, it } from 'vitest'
import { formatAge } from './format-age.ts'

it.each([
  [-5000, '0 s'],
  [59_999, '59 s'],
  [720_000, '12 min'],
  [3_600_000, '1 h'],
  [6.5 * 86_400_000, '6 d'],
])('shows an age of %i ms as %s', (ms, text) => expect(formatAge(ms)).toBe(text))
