import { emptyConfiguration } from '@cluster/raft/internal'
import { expect, it, vi } from 'vitest'
import { forkIncarnation } from '../incarnation.ts'
import { checkHandshake, parseRejectionReason } from './handshake.ts'
import { IncomingStreams } from './incoming-streams.ts'
import { PeerLogLossDetector } from './peer-logs.ts'

const founded = '1000-ab'
const view = {
  ...{ self: 'a', clusterId: 'c1', incarnation: forkIncarnation(founded, 1), configuration: emptyConfiguration },
  ...{ members: [], removed: ['gone'], rendered: '[]' },
}
const logs = new PeerLogLossDetector({ b: { incarnation: 'aa', origin: '1', term: 3, index: 40 } })

const check = (from: string, incarnation: string, logState = 'aa 3 40') => {
  const stream = { 'x-format': '1', 'x-cluster': 'c1', 'x-from': from, 'x-to': 'a', 'x-origin': '2' }
  return checkHandshake({ ...stream, 'x-incarnation': incarnation, 'x-log-state': logState }, view, logs)
}

it.each([
  ['one of its own members', 'b', view.incarnation, undefined],
  ['a member that it has dropped', 'gone', founded, 410],
  ['a member that the old cluster has added since', 'x', founded, 412],
  ['a member of another forced cluster', 'x', forkIncarnation(founded, 2), 412],
])('a forced cluster answers %s (%s, %s) with the refusal %s', (_, from, incarnation, status) => {
  expect(check(from, incarnation)?.status).toBe(status)
})

it.each([
  ['lacks the entries', { incarnation: 'aa', term: 3, index: 39 }, 'lost-log'],
  ['is another one', { incarnation: 'bb', term: 3, index: 40 }, 'lost-log'],
  ['has caught up since the handshake', { incarnation: 'aa', term: 3, index: 40 }, undefined],
])('a member that is refused for its log, which %s (%j), concludes %s', (_, log, why) => {
  const refusal = check('b', view.incarnation, 'aa 3 39')
  expect(refusal?.status).toBe(409)
  expect(refusal && parseRejectionReason(refusal, { self: 'b', clusterId: 'c1', isLogEmpty: false, log })).toBe(why)
})

/** A member that was forced at the incarnation `origin`, and has dropped `b` and `c`. */
function forcedMember(origin: string | undefined) {
  const [clock, ignore] = [{ nowMs: 0 }, () => undefined]
  const incoming = new IncomingStreams({
    network: { monotonicMs: () => clock.nowMs },
    view: () => ({ ...view, incarnation: forkIncarnation(origin, 1), removed: ['b', 'c'] }),
    logs: () => logs,
    outgoing: { noteHeard: ignore, reset: ignore, resetStale: ignore },
    ...{ deliver: ignore, count: ignore, say: ignore },
  })
  const stream = { 'x-format': '1', 'x-cluster': 'c1', 'x-to': 'a' }
  const call = (from: string, incarnation = founded) =>
    incoming.receive({ ...stream, 'x-from': from, 'x-incarnation': incarnation }, ignore)
  return { clock, call, topics: () => Object.keys(incoming.problems) }
}

it.each([
  ['after its first command', founded],
  ['right after a restore', undefined],
])('a member that was forced %s reports a split while two dropped members call', (_, origin) => {
  const { clock, call, topics } = forcedMember(origin)
  // The status 410 makes the caller report the split too.
  expect([call('b'), topics()]).toMatchObject([{ status: 410 }, []])
  expect([call('c'), topics()]).toMatchObject([{ status: 410 }, ['forked']])
  clock.nowMs += 5000
  expect(topics()).toEqual([])
})

it.each([founded, '2000-cd'])(
  'a second cluster with the same ID (%s) is a split only if two members call',
  (theirs) => {
    const { clock, call, topics } = forcedMember(founded)
    for (const _ of [1, 2]) call('x', theirs)
    expect(topics()).toEqual(['stranger'])
    call('y', theirs)
    expect(topics()).toEqual(['forked'])
    clock.nowMs += 5000
    call('x', theirs)
    expect(topics()).toEqual(['stranger'])
  },
)

it.each([
  [{}, undefined],
  [{ 'x-cluster': 'c2' }, 412],
  [{ 'x-to': 'c' }, 412],
  [{ 'x-format': '2' }, 412],
  [{ 'x-log': 'empty' }, 409],
  [{ 'x-log': 'empty', 'x-from': 'new' }, undefined],
])('a member without records of its peers answers a stream with %j with the refusal %s', (change, status) => {
  const headers = { 'x-format': '1', 'x-cluster': 'c1', 'x-from': 'b', 'x-to': 'a', ...change }
  const members = [
    { id: 'b', peerUrls: [], name: 'b' },
    { id: 'new', peerUrls: [] },
  ]
  expect(checkHandshake(headers, { ...view, members }, new PeerLogLossDetector())?.status).toBe(status)
})

it.each([
  ['nothing has changed', {}, false],
  ['its member was removed', { removed: ['b'] }, true],
  ['this member has learnt that it is in another cluster', { incarnation: '2000-cd' }, true],
])('an open stream is closed only if it would be refused now: %s', (_, change, isClosed) => {
  const [ignore, close] = [() => undefined, vi.fn()]
  const incoming = new IncomingStreams({
    network: { monotonicMs: () => 0 },
    view: () => view,
    logs: () => logs,
    outgoing: { noteHeard: ignore, reset: ignore, resetStale: ignore },
    ...{ deliver: ignore, count: ignore, say: ignore },
  })
  const stream = { 'x-format': '1', 'x-cluster': 'c1', 'x-from': 'b', 'x-to': 'a', 'x-incarnation': view.incarnation }
  incoming.receive(stream, close)
  incoming.recheck({ ...view, ...change })
  expect(close).toHaveBeenCalledTimes(isClosed ? 1 : 0)
})
