import { expect, it } from 'vitest'
import { PeerRejectionTracker } from './exclusion-claims.ts'

const voters = ['a', 'b', 'c']

it.each([
  ['one voter, however often it asks', ['b', 'b'], false],
  ['learners', ['x', 'y'], false],
  ['so many voters that the rest are no majority', ['b', 'c'], true],
])('a member is refused as removed by %s (%j) and shuts down: %s', (_, from, ends) => {
  const claims = new PeerRejectionTracker()
  expect(from.some((member) => claims.add(member, voters))).toBe(ends)
})

it.each([
  ['ab', 1],
  ['abcd', 2],
  ['abcde', 3],
])('one of the voters %s shuts down when %i others refuse it', (all, count) => {
  const claims = new PeerRejectionTracker()
  expect([...all.slice(1)].findIndex((member) => claims.add(member, [...all])) + 1).toBe(count)
})
