import { expect, it } from 'vitest'
import { SetMultimap } from './set-multimap.ts'

it('keeps each value of a key once, until it is deleted', () => {
  const map = new SetMultimap<string, number>()
  for (const value of [2, 1, 2]) map.add('a', value)
  expect([[...map.get('a')], [...map.get('b')]]).toEqual([[2, 1], []])
  for (const value of [2, 1, 7]) map.delete('a', value)
  expect(map.get('a').size).toBe(0)
})
