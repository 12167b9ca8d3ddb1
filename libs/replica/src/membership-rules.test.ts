import { expect, it } from 'vitest'
import { checkRemoval } from './membership-rules.ts'

it.each([
  ['a', 'abc', '', false],
  ['a', 'abc', 'c', true],
  ['c', 'abc', 'c', false],
  ['a', 'abcd', 'd', false],
  ['a', 'abcde', 'de', true],
  ['x', 'abc', 'c', false],
])('removing %s from the voters %s while "%s" are silent is refused: %s', (id, voters, silent, isRefused) => {
  expect(checkRemoval(id, { voters: [...voters], silent: [...silent] }) !== undefined).toBe(isRefused)
})
