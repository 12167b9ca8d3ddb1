import { expect, it } from 'vitest'
import { createTestCluster } from '../../test/test-context.ts'
import { ConsensusHealth, type ConsensusHealthInputs } from './health.ts'
import { defaultTiming } from './timing.ts'

function open(inputs: Partial<ConsensusHealthInputs> = {}) {
  const { follower } = createTestCluster()
  const healthy = { peerFindings: {}, oldestWriteTick: undefined, fetchingIndex: undefined, snapshotRecipients: [] }
  const health = new ConsensusHealth(follower.context, defaultTiming, () => ({ ...healthy, ...inputs }))
  const topicsAfter = (ticks: number): readonly string[] => {
    follower.tick(health, ticks)
    return follower.notified.splice(0).flatMap((one) => (one.type === 'findings' ? Object.keys(one.findings) : []))
  }
  return { raft: follower.raft, topicsAfter }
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
