import { expect, it } from 'vitest'
import { createTestCluster } from '../../test/test-context.ts'
import { toConfigurationChange } from '../member-changes.ts'
import { ConsensusMembership } from './membership.ts'

it.each([
  ['was checked after the last change', 20, 1000, true],
  ['was checked before the last change', 19, 1000, false],
  ['has timed out', 20, 999, false],
])('a request that %s is admitted or not', (_, checkedIndex, timeMs, isAdmitted) => {
  const membership = new ConsensusMembership(createTestCluster().leader.raft, 10, (madeMs) => madeMs < 1000)
  membership.noteChange(20)
  const change = toConfigurationChange({
    ticket: '1',
    change: { kind: 'add', id: 'd', peerUrls: [] },
    checkedIndex,
    timeMs,
  })
  expect(membership.admits(change)).toBe(isAdmitted)
})

it('the leader admits the removal of a voter once a majority of the others has answered since the request', () => {
  const membership = new ConsensusMembership(createTestCluster().leader.raft, 0, () => false)
  const request = { ticket: '1', change: { kind: 'remove', id: 'b' } } as const
  const removal = toConfigurationChange(request)
  membership.noteHeartbeatReply('c')
  expect(membership.admits(removal)).toBe(false)
  membership.noteHeartbeatReply('b')
  expect(membership.admits(removal)).toBe(false)
  expect(membership.admits(toConfigurationChange({ ...request, ticket: '2', isForced: true }))).toBe(true)
  membership.noteHeartbeatReply('c')
  expect(membership.admits(removal)).toBe(true)
})

it('the leader admits a fourth voter only when all three have answered since the request', () => {
  const membership = new ConsensusMembership(createTestCluster().leader.raft, 0, () => false)
  const addition = toConfigurationChange({
    ticket: '1',
    change: { kind: 'add', id: 'd', peerUrls: [], votesAtOnce: true },
  })
  expect(membership.admits(addition)).toBe(false)
  membership.noteHeartbeatReply('b')
  expect(membership.admits(addition)).toBe(false)
  membership.noteHeartbeatReply('c')
  expect(membership.admits(addition)).toBe(true)
})
