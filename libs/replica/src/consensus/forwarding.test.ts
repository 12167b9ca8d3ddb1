import { expect, it } from 'vitest'
import { createTestCluster } from '../../test/test-context.ts'
import { entryHeaderBytes, writeEntryHeader } from '../entry.ts'
import { ProposalForwarder } from './forwarding.ts'

function proposal(number: number, timeMs = 0): Uint8Array {
  const data = new Uint8Array(entryHeaderBytes)
  writeEntryHeader(new DataView(data.buffer), 0, 7, number, timeMs)
  return data
}

function open({ isTermSettled = true } = {}) {
  const { leader, follower, term } = createTestCluster()
  const callers = { failedBefore: 0, withdrawn: new Set<number>() }
  const options = {
    origin: 7,
    failedBefore: () => callers.failedBefore,
    withdrawn: callers.withdrawn,
    appliedTerm: isTermSettled ? term : term - 1,
    isAlone: () => false,
  }
  const atLeader = new ProposalForwarder(leader.context, options)
  const atFollower = new ProposalForwarder(follower.context, options)
  const indexBefore = leader.raft.status.lastIndex
  const deliver = (): void => {
    for (const message of follower.sent) if (message.type === 'proposals') atLeader.accept(message)
  }
  return {
    callers,
    follower,
    term,
    atLeader,
    atFollower,
    deliver,
    appended: () => leader.raft.status.lastIndex - indexBefore,
  }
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
  atFollower.abandonAll(term)
  expect(follower.notified).toEqual([{ type: 'abandoned', number: 1 }])
  atFollower.flush()
  expect(follower.sent).toEqual([])
})

it('never forwards a proposal again after its caller was told of a timeout, and goes on with the next', () => {
  const { callers, follower, atFollower, deliver, appended } = open()
  for (const number of [0, 1]) atFollower.add(proposal(number))
  atFollower.flush()
  follower.sent.length = 0
  callers.failedBefore = 1
  atFollower.flush()
  deliver()
  expect(follower.sent).toMatchObject([{ oldest: 1, first: 1, data: [proposal(1)] }])
  expect([follower.notified, appended()]).toEqual([[{ type: 'abandoned', number: 0 }], 1])
})

it('skips a withdrawn proposal that was never sent, and sends the others at once', () => {
  const { callers, follower, atFollower, deliver, appended } = open()
  for (const number of [0, 1, 2]) atFollower.add(proposal(number))
  callers.withdrawn.add(1)
  atFollower.flush()
  deliver()
  expect(follower.sent).toMatchObject([{ first: 0, data: [proposal(0), proposal(2)] }])
  expect([follower.notified, appended()]).toEqual([[{ type: 'withdrawn', number: 1 }], 2])
})

it.each([
  ['was lost', 2],
  ['reached the leader', 3],
])('never repeats a withdrawn proposal whose first copy %s, and appends the others once', (_, count) => {
  const { callers, follower, atFollower, deliver, appended } = open()
  for (const number of [0, 1, 2]) atFollower.add(proposal(number))
  atFollower.flush()
  if (count === 3) deliver()
  follower.sent.length = 0
  callers.withdrawn.add(1)
  follower.tick(atFollower, 20)
  atFollower.flush()
  atFollower.settle(proposal(0))
  atFollower.flush()
  deliver()
  expect(follower.sent).toMatchObject([{ data: [proposal(0)] }, { oldest: 2, first: 2, data: [proposal(2)] }])
  expect(appended()).toBe(count)
})

it.each([
  [9000, 1],
  [9001, 0],
])('with a timeout of 7 s, a leader that gets a proposal after %i ms appends %i', (delayMs, count) => {
  const { atLeader, atFollower, deliver, appended } = open()
  atFollower.setClusterTime(1000, 7000)
  atFollower.add(proposal(0, 1000))
  atFollower.flush()
  atLeader.setClusterTime(1000 + delayMs, 7000)
  deliver()
  expect(appended()).toBe(count)
})

it('drops a proposal that expired while the process was paused, before its caller is told', () => {
  const { follower, atFollower } = open()
  atFollower.setClusterTime(1000, 7000)
  atFollower.add(proposal(0, 1000))
  follower.tick(atFollower, 100)
  atFollower.flush()
  expect([follower.sent, follower.notified]).toEqual([[], [{ type: 'abandoned', number: 0 }]])
})

it.each([
  ['this term', 0, 1],
  ['an earlier term, which their sender repeats in this one', -1, 0],
])('a leader appends the proposals of its own term only: %s', (_, termOffset, count) => {
  const { term, atLeader, appended } = open()
  const batch = { type: 'proposals', from: 'b', to: 'a', origin: 7, oldest: 0, first: 0 } as const
  atLeader.accept({ ...batch, term: term + termOffset, data: [proposal(0)] })
  expect(appended()).toBe(count)
})

it('a former leader does not pass forwarded proposals on', () => {
  const { follower, term, atFollower } = open()
  atFollower.accept({
    type: 'proposals',
    from: 'c',
    to: 'b',
    term,
    origin: 8,
    oldest: 0,
    first: 0,
    data: [proposal(0)],
  })
  expect(follower.raft.ready()).toBeUndefined()
})

it.each([0, 1, 2, 3, 4, 5, 6, 7])('an entry whose ID differs in byte %i does not settle a proposal', (byte) => {
  const { atFollower } = open()
  atFollower.add(proposal(0))
  expect([atFollower.settle(proposal(0).with(byte, 99)), atFollower.settle(proposal(0))]).toEqual([false, true])
})
