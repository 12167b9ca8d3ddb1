import { expect, it } from 'vitest'
import { createTestCluster } from '../../test/test-context.ts'
import { entryDataHeadBytes, writeEntryDataHead } from '../entry.ts'
import { Forwarding } from './forwarding.ts'

function proposal(number: number, timeMs = 0): Uint8Array {
  const data = new Uint8Array(entryDataHeadBytes)
  writeEntryDataHead(new DataView(data.buffer), 0, 7, number, timeMs)
  return data
}

function open({ isTermSettled = true } = {}) {
  const { leader, follower, term } = createTestCluster()
  const options = { origin: 7, appliedTerm: isTermSettled ? term : term - 1, isAlone: () => false }
  const atLeader = new Forwarding(leader.context, options)
  const atFollower = new Forwarding(follower.context, options)
  const indexBefore = leader.raft.status.lastIndex
  const deliver = (): void => {
    for (const message of follower.sent) if (message.type === 'proposals') atLeader.accept(message)
  }
  return { follower, term, atLeader, atFollower, deliver, appended: () => leader.raft.status.lastIndex - indexBefore }
}

it('forwards a proposal again while it is not committed, and the leader appends it once', () => {
  const { follower, atFollower, deliver, appended } = open()
  atFollower.add(proposal(0))
  atFollower.flush()
  follower.tick(atFollower, 20)
  atFollower.flush()
  deliver()
  expect([follower.sent.length, appended()]).toEqual([2, 1])
})

it('forwards nothing to a new leader before an entry of its term is committed', () => {
  const { follower, term, atFollower } = open({ isTermSettled: false })
  atFollower.add(proposal(0))
  atFollower.flush()
  expect(follower.sent).toEqual([])
  atFollower.noteCommittedTerm(term)
  atFollower.flush()
  expect(follower.sent).toMatchObject([{ to: 'a', term, first: 0 }])
})

it('never forwards proposals that an installed snapshot may contain', () => {
  const { follower, term, atFollower } = open()
  for (const number of [0, 1]) atFollower.add(proposal(number))
  expect(atFollower.abandonAll(term)).toBe(1)
  atFollower.flush()
  expect(follower.sent).toEqual([])
})
