import { expect, it } from 'vitest'
import { createTestCluster } from '../../test/test-context.ts'
import { ConsensusHealth, type ConsensusHealthInputs } from './health.ts'
import { defaultTiming } from './timing.ts'

function open(inputs: Partial<ConsensusHealthInputs> = {}) {
  const { follower } = createTestCluster()
  const healthy = {
    isLeaderUnreachable: false,
    findPeerProblems: () => ({}),
    readTraffic: () => ({}),
    oldestWriteTick: undefined,
    fetchingIndex: undefined,
    snapshotRecipients: [],
  }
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
  return { raft: follower.raft, topicsAfter, stallAfter }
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
