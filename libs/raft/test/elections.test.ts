/** Rules of docs/rules/raft.md §2, by their numbers. */
import { firstSnapshot, type Message, Raft } from '@cluster/raft'
import { describe, expect, it } from 'vitest'
import { Cluster } from './cluster.ts'
import { answersOf, command, founder, Machine } from './machine.ts'

type RequestVote = Extract<Message, { type: 'request-vote' }>

const plain = { preVote: false, checkQuorum: false }
const roleOf = (cluster: Cluster, id: string) => cluster.machine(id).raft.status.role
const leaders = (cluster: Cluster): readonly string[] =>
  [...cluster.machines.values()].filter(({ raft }) => raft.status.role.kind === 'leader').map(({ id }) => id)

/** A candidate's question, from a log like that of a founder unless told otherwise. */
const ask = (from: string, to: string, fields: Partial<RequestVote> = {}): RequestVote => ({
  ...{ type: 'request-vote', from, to, term: 2, lastIndex: 1, lastTerm: 1, isTransfer: false },
  ...fields,
})

describe('§2.1 timeouts', () => {
  it.each([
    [0, 10],
    [0.5, 15],
    [0.999, 19],
  ])('with the draw %d an election begins after %d ticks', (draw, ticks) => {
    const { raft } = founder('a', { ...plain, random: { next: () => draw } })
    for (let tick = 1; tick < ticks; tick += 1) raft.tick()
    expect(raft.status.role.kind).toBe('follower')
    raft.tick()
    expect(raft.status.role.kind).toBe('candidate')
  })

  it('each campaign draws anew', () => {
    const draws = [0, 0, 0.9, 0]
    const { raft } = founder('a', { ...plain, random: { next: () => draws.shift() ?? 0 } })
    for (let tick = 0; tick < 10; tick += 1) raft.tick()
    for (let tick = 0; tick < 18; tick += 1) raft.tick()
    expect(raft.status.role.term).toBe(2)
    raft.tick()
    expect(raft.status.role.term).toBe(3)
  })

  it.each([
    { electionTicks: 4, heartbeatTicks: 1 },
    { electionTicks: 10.5, heartbeatTicks: 1 },
    { electionTicks: 10, heartbeatTicks: 0 },
    { electionTicks: 10, idleHeartbeatTicks: 6 },
    { inflightAppendsMax: 0 },
  ])('%j is refused', (settings) =>
    expect(() => new Raft({ id: 'a', random: { next: () => 0 }, ...settings })).toThrow(
      expect.objectContaining({ code: 'raft/invalid-settings' }),
    ),
  )
})

describe('§2.2 eligibility to campaign', () => {
  it('neither a learner nor a non-member', () => {
    const cluster = new Cluster('a')
    cluster.elect('a').raft.proposeChange({ changes: [{ kind: 'add-learner', member: 'b' }] })
    const [learner, stranger] = [cluster.join('b'), cluster.join('c')]
    cluster.settle()
    cluster.tick('a')
    cluster.settle()
    expect(learner.raft.status.configuration.learners).toEqual(['b'])
    for (const { raft } of [learner, stranger]) {
      raft.campaign()
      expect(raft.status.role.kind).toBe('follower')
    }
  })

  it('no member while a membership change is committed and not applied', () => {
    const cluster = new Cluster('abc', plain)
    cluster.elect('a').raft.proposeChange({ changes: [{ kind: 'remove', member: 'c' }] })
    cluster.settle()
    const b = cluster.machine('b')
    b.crash()
    b.start()
    expect(b.raft.status.commit).toBeGreaterThan(b.raft.status.applied)
    b.raft.campaign()
    expect(b.raft.status.role.kind).toBe('follower')
    cluster.work('b')
    b.raft.campaign()
    expect(b.raft.status.role.kind).toBe('candidate')
  })
})

it.each([
  ['a later term', { lastIndex: 2, lastTerm: 3 }, true],
  ['the same end', { lastIndex: 3, lastTerm: 2 }, true],
  ['a longer log', { lastIndex: 4, lastTerm: 2 }, true],
  ['a shorter log', { lastIndex: 2, lastTerm: 2 }, false],
  ['an earlier term', { lastIndex: 9, lastTerm: 1 }, false],
])('§2.3 a candidate with %s: %j gets the vote: %s', (_, log, isGranted) => {
  const cluster = new Cluster('abc', plain)
  cluster.elect('b').raft.propose(command(1))
  cluster.settle()
  expect(cluster.machine('a').raft.status.lastIndex).toBe(3)
  const answers = answersOf(cluster.machine('a'), ask('c', 'a', { term: 9, ...log }))
  expect(answers).toMatchObject([{ type: 'vote', isGranted }])
})

describe('§2.4 votes', () => {
  it('one a term, for the same candidate as often as it asks', () => {
    const voter = founder('a', plain)
    const grants = ['b', 'c', 'b'].map((from) => answersOf(voter, ask(from, 'a'))[0])
    expect(grants).toMatchObject([{ isGranted: true }, { isGranted: false }, { isGranted: true }])
  })

  it('a vote survives a crash', () => {
    const voter = founder('a', plain)
    answersOf(voter, ask('b', 'a'))
    voter.crash()
    voter.start()
    expect(answersOf(voter, ask('c', 'a'))).toMatchObject([{ isGranted: false }])
  })

  it('none against a leader that is known in this term', () => {
    const voter = founder('a', plain)
    answersOf(voter, { type: 'heartbeat', from: 'b', to: 'a', term: 2, commit: 1, round: 1 })
    expect(answersOf(voter, ask('c', 'a'))).toMatchObject([{ isGranted: false }])
  })

  it('refusing a vote does not reset the election timer, so a stale candidate cannot block elections', () => {
    const voter = founder('a', { ...plain, random: { next: () => 0 } })
    answersOf(voter, { ...ask('c', 'a'), type: 'heartbeat', commit: 1, round: 1 })
    for (let tick = 1; tick < 10; tick += 1) {
      voter.raft.tick()
      answersOf(voter, ask('b', 'a', { term: 2 + tick, lastIndex: 0, lastTerm: 0 }))
    }
    voter.raft.tick()
    expect(voter.raft.status.role.kind).toBe('candidate')
  })

  it('a pre-vote changes nothing at the voter', () => {
    const voter = founder('a', plain)
    const before = voter.raft.status
    const { isTransfer: _, ...question } = ask('b', 'a')
    expect(answersOf(voter, { ...question, type: 'request-pre-vote' })).toMatchObject([{ term: 2, isGranted: true }])
    expect(voter.raft.status).toEqual(before)
  })
})

describe('§2.5 pre-vote', () => {
  it('a partitioned member rejoins without disrupting the leader', () => {
    const cluster = new Cluster('abc', { checkQuorum: false })
    cluster.elect('a')
    cluster.isolate('c')
    for (let round = 0; round < 10; round += 1) {
      cluster.tick('c', 20)
      cluster.settle()
    }
    cluster.heal()
    cluster.tick('a')
    cluster.settle()
    expect(leaders(cluster)).toEqual(['a'])
    expect(roleOf(cluster, 'c').term).toBe(2)
  })

  it('a request with a lower term is refused, so that the sender learns the term', () => {
    const voter = founder('a', plain)
    answersOf(voter, ask('b', 'a', { term: 7 }))
    const { isTransfer: _, ...question } = ask('c', 'a')
    expect(answersOf(voter, { ...question, type: 'request-pre-vote' })).toMatchObject([{ term: 7, isGranted: false }])
  })

  it('without pre-votes, too: a candidate that lags behind in terms would never win', () => {
    const voter = founder('a', plain)
    answersOf(voter, ask('b', 'a', { term: 7 }))
    expect(answersOf(voter, ask('c', 'a'))).toMatchObject([{ type: 'vote', to: 'c', term: 7, isGranted: false }])
  })

  it('a refusal of a higher term makes the asker a follower of it', () => {
    const asker = founder('a')
    asker.raft.campaign()
    const refusal = {
      type: 'pre-vote',
      from: 'b',
      to: 'a',
      term: 7,
      isGranted: false,
      commit: 1,
      commitTerm: 1,
    } as const
    answersOf(asker, refusal)
    expect(asker.raft.status.role).toMatchObject({ kind: 'follower', term: 7 })
  })
})

describe('§2.6 check-quorum', () => {
  it('a leader that hears no majority steps down within two election timeouts', () => {
    const cluster = new Cluster('abc')
    cluster.elect('a')
    cluster.isolate('a')
    for (let tick = 0; tick < 20; tick += 1) {
      cluster.tick('a')
      cluster.settle()
    }
    expect(roleOf(cluster, 'a').kind).toBe('follower')
  })

  it('half of the others are enough', () => {
    const cluster = new Cluster('abc')
    cluster.elect('a')
    cluster.isolate('c')
    for (let tick = 0; tick < 60; tick += 1) {
      cluster.tick('a')
      cluster.settle()
    }
    expect(roleOf(cluster, 'a').kind).toBe('leader')
  })

  it('a follower with a live leader refuses votes, except for a leadership transfer', () => {
    const voter = founder('a')
    answersOf(voter, { type: 'heartbeat', from: 'b', to: 'a', term: 2, commit: 1, round: 1 })
    expect(answersOf(voter, ask('c', 'a', { term: 3 }))).toEqual([])
    expect(voter.raft.status.role.term).toBe(2)
    expect(answersOf(voter, ask('c', 'a', { term: 3, isTransfer: true }))).toMatchObject([{ isGranted: true }])
  })
})

it('§2.7 a leader of an old term gets an answer, and steps down', () => {
  const follower = founder('a', plain)
  answersOf(follower, ask('c', 'a', { term: 7 }))
  const heartbeat = { type: 'heartbeat', from: 'b', to: 'a', term: 2, commit: 1, round: 1 } as const
  expect(answersOf(follower, heartbeat)).toMatchObject([{ to: 'b', term: 7 }])
})

it('§2.8 trap 34: where a–b–c is all that is left, at most one leader changes, and work goes on', () => {
  const cluster = new Cluster('abc')
  cluster.elect('a')
  cluster.isLost = ({ from, to }) => from !== 'b' && to !== 'b'
  const terms = new Set<number>()
  for (let tick = 0; tick < 300; tick += 1) {
    for (const id of 'abc') cluster.tick(id)
    cluster.settle()
    for (const id of leaders(cluster)) terms.add(roleOf(cluster, id).term)
  }
  expect(terms.size).toBeLessThanOrEqual(2)
  const [leader = ''] = leaders(cluster)
  cluster.machine(leader).raft.propose(command(5))
  cluster.settle()
  expect(cluster.machine('b').commands).toEqual([5])
})

it('§2.9 a leader begins with an empty entry of its own term', () => {
  const cluster = new Cluster('abc', plain)
  const { raft, entries } = cluster.elect('a')
  expect(entries).toMatchObject([{ index: 2, term: 2, kind: 'empty' }])
  expect(raft.status.commit).toBe(2)
})

it('§2.9 trap 30: an entry of an old term is not committed by counting', () => {
  const a = founder('a', plain)
  const elect = (term: number): void => {
    a.raft.campaign()
    answersOf(a, { type: 'vote', from: 'b', to: 'a', term, isGranted: true, commit: 1, commitTerm: 1 })
    a.work()
    a.flush()
  }
  const accept = (index: number): number => {
    answersOf(a, { type: 'append-accepted', from: 'b', to: 'a', term: 3, index })
    return a.raft.status.commit
  }
  elect(2)
  a.raft.propose(command(5))
  a.crash()
  a.start()
  elect(3)
  const { lastIndex } = a.raft.status
  expect(accept(lastIndex - 1)).toBe(1)
  expect(accept(lastIndex)).toBe(lastIndex)
})

it('§2.10 a member that takes itself for a learner votes', () => {
  const cluster = new Cluster('a', plain)
  cluster.elect('a').raft.proposeChange({ changes: [{ kind: 'add-learner', member: 'b' }] })
  const b = cluster.join('b')
  cluster.settle()
  cluster.tick('a')
  cluster.settle()
  const { lastIndex, role } = b.raft.status
  const question = ask('a', 'b', { term: role.term + 1, lastIndex, lastTerm: role.term })
  expect(answersOf(b, question)).toMatchObject([{ isGranted: true }])
})

describe('§2.11 leadership transfer', () => {
  it('brings the target up to date, then lets it win in one round', () => {
    const cluster = new Cluster('abc')
    const { raft } = cluster.elect('a')
    cluster.isolate('b')
    raft.propose(command(1))
    cluster.settle()
    cluster.heal()
    raft.transferLeadership('b')
    cluster.tick('a')
    cluster.settle()
    expect(leaders(cluster)).toEqual(['b'])
  })

  it('nothing is proposed meanwhile; it is given up after an election timeout', () => {
    const cluster = new Cluster('abc', plain)
    const { raft } = cluster.elect('a')
    cluster.isolate('b')
    raft.transferLeadership('b')
    expect(raft.propose(command(1))).toEqual({ kind: 'refused', reason: 'leadership-transfer' })
    cluster.tick('a', 10)
    expect(raft.propose(command(1)).kind).toBe('appended')
  })

  it('the same target again changes nothing, another one replaces it', () => {
    const cluster = new Cluster('abc', plain)
    const { raft } = cluster.elect('a')
    cluster.isolate('b')
    raft.transferLeadership('b')
    cluster.work()
    cluster.inFlight = []
    raft.transferLeadership('b')
    cluster.work()
    expect(cluster.inFlight).toEqual([])
    raft.transferLeadership('c')
    cluster.settle()
    expect(leaders(cluster)).toEqual(['c'])
  })

  it('trap 33: to a learner, a stranger or the leader itself it does nothing', () => {
    const cluster = new Cluster('ab')
    const { raft } = cluster.elect('a')
    raft.proposeChange({ changes: [{ kind: 'add-learner', member: 'c' }] })
    cluster.join('c')
    cluster.settle()
    for (const target of 'cxa') raft.transferLeadership(target)
    cluster.settle()
    expect(leaders(cluster)).toEqual(['a'])
    expect(raft.propose(command(1)).kind).toBe('appended')
  })

  it('a follower forwards the request', () => {
    const cluster = new Cluster('abc')
    cluster.elect('a')
    cluster.machine('b').raft.transferLeadership('c')
    cluster.settle()
    expect(leaders(cluster)).toEqual(['c'])
  })
})

it('§2.12 ticks may be given at once after a start: a long silence is then soon noticed', () => {
  const machine = founder('a', { ...plain, random: { next: () => 0 } })
  for (let tick = 0; tick < 9; tick += 1) machine.raft.tick()
  expect(machine.raft.status.role.kind).toBe('follower')
  machine.raft.tick()
  expect(machine.raft.status.role.kind).toBe('candidate')
})

it('§2.13 trap 2: a member alone leads after one tick, and nothing is committed before its disk has it', () => {
  const machine = new Machine({ id: 'a', snapshot: firstSnapshot(['a']) })
  machine.raft.tick()
  while (!machine.isFlushed || machine.work().length > 0 || !machine.isFlushed) machine.flush()
  expect(machine.raft.status.role.kind).toBe('leader')
  machine.raft.propose(command(5))
  machine.work()
  machine.work()
  expect(machine.commands).toEqual([])
  machine.flush()
  machine.work()
  expect(machine.commands).toEqual([5])
})

it('§2.13 a member alone with a slow disk waits for it, and begins no election after the other', () => {
  const machine = new Machine({ id: 'a', snapshot: firstSnapshot(['a']) })
  machine.raft.tick()
  machine.work()
  for (let tick = 0; tick < 100; tick += 1) machine.raft.tick()
  machine.flush()
  expect(machine.raft.status.role).toMatchObject({ kind: 'leader', term: 2 })
})

describe('§2.14 former leaders', () => {
  it('a follower that forgets its leader helps another one at once', () => {
    const cluster = new Cluster('abc')
    cluster.elect('a')
    cluster.isolate('a')
    cluster.machine('b').raft.campaign()
    cluster.settle()
    expect(leaders(cluster)).toEqual(['a'])
    cluster.machine('c').raft.forgetLeader()
    cluster.elect('b')
    expect(roleOf(cluster, 'b').kind).toBe('leader')
  })

  it.each([
    [true, 'follower'],
    [false, 'leader'],
  ])('with stepDownOnRemoval %s a leader that is removed is a %s', (stepDownOnRemoval, kind) => {
    const cluster = new Cluster('abc', { stepDownOnRemoval })
    cluster.elect('a').raft.proposeChange({ changes: [{ kind: 'remove', member: 'a' }] })
    cluster.settle()
    expect(roleOf(cluster, 'a').kind).toBe(kind)
  })
})

it.each([
  [{ lastIndex: 1, lastTerm: 1 }, true],
  [{ lastIndex: 0, lastTerm: 1 }, false],
  [{ lastIndex: 9, lastTerm: 0 }, false],
])('§2.5 a pre-candidate whose log ends at %j gets the pre-vote: %s', (log, isGranted) => {
  const question = { type: 'request-pre-vote', from: 'b', to: 'a', term: 2, ...log } as const
  expect(answersOf(founder('a'), question)).toMatchObject([{ isGranted }])
})

it('§2.5 a late pre-vote does not count as a vote', () => {
  const a = founder('a')
  const grant = { type: 'pre-vote', to: 'a', term: 2, isGranted: true, commit: 1, commitTerm: 1 } as const
  a.raft.campaign()
  for (const from of 'bcc') answersOf(a, { ...grant, from })
  expect(a.raft.role).toMatchObject({ kind: 'candidate', term: 2 })
})

it('§2.7 a leader of an old term learns the new term from the answer to its entries too', () => {
  const follower = founder('a', plain)
  answersOf(follower, ask('c', 'a', { term: 7 }))
  const append = { type: 'append-entries', previousIndex: 1, previousTerm: 1, entries: [], commit: 1 } as const
  expect(answersOf(follower, { ...append, from: 'b', to: 'a', term: 2 })).toMatchObject([{ to: 'b', term: 7 }])
})

it('§2.11 a member without a vote ignores the order to campaign', () => {
  const stranger = founder('x')
  expect(answersOf(stranger, { type: 'timeout-now', from: 'a', to: 'x', term: 1 })).toEqual([])
})
