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

const removal = { kind: 'remove', id: 'b' } as const
const addition = { kind: 'add', id: 'd', peerUrls: [], votesAtOnce: true } as const

it.each([
  ['the removal of a voter', removal, 'c'],
  ['the removal of a voter', removal, 'a'],
  ['a fourth voter', addition, 'c'],
  ['a fourth voter', addition, 'b'],
])('the leader admits %s only when a majority of the new voters has stored a new entry (%#)', (_, change, hung) => {
  const { leader, settle } = createTestCluster()
  const membership = new ConsensusMembership(leader.raft, 0, () => false)
  const request = toConfigurationChange({ ticket: '1', change })
  const before = leader.raft.status.lastIndex
  expect(membership.admits(request)).toBe(false)
  settle([hung])
  expect(membership.admits(request)).toBe(false)
  settle()
  expect(membership.admits(request)).toBe(true)
  expect(leader.raft.status.lastIndex).toBe(before + 1)
})

it.each([
  ['the removal of a follower', removal, ['', 'b']],
  ['its own removal', { kind: 'remove', id: 'a' } as const, ['']],
  ['a fourth voter', addition, ['']],
])('the leader counts no learner in the majority that %s needs', (_, change, tolerated) => {
  for (const learners of ['', 'l', 'lm']) {
    const admitted = ['', 'b', 'c', 'bc'].filter((hung) => {
      const { leader, settle } = createTestCluster([...learners])
      const membership = new ConsensusMembership(leader.raft, 0, () => false)
      const request = toConfigurationChange({ ticket: '1', change })
      membership.admits(request)
      settle([...hung])
      return membership.admits(request)
    })
    expect(admitted, `learners: ${learners}`).toEqual(tolerated)
  }
})

it('the leader admits the removal of the voter whose disk hangs', () => {
  const { leader, settle } = createTestCluster()
  const membership = new ConsensusMembership(leader.raft, 0, () => false)
  const request = toConfigurationChange({ ticket: '1', change: removal })
  membership.admits(request)
  settle(['b'])
  expect(membership.admits(request)).toBe(true)
})

it('the leader admits a forced change at once', () => {
  const membership = new ConsensusMembership(createTestCluster().leader.raft, 0, () => false)
  expect(membership.admits(toConfigurationChange({ ticket: '1', change: removal, isForced: true }))).toBe(true)
})

it.each<[string, (cluster: ReturnType<typeof createTestCluster>) => void, boolean]>([
  ['has caught up', () => undefined, true],
  [
    'lags by more than 1,000 entries',
    ({ leader, settle }) => {
      for (let count = 0; count <= 1000; count += 1) leader.raft.proposeEmpty()
      settle(['l'])
    },
    false,
  ],
  [
    'has not answered for an election timeout',
    ({ leader, settle }) => {
      for (let tick = 0; tick < 11; tick += 1) {
        leader.raft.tick()
        settle(['l'])
      }
    },
    false,
  ],
  ['cannot be reached', ({ leader }) => leader.raft.unreachable('l'), false],
])('the leader promotes a learner only while it keeps up: one that %s', (_, prepare, isAdmitted) => {
  const cluster = createTestCluster(['l'])
  prepare(cluster)
  const membership = new ConsensusMembership(cluster.leader.raft, 0, () => false)
  const request = toConfigurationChange({ ticket: '1', change: { kind: 'promote', id: 'l' } })
  expect(membership.admits(request)).toBe(isAdmitted)
})
