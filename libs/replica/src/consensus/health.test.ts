import { expect, it } from 'vitest'
import { createTestCluster } from '../../test/test-context.ts'
import { ConsensusHealth, type ConsensusHealthInputs } from './health.ts'
import { defaultTiming } from './timing.ts'

const healthy: ConsensusHealthInputs = {
  isLeaderUnreachable: false,
  findPeerProblems: () => ({}),
  readTraffic: () => ({}),
  oldestWriteTick: undefined,
  fetchingIndex: undefined,
  snapshotRecipients: [],
}

function open(inputs: Partial<ConsensusHealthInputs> = {}) {
  const { follower } = createTestCluster()
  const health = new ConsensusHealth(follower.context, defaultTiming, () => ({ ...healthy, ...inputs }))
  const topicsAfter = (ticks: number): readonly string[] => {
    follower.tick(health, ticks)
    return follower.notified.splice(0).flatMap((one) => (one.type === 'findings' ? Object.keys(one.findings) : []))
  }
  const stallAfter = (ticks: number) => {
    follower.tick(health, ticks)
    expect(follower.notified.findLast((one) => one.type === 'stall')?.stall).toBe(health.status.stall)
    return health.status.stall
  }
  return { ...follower, health, topicsAfter, stallAfter }
}

it('reports a missing leader only after three election timeouts', () => {
  const { raft, topicsAfter } = open()
  raft.campaign()
  expect([topicsAfter(30), topicsAfter(10)]).toEqual([[], ['leader']])
})

it('reports a flush that has taken more than two seconds', () => {
  const { topicsAfter } = open({ oldestWriteTick: 0 })
  expect([topicsAfter(20), topicsAfter(10)]).toEqual([[], ['disk']])
})

it.each([
  ['a write to its log does not finish', { oldestWriteTick: 0 }, 'log'],
  ['it hears its leader but cannot connect to it', { isLeaderUnreachable: true }, 'no-leader'],
])('a member is stalled after five seconds in which %s, and no longer than that lasts', (_, fault, stall) => {
  const inputs = { ...fault }
  const { stallAfter } = open(inputs)
  expect([stallAfter(50), stallAfter(1)]).toEqual([undefined, stall])
  Object.assign(inputs, { oldestWriteTick: undefined, isLeaderUnreachable: false })
  expect(stallAfter(1)).toBeUndefined()
})

it('a member is not stalled by an election, unless that lasts five seconds', () => {
  const { raft, stallAfter } = open()
  expect(stallAfter(100)).toBeUndefined()
  raft.campaign()
  expect([stallAfter(50), stallAfter(1)]).toEqual([undefined, 'no-leader'])
})

it.each<[Partial<ConsensusHealthInputs>, string]>([
  [{ fetchingIndex: 50 }, 'behind'],
  [{ snapshotRecipients: ['c'] }, 'behind c'],
  [{ findPeerProblems: () => ({ forked: 'the cluster has split' }) }, 'forked'],
])('reports %o as the problem %s', (inputs, topic) => expect(open(inputs).topicsAfter(1)).toEqual([topic]))

it("reports a history that differs from the leader's", () => {
  const { raft, topicsAfter } = open()
  const append = { type: 'append-entries', previousIndex: 2, previousTerm: 3, entries: [], commit: 2 } as const
  raft.step({ ...append, from: 'c', to: 'b', term: 3 })
  expect(topicsAfter(1)).toEqual(['diverged'])
})

it.each<[string, Partial<ConsensusHealthInputs>, number, string[]]>([
  ['has sent nothing for four seconds', {}, 41, []],
  ['has sent nothing for six seconds', {}, 61, ['c']],
  ['has just refused a connection', { findPeerProblems: () => ({ 'member c': 'not reached' }) }, 1, ['c']],
])('tells the membership rules whether a member is down that %s', (_, inputs, ticks, silent) => {
  const { health, tick, notified } = open(inputs)
  for (let done = 0; done < ticks; done += 1) {
    health.noteHeard('a')
    tick(health, 1)
  }
  expect(notified.flatMap((one) => (one.type === 'silent-members' ? one.members : []))).toEqual(silent)
})

it('a leader reports a follower that answers, but takes no entries for ten seconds', () => {
  const { leader } = createTestCluster()
  const health = new ConsensusHealth(leader.context, defaultTiming, () => healthy)
  leader.raft.unreachable('c')
  for (let done = 0; done < 111; done += 1) {
    health.noteHeard('c')
    leader.tick(health, 1)
  }
  expect(leader.notified.flatMap((one) => (one.type === 'findings' ? Object.keys(one.findings) : []))).toEqual([
    'stuck c',
  ])
})
