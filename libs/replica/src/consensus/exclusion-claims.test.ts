import { expect, it } from 'vitest'
import { PeerRejectionTracker } from './exclusion-claims.ts'

const voters = ['a', 'b', 'c']

it.each([
  ['one voter, however often it asks, while the others have a leader', ['b', 'b'], true, false],
  ['learners, even without a leader', ['x', 'y'], false, false],
  ['so many voters that the rest are no majority', ['b', 'c'], true, true],
  ['one voter, when there is no leader', ['b'], false, true],
])('a member is refused as removed by %s (%j, working: %s) and shuts down: %s', (_, from, isInWorkingCluster, ends) => {
  const claims = new PeerRejectionTracker()
  expect(from.some((member) => claims.add(member, { voters, isInWorkingCluster }))).toBe(ends)
})
