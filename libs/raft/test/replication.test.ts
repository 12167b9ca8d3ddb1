/** Rules of docs/rules/raft.md §3, by their numbers. */
import { firstSnapshot, type Message } from '@cluster/raft'
import { describe, expect, it } from 'vitest'
import { applyRaftDefaults } from '../src/settings.ts'
import { Cluster } from './cluster.ts'
import { answersOf, command, founder, type Machine } from './machine.ts'

type AppendEntries = Extract<Message, { type: 'append-entries' }>

const appendsTo = (to: string, messages: readonly Message[]): readonly AppendEntries[] =>
  messages.flatMap((message) => (message.type === 'append-entries' && message.to === to ? message : []))

/** Leads in term 2, and knows that b has its first entry. */
function leader(settings = {}): Machine {
  const machine = founder('a', { preVote: false, ...settings })
  machine.raft.campaign()
  machine.work()
  machine.flush()
  answersOf(machine, { type: 'vote', from: 'b', to: 'a', term: 2, isGranted: true, commit: 1, commitTerm: 1 })
  accept(machine, 'b', 2)
  return machine
}

const accept = (machine: Machine, from: string, index: number): readonly Message[] =>
  answersOf(machine, { type: 'append-accepted', from, to: machine.id, term: 2, index })

const propose = ({ raft }: Machine, count: number): void => {
  for (let value = 1; value <= count; value += 1) raft.propose(command(value))
}

describe('§3.1 §3.2 probe and replicate', () => {
  it('one append at a time until the follower has answered', () => {
    const machine = leader()
    propose(machine, 1)
    expect(appendsTo('c', machine.work())).toEqual([])
    const reply = { type: 'heartbeat-reply', from: 'c', to: 'a', term: 2, round: 0 } as const
    expect(appendsTo('c', answersOf(machine, reply))).toHaveLength(1)
  })

  it('then entries are sent as they come', () => {
    const machine = leader()
    const sent = [1, 2, 3].flatMap(() => {
      propose(machine, 1)
      return appendsTo('b', machine.work())
    })
    expect(sent.map(({ previousIndex }) => previousIndex)).toEqual([2, 3, 4])
  })

  it('a follower that cannot be reached is probed again, from what it has', () => {
    const machine = leader()
    propose(machine, 3)
    machine.work()
    machine.raft.unreachable('b')
    expect(appendsTo('b', machine.work())).toMatchObject([{ previousIndex: 2 }])
    expect(machine.raft.status.peers).toMatchObject([{ member: 'b', match: 2, state: 'probe' }, {}])
  })
})

describe('§3.3 window', () => {
  it.each([
    [{ inflightAppendsMax: 2 }, 2],
    [{ inflightBytesMax: 10 }, 3],
  ])('with %j there are at most %d messages of 4 bytes under way', (settings, count) => {
    const machine = leader({ appendBytesMax: 0, ...settings })
    propose(machine, 10)
    expect(appendsTo('b', machine.work())).toHaveLength(count)
    expect(appendsTo('b', accept(machine, 'b', 4))).toHaveLength(2)
  })

  it('a full one lets an empty append pass for each answer to a heartbeat', () => {
    const machine = leader({ inflightAppendsMax: 1 })
    propose(machine, 1)
    machine.work()
    propose(machine, 1)
    const reply = { type: 'heartbeat-reply', from: 'b', to: 'a', term: 2, round: 0 } as const
    expect(appendsTo('b', answersOf(machine, reply))).toMatchObject([{ previousIndex: 3, entries: [] }])
    expect(appendsTo('b', machine.work())).toEqual([])
  })
})

it.each([
  [0, [1, 1, 1, 1, 1]],
  [9, [2, 2, 1]],
  [1_000, [5]],
])('§3.4 with at most %d bytes a message, five entries leave as %j', (appendBytesMax, counts) => {
  const machine = leader({ appendBytesMax })
  propose(machine, 5)
  expect(appendsTo('b', machine.work()).map(({ entries }) => entries.length)).toEqual(counts)
})

describe('§3.5 appends at a follower', () => {
  const entries = [2, 3, 4].map((index) => ({ index, term: 2, kind: 'command', data: command(index) }) as const)
  const append = (fields: Partial<AppendEntries>): AppendEntries => ({
    ...{ type: 'append-entries', from: 'b', to: 'a', term: 2, previousIndex: 1, previousTerm: 1, entries, commit: 1 },
    ...fields,
  })

  it('an old, short one cuts nothing off', () => {
    const machine = founder('a')
    answersOf(machine, append({}))
    expect(answersOf(machine, append({ entries: entries.slice(0, 1) }))).toMatchObject([{ index: 2 }])
    expect(machine.raft.status.lastIndex).toBe(4)
  })

  it('what follows it is not committed by it', () => {
    const machine = founder('a')
    answersOf(machine, append({}))
    answersOf(machine, append({ entries: entries.slice(0, 1), commit: 4 }))
    expect(machine.raft.status.commit).toBe(2)
  })

  it('one behind the commit is answered with the commit', () => {
    const machine = founder('a')
    answersOf(machine, append({ commit: 4 }))
    expect(answersOf(machine, append({}))).toMatchObject([{ type: 'append-accepted', index: 4 }])
  })

  it('a conflict replaces the rest, a conflict with what is committed ends the member', () => {
    const machine = founder('a')
    answersOf(machine, append({ commit: 2 }))
    const other = { index: 3, term: 3, kind: 'empty', data: new Uint8Array(0) } as const
    answersOf(machine, append({ from: 'c', term: 3, previousIndex: 2, previousTerm: 2, entries: [other] }))
    expect(machine.entries.map(({ term }) => term)).toEqual([2, 3])
    const forged = append({ from: 'c', term: 4, previousIndex: 2, previousTerm: 2, entries: [other], commit: 3 })
    answersOf(machine, forged)
    expect(() =>
      machine.raft.step({ ...forged, previousIndex: 3, previousTerm: 3, entries: [], commit: 9 }),
    ).not.toThrow()
    expect(() => machine.raft.step({ ...forged, type: 'heartbeat', commit: 9, round: 1 })).toThrow('lost entries')
  })
})

describe('§3.6 logs that went apart are joined in few steps', () => {
  const logOf = (terms: readonly number[]) =>
    terms.map((term, at) => ({ index: at + 2, term, kind: 'command', data: command(term) }) as const)
  const many = (count: number, term: number): readonly number[] => Array.from({ length: count }, () => term)

  it.each([
    ['the follower lacks the end', many(100, 5), many(10, 5), 1],
    ['the follower has a long tail of its own', [...many(10, 1), 5], many(100, 1), 1],
    ['both have a long tail', [...many(10, 1), ...many(90, 4)], [...many(10, 1), ...many(90, 3)], 2],
    ['terms alternate', [1, 1, 4, 4, 4, 6, 6], [1, 1, 2, 2, 3, 3, 5, 5], 3],
    ['the leader has few of many terms', [1, 7], [1, 2, 2, 3, 3, 4, 4, 5, 5, 6, 6], 1],
  ])('%s', (_, ours, theirs, rejectionsMax) => {
    const cluster = new Cluster('abc', { preVote: false })
    for (const [id, terms] of Object.entries({ a: ours, b: theirs, c: [] })) {
      const machine = cluster.machine(id)
      machine.crash()
      machine.entries = logOf(terms)
      machine.hardState = { term: 8, votedFor: undefined, commit: 1 }
      machine.start()
    }
    cluster.isolate('b')
    cluster.elect('a')
    let rejections = 0
    cluster.isLost = ({ type, from }) => {
      if (type === 'append-rejected' && from === 'b') rejections += 1
      return false
    }
    for (let tick = 0; tick < 3; tick += 1) {
      cluster.tick('a')
      cluster.settle()
    }
    expect(cluster.machine('b').entries).toEqual(cluster.machine('a').entries)
    expect(rejections).toBeLessThanOrEqual(rejectionsMax)
  })
})

it('§3.7 a refusal that is older than what is known changes nothing', () => {
  const machine = leader()
  propose(machine, 3)
  machine.work()
  accept(machine, 'b', 4)
  machine.work()
  const refusal = {
    type: 'append-rejected',
    from: 'b',
    to: 'a',
    term: 2,
    previousIndex: 3,
    hintIndex: 2,
    hintTerm: 2,
  } as const
  expect(appendsTo('b', answersOf(machine, refusal))).toEqual([])
  expect(machine.raft.status.peers).toMatchObject([{ match: 4, state: 'replicate' }, {}])
})

it('§3.8 a heartbeat commits nothing that the follower did not acknowledge', () => {
  const machine = leader()
  machine.raft.tick()
  const heartbeats = machine.work().filter(({ type }) => type === 'heartbeat')
  expect(heartbeats).toMatchObject([
    { to: 'b', commit: 2 },
    { to: 'c', commit: 0 },
  ])
})

it('§3.9 §3.10 entries leave before the leader has stored them; it counts itself when it has', () => {
  const machine = leader()
  propose(machine, 1)
  expect(appendsTo('b', machine.work())).toMatchObject([{ entries: [{ index: 3 }] }])
  machine.raft.step({ type: 'append-accepted', from: 'b', to: 'a', term: 2, index: 3 })
  expect(machine.raft.status.commit).toBe(2)
  machine.flush()
  expect(machine.raft.status.commit).toBe(3)
})

it('§3.9 an earlier write that is done says nothing of a later one', () => {
  const machine = leader()
  for (const _ of [3, 4]) {
    propose(machine, 1)
    machine.work()
  }
  machine.flush(1)
  machine.raft.step({ type: 'append-accepted', from: 'b', to: 'a', term: 2, index: 4 })
  expect(machine.raft.status.commit).toBe(3)
})

it('§3.11 proposals that come together leave together', () => {
  const machine = leader()
  propose(machine, 100)
  const ready = machine.raft.ready()
  expect(ready?.persist.entries).toHaveLength(100)
  expect(ready?.sendNow).toMatchObject([{ to: 'b', type: 'append-entries' }])
  expect(machine.raft.ready()).toBeUndefined()
})

it('§3.12 followers hear of a commit at once, and once', () => {
  const machine = leader()
  propose(machine, 1)
  machine.work()
  machine.flush()
  expect(appendsTo('b', accept(machine, 'b', 3))).toMatchObject([{ entries: [], commit: 3 }])
  expect(appendsTo('b', accept(machine, 'b', 3))).toEqual([])
})

it('§3.13 a follower passes proposals on; without a leader they are refused', () => {
  const cluster = new Cluster('abc')
  expect(cluster.machine('b').raft.propose(command(1))).toEqual({ kind: 'refused', reason: 'no-leader' })
  cluster.elect('a')
  expect(cluster.machine('b').raft.propose(command(2))).toEqual({ kind: 'forwarded', to: 'a' })
  cluster.settle()
  expect(cluster.machine('c').commands).toEqual([2])
})

it('§3.14 what is proposed and not committed is bounded; one proposal and empty ones always pass', () => {
  const machine = leader({ uncommittedBytesMax: 10 })
  const kinds = [16, 4, 0].map((bytes) => machine.raft.propose(new Uint8Array(bytes)).kind)
  expect(kinds).toEqual(['appended', 'refused', 'appended'])
  machine.work()
  machine.flush()
  accept(machine, 'b', machine.raft.status.lastIndex)
  expect(machine.raft.propose(command(1)).kind).toBe('appended')
})

it('§3.15 what is committed comes in parts of a bounded size', () => {
  const machine = leader({ appendBytesMax: 8 })
  propose(machine, 5)
  machine.work()
  machine.flush()
  machine.raft.step({ type: 'append-accepted', from: 'b', to: 'a', term: 2, index: 7 })
  expect(machine.raft.ready()?.committed).toHaveLength(2)
})

it('§3.16 messages that come twice do no harm', () => {
  const cluster = new Cluster('abc')
  cluster.isLost = (message) => {
    cluster.machine(message.to).raft.step(message)
    return false
  }
  cluster.elect('a')
  propose(cluster.machine('a'), 3)
  cluster.settle()
  for (const machine of cluster.machines.values()) expect(machine.commands).toEqual([1, 2, 3])
})

it('§3.17 trap 6: a leader whose disk hangs for an election timeout steps down', () => {
  const machine = leader()
  propose(machine, 1)
  for (let tick = 0; tick < 12; tick += 1) {
    machine.raft.step({ type: 'heartbeat-reply', from: 'b', to: 'a', term: 2, round: tick })
    machine.raft.tick()
    machine.work()
  }
  expect(machine.raft.status.role).toMatchObject({ kind: 'follower', leader: undefined })
})

it('§3.17 a leader with a long write queue stays, until one write takes an election timeout', () => {
  const machine = leader()
  for (let write = 0; write < 5; write += 1) {
    propose(machine, 1)
    machine.work()
  }
  const kindAfter = (ticks: number): string => {
    for (let tick = 0; tick < ticks; tick += 1) {
      machine.raft.step({ type: 'heartbeat-reply', from: 'b', to: 'a', term: 2, round: 0 })
      machine.raft.tick()
    }
    machine.flush(1)
    return machine.raft.role.kind
  }
  expect([8, 8, 8, 11].map(kindAfter)).toEqual(['leader', 'leader', 'leader', 'follower'])
})

it.each([
  ['as the previous entry', { previousIndex: 2, previousTerm: 3, entries: [] }],
  [
    'among its entries',
    { previousIndex: 1, previousTerm: 1, entries: [{ index: 2, term: 3, kind: 'command', data: command(9) }] },
  ],
] as const)(
  'a follower takes nothing more from a leader that has a committed entry with another term %s',
  (_, conflict) => {
    const follower = founder('b')
    const append = { type: 'append-entries', from: 'a', to: 'b', commit: 2 } as const
    const entries = [{ index: 2, term: 2, kind: 'command', data: command(1) }] as const
    answersOf(follower, { ...append, term: 2, previousIndex: 1, previousTerm: 1, entries })
    expect(answersOf(follower, { ...append, term: 3, ...conflict })).toEqual([])
    const snapshot = { ...firstSnapshot(['a', 'b', 'c']), index: 9, term: 3 }
    expect(answersOf(follower, { type: 'install-snapshot', from: 'a', to: 'b', term: 3, snapshot })).toEqual([])
    expect(follower.raft.status).toMatchObject({ divergedIndex: 2, lastIndex: 2 })
  },
)

it('the default limits are those of the README', () => {
  expect(applyRaftDefaults({})).toMatchObject({
    appendBytesMax: 2 ** 20,
    inflightAppendsMax: 256,
    inflightBytesMax: 16 * 2 ** 20,
    uncommittedBytesMax: 64 * 2 ** 20,
  })
})
