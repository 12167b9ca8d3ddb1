/** Rules of docs/rules/raft.md §1 and §7: what a driver is told to do, and in which order; §8.7 for what it gives back. */
import { type Entry, firstSnapshot, type Message, Raft, type Ready } from '@cluster/raft'
import { describe, expect, it } from 'vitest'
import { answersOf, command, founder } from './machine.ts'

const vote = { type: 'vote', from: 'b', to: 'a', term: 2, isGranted: true, commit: 1, commitTerm: 1 } as const
const heartbeat = { type: 'heartbeat', from: 'b', to: 'a', term: 2, commit: 1, round: 1 } as const
const entry = (index: number, term: number): Entry => ({ index, term, kind: 'command', data: command(index) })
const append = (
  previousIndex: number,
  previousTerm: number,
  entries: readonly Entry[],
  term = 2,
  commit = 1,
): Message => ({
  ...{ type: 'append-entries', from: 'b', to: 'a', term, previousIndex, previousTerm, entries, commit },
})

const member = (): Raft =>
  new Raft({ id: 'a', random: { next: () => 0.9 }, snapshot: firstSnapshot(['a', 'b', 'c']), preVote: false })

/** The one thing that is ready. */
function readyOf(raft: Raft): Ready {
  const ready = raft.ready()
  if (ready === undefined) throw new Error('nothing is ready')
  return ready
}

it('§1.2 trap 22: messages for another member, and those without a term, are dropped and counted', () => {
  const raft = member()
  raft.step({ ...heartbeat, to: 'x', term: 9 })
  raft.step({ ...heartbeat, term: 0 })
  expect(raft.ready()).toBeUndefined()
  expect(raft.status).toMatchObject({ misdirected: 2, role: { term: 1 } })
})

it('§1.3 a flush is asked for entries, terms and votes, and not for a commit alone', () => {
  const raft = member()
  const syncAfter = (message: Message): boolean => {
    raft.step(message)
    const ready = readyOf(raft)
    raft.advance(ready)
    return ready.persist.sync
  }
  expect(syncAfter(heartbeat)).toBe(true)
  expect(syncAfter(heartbeat)).toBe(false)
  expect(syncAfter(append(1, 1, [entry(2, 2)]))).toBe(true)
  expect(syncAfter(append(2, 2, [], 2, 2))).toBe(false)
})

it('§1.4 more can be taken before the first is done, and one report covers all', () => {
  const raft = member()
  const numbers = [1, 2, 3].map((index) => {
    raft.step(append(index, index === 1 ? 1 : 2, [entry(index + 1, 2)], 2, 4))
    const { number, persist, committed } = readyOf(raft)
    expect(persist.entries).toHaveLength(1)
    expect(committed).toEqual([])
    return number
  })
  raft.persisted(numbers[2] ?? 0)
  expect(readyOf(raft).committed.map(({ index }) => index)).toEqual([2, 3, 4])
})

it('§1.5 a late write completion does not mark replaced entries as durable', () => {
  const raft = member()
  const write = (message: Message): number => {
    raft.step(message)
    return readyOf(raft).number
  }
  const first = write(append(1, 1, [entry(2, 2), entry(3, 2)]))
  write(append(1, 1, [entry(2, 3)], 3))
  // The entries of term 2 are back; the disk holds, at this moment, the one of term 3, or will.
  const last = write(append(1, 1, [entry(2, 2), entry(3, 2)], 4, 3))
  raft.persisted(first)
  expect(raft.ready()).toBeUndefined()
  raft.persisted(last)
  expect(readyOf(raft).committed).toHaveLength(2)
})

it('§1.7 a second leader in a term ends the member that sees it', () => {
  const machine = founder('a', { preVote: false })
  machine.raft.campaign()
  machine.work()
  machine.flush()
  answersOf(machine, vote)
  expect(() => machine.raft.step(heartbeat)).toThrow('one leader a term')
})

describe('§7 what must be durable before which message', () => {
  it('a candidate requests votes only after its own vote is durable', () => {
    const raft = member()
    raft.campaign()
    const { persist, sendNow, sendAfterSync } = readyOf(raft)
    expect(persist).toMatchObject({ sync: true, hardState: { term: 2, votedFor: 'a' } })
    expect(sendNow).toEqual([])
    expect(sendAfterSync.map(({ type }) => type)).toEqual(['request-vote', 'request-vote'])
  })

  it('a candidate does not count its own vote before it is durable', () => {
    const raft = member()
    raft.campaign()
    const { number } = readyOf(raft)
    raft.step(vote)
    expect(raft.status.role.kind).toBe('candidate')
    raft.persisted(number)
    expect(raft.status.role.kind).toBe('leader')
  })

  it.each<[string, Message]>([
    ['a vote', { type: 'request-vote', from: 'b', to: 'a', term: 2, lastIndex: 1, lastTerm: 1, isTransfer: false }],
    ['an acknowledgement', append(1, 1, [entry(2, 2)])],
    ['a refusal', append(7, 2, [])],
  ])('%s leaves after the write that it speaks of', (_, message) => {
    const raft = member()
    raft.step(message)
    const { persist, sendNow, sendAfterSync } = readyOf(raft)
    expect([persist.sync, sendNow.length, sendAfterSync.length]).toEqual([true, 0, 1])
  })

  it('an answer to a heartbeat waits for nothing', () => {
    const raft = member()
    raft.step(heartbeat)
    expect(readyOf(raft).sendNow).toMatchObject([{ type: 'heartbeat-reply' }])
  })

  it('trap 35: nothing is handed out to be applied before it is durable here', () => {
    const raft = member()
    raft.step(append(1, 1, [entry(2, 2)], 2, 2))
    const ready = readyOf(raft)
    expect([raft.status.commit, ready.committed]).toEqual([2, []])
    raft.persisted(ready.number)
    expect(readyOf(raft).committed).toHaveLength(1)
  })
})

describe('§8.7 a disk that lost something', () => {
  const snapshot = firstSnapshot(['a'])
  const hardState = { term: 3, votedFor: undefined, commit: 2 }
  it.each([
    ['committed entries', { hardState: { ...hardState, commit: 4 }, entries: [entry(2, 2)] }],
    ['an entry in the middle', { hardState, entries: [entry(2, 2), entry(4, 2)] }],
    ['the entries behind the snapshot', { hardState, entries: [entry(3, 2)] }],
    ['the hard state', { entries: [entry(2, 2)] }],
    ['what is applied', { hardState, entries: [entry(2, 2)], applied: 3 }],
  ])('%s: it is refused', (_, stored) =>
    expect(() => new Raft({ id: 'a', random: { next: () => 0 }, snapshot, ...stored })).toThrow(
      expect.objectContaining({ code: 'raft/damaged-log' }),
    ),
  )
})

it.each<[string, Message]>([
  ['a vote', { type: 'request-vote', from: 'b', to: 'a', term: 2, lastIndex: 1, lastTerm: 1, isTransfer: false }],
  [
    'a snapshot',
    { type: 'install-snapshot', from: 'b', to: 'a', term: 2, snapshot: { ...firstSnapshot(['a', 'b']), index: 9 } },
  ],
])('§1.3 %s is flushed before its answer, also in a term that is stored already', (_, message) => {
  const raft = member()
  raft.step({ ...vote, isGranted: false })
  raft.advance(readyOf(raft))
  raft.step(message)
  const { persist, sendNow, sendAfterSync } = readyOf(raft)
  expect([persist.sync, persist.hardState?.term, sendNow.length, sendAfterSync.length]).toEqual([true, 2, 0, 1])
})

describe('a restart with a snapshot of entry 3 in term 3', () => {
  const stored = {
    id: 'a',
    random: { next: () => 0 },
    snapshot: { ...firstSnapshot(['a', 'b', 'c']), index: 3, term: 3 },
    hardState: { term: 3, votedFor: undefined, commit: 3 },
  }

  it.each([
    ['keeps a log that has that entry', [entry(2, 2), entry(3, 3), entry(4, 3)], 4],
    ['drops a log that has another entry there', [entry(2, 2), entry(3, 2), entry(4, 2)], 3],
    ['drops a log that ends before that entry', [entry(2, 2)], 3],
  ])('%s', (_, entries, lastIndex) => {
    const raft = new Raft({ ...stored, entries })
    expect([raft.status.lastIndex, raft.termAt(3)]).toEqual([lastIndex, 3])
  })

  it('refuses a state machine that is older than the snapshot', () => {
    expect(() => new Raft({ ...stored, applied: 2 })).toThrow(expect.objectContaining({ code: 'raft/damaged-log' }))
  })
})
