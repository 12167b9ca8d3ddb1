import { type Configuration, firstSnapshot, Raft } from '@cluster/raft'
import { describe, expect, it } from 'vitest'
import { createTestCluster } from '../../test/test-context.ts'
import type { RenewalRequest, RenewalResponse } from './lease-messages.ts'
import { LeaseTable } from './lease-table.ts'
import { Lessor } from './lessor.ts'
import { RenewalForwarder } from './renewal-forwarder.ts'

/** A member that started long ago, with a lease of 5 s that was granted at 60 s. */
function open(graceMs = 2500): LeaseTable {
  const table = new LeaseTable(0)
  table.track([['a', 5000, graceMs, 1]], 60_000)
  return table
}

const deadlineOf = (table: LeaseTable, nowMs: number): number =>
  nowMs + (table.renew([['a', 0, false]], nowMs).remainingMs[0] ?? Number.NaN)

describe('the leader', () => {
  it('reports a lease as due one TTL after its last renewal, and again until it is expired', () => {
    const table = open()
    table.renew([['a', 5000, true]], 62_000)
    expect([65_000, 66_999, 67_100, 67_500, 68_100].map((nowMs) => table.takeDue(nowMs).length)).toEqual([
      0, 0, 1, 0, 1,
    ])
    table.expire(['a', 1], 68_100, () => 7)
    expect([table.takeDue(70_000), table.scanAtMs]).toEqual([[], Number.POSITIVE_INFINITY])
  })

  it.each([
    ['renewed', (table: LeaseTable) => table.renew([['a', 5000, true]], 65_001)],
    ['granted again', (table: LeaseTable) => table.track([['a', 1, 1, 2]], 65_001)],
    ['expired', (table: LeaseTable) => table.expire(['a', 1], 65_001, () => 7)],
  ])('appends no expiry of a due lease that was %s meanwhile', (_, meanwhile) => {
    const table = open()
    expect(table.takeDue(65_000)).toEqual([['a', 1]])
    meanwhile(table)
    table.expire(['a', 1], 65_002, () => expect.unreachable())
  })

  it('makes a renewal wait for the expiry that it has appended, but not in a later term', () => {
    const table = open()
    table.expire(['a', 1], 65_000, () => 7)
    expect(table.renew([['a', 5000, true]], 65_001).index).toBe(7)
    table.beginTerm(66_000)
    expect(table.renew([['a', 5000, true]], 66_001).index).toBe(0)
  })

  it('waits for a lease of a month in steps that fit into a timer', () => {
    const [table, dayMs] = [new LeaseTable(0), 86_400_000]
    table.track([['a', 30 * dayMs, 30 * dayMs, 1]], 0)
    expect([table.scanAtMs, table.takeDue(dayMs), table.scanAtMs]).toEqual([dayMs, [], 2 * dayMs])
    expect(table.takeDue(30 * dayMs)).toEqual([['a', 1]])
  })

  it('reports a mass expiry in parts, earliest first', () => {
    const table = new LeaseTable(0)
    table.track(
      Array.from({ length: 700 }, (_, at) => [`${at}`, 1000 - at, 1000, at]),
      0,
    )
    const first = table.takeDue(1000)
    expect([first.length, first[0]?.[0], table.takeDue(table.scanAtMs).length]).toEqual([500, '699', 200])
  })
})

describe('a leader that is elected at 101 s', () => {
  const voter = (prepare: (table: LeaseTable) => void, startMs = 0) => {
    const table = new LeaseTable(startMs)
    prepare(table)
    return table.forVote(101_000)
  }

  it.each([
    ['its grace period if no voter knows of a renewal', voter(() => undefined), 103_500],
    ["a voter's deadline", voter((table) => table.noteShared([['a', 5000]], 99_800)), 104_800],
    ['a TTL from the start of a voter', voter(() => undefined, 100_200), 105_200],
    ['a TTL from a change of members', voter((table) => table.noteConfigurationChange(100_400)), 105_400],
  ])('gives a lease %s', (_, vote, deadlineMs) => {
    const table = open()
    table.noteVote(vote, 101_000)
    table.beginTerm(101_000)
    expect(deadlineOf(table, 101_000)).toBe(deadlineMs)
  })

  it('gives a full TTL to a lease whose renewals are not shared', () => {
    const table = open(5000)
    table.beginTerm(101_000)
    expect(deadlineOf(table, 101_000)).toBe(106_000)
  })
})

it('a renewal for longer than the tracked TTL outlasts a postponed expiry, but not a new grant', () => {
  const table = new LeaseTable(0)
  table.track([['a', 1000, 1000, 1]], 0)
  table.renew([['a', 9000, false]], 1000)
  table.track([['a', 1000, 1000, 2, true]], 1000)
  expect(table.takeDue(5000)).toEqual([])
  table.track([['a', 1000, 1000, 3, false]], 5000)
  expect(table.takeDue(6000)).toEqual([['a', 3]])
})

describe('a renewal between members', () => {
  const request: RenewalRequest = { origin: 7, number: 1, term: 2, renewals: [['x', 5000, true]] }

  /** Member a, which leads in term 2. The members in `acknowledging` have stored its first entry. */
  function openLessor(members: Partial<Configuration> = {}, acknowledging = 'bcde') {
    const first = firstSnapshot(['a', 'b', 'c'])
    const snapshot = { ...first, configuration: { ...first.configuration, ...members } }
    const raft = new Raft({ id: 'a', random: { next: () => 0 }, snapshot, preVote: false })
    const flush = (): void => raft.advance(raft.ready() ?? expect.fail())
    raft.campaign()
    flush()
    for (const from of 'bcde')
      raft.step({ type: 'vote', from, to: 'a', term: 2, isGranted: true, commit: 1, commitTerm: 1 })
    flush()
    for (const from of acknowledging) raft.step({ type: 'append-accepted', from, to: 'a', term: 2, index: 2 })
    const responses: RenewalResponse[] = []
    const context = { ...createTestCluster().leader.context, raft }
    return { raft, responses, lessor: new Lessor(context, (_, response) => void responses.push(response)) }
  }

  it.each<[string, Partial<Configuration>, string, Partial<RenewalRequest>, string, boolean]>([
    ['one of three voters', {}, 'b', {}, 'bc', true],
    ['the leader itself', {}, 'a', {}, 'bc', false],
    ['a learner', { learners: ['l'] }, 'l', {}, 'bc', false],
    ['one of four voters', { voters: [...'abcd'] }, 'b', {}, 'bcd', false],
    ['one of five voters', { voters: [...'abcde'] }, 'b', {}, 'bcde', false],
    ['a voter of a joint configuration', { outgoing: [...'ade'] }, 'b', {}, 'bcde', false],
    ['a voter that asked in an earlier term', {}, 'b', { term: 1 }, 'bc', false],
    ['a voter, before the first commit of the term', {}, 'b', {}, '', false],
  ])(
    'is confirmed without heartbeats only by a majority: %s',
    (_, members, from, fields, acknowledging, isConfirmed) => {
      const { raft, lessor, responses } = openLessor(members, acknowledging)
      lessor.renew(from, { ...request, ...fields })
      expect([raft.role.kind, responses.map(({ index }) => index)]).toEqual(['leader', isConfirmed ? [2] : []])
    },
  )

  it('is not confirmed by a round that has failed', () => {
    const { raft, lessor, responses } = openLessor()
    lessor.renew('a', request)
    raft.step({ type: 'heartbeat', from: 'b', to: 'a', term: 3, commit: 2, round: 1 })
    const reads = raft.ready()?.reads ?? []
    lessor.onReads(reads)
    expect([reads.length, responses]).toEqual([1, []])
  })

  it.each<[string, (lessor: Lessor) => void]>([
    ['has confirmed it as the leader', (lessor) => lessor.renew('b', request)],
    ['has sent it to the leader', (lessor) => lessor.noteRequest(request)],
    ['has seen it in a heartbeat', (lessor) => lessor.noteHeartbeat({ renewals: [['x', 5000]] })],
    ['has seen it in a vote', (lessor) => lessor.noteVote({ renewals: [['x', 5000]] })],
  ])('reaches the next leader in the vote of a member that %s', (_, learn) => {
    const { lessor } = openLessor()
    learn(lessor)
    const vote = { type: 'vote', from: 'a', to: 'c', term: 3, isGranted: true, commit: 2, commitTerm: 2 } as const
    expect(lessor.withRenewals(vote)).toMatchObject({ renewals: [['x', 5000]] })
  })

  it('cannot be undone by an expiry that a follower forwards', () => {
    const { follower } = createTestCluster()
    const lessor = new Lessor(follower.context, () => undefined)
    lessor.track([['x', 0, 0, 1]], [])
    lessor.expire(['x', 1], Uint8Array.of(1))
    expect(follower.raft.ready()).toBeUndefined()
  })

  it.each([
    ['its own answer', {}, 5, true],
    ['an answer to an earlier process', { origin: 6 }, 5, false],
    ['an answer to an earlier batch', { number: 0 }, 5, false],
    ['its own answer, before the entries that it depends on', {}, 4, false],
  ])('ends only with its own answer, once that is applied: %s', (_, fields, appliedIndex, isAnswered) => {
    const { follower, term } = createTestCluster()
    const forwarder = new RenewalForwarder(follower.context, { origin: 7, retryMs: 500, request: () => undefined })
    forwarder.add(request.renewals)
    forwarder.flush()
    forwarder.onResponse({ origin: 7, number: 1, term, index: 5, remainingMs: [5000], ...fields })
    forwarder.settle(appliedIndex)
    expect(follower.notified).toHaveLength(isAnswered ? 1 : 0)
  })
})
