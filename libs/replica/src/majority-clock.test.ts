import { expect, it } from 'vitest'
import { findMajorityTime } from './majority-clock.ts'

const year = 31_536_000_000

it.each([
  ['one member', [year], 1, year, true],
  ['one of three ahead', [year, 0, 5], 3, 5, true],
  ['one of three behind', [0, -year, 5], 3, 0, true],
  ['two of three that agree', [5, 0], 3, 0, true],
  ['two of three, one ahead', [year, 0], 3, 0, false],
  ['two of three, one behind', [0, -year], 3, -year, false],
  ['two of five ahead', [year, year, 0, 1, 2], 5, 2, true],
  ['four of five, one ahead', [year, 0, 1, 2], 5, 1, true],
  ['four of five, one behind', [-year, 0, 1, 2], 5, 0, true],
  ['three of five, two ahead', [year, year, 0], 5, 0, false],
  ['two of four ahead', [year, year, 0, 1], 4, 1, true],
])('the majority clock of %s', (_, readingsMs, voterCount, readingMs, isConclusive) =>
  expect(findMajorityTime(readingsMs, voterCount)).toEqual({ readingMs, isConclusive }),
)

it('a minority of the clocks gives no time', () => expect(findMajorityTime([0, 0], 5)).toBeUndefined())
