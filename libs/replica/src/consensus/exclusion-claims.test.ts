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
