import { Raft } from '@cluster/raft'
import { emptyConfiguration } from '@cluster/raft/internal'
import { expect, it } from 'vitest'
import { RecoveredLog } from './recovered-log.ts'

it('goes on after a death between the first entry of a term and the hard state that says so', () => {
  const opened = {
    identity: { clusterId: 'c1', memberId: 'a1', extra: '' },
    isFresh: false,
    snapshot: undefined,
    warnings: [],
    hardState: { term: 2, votedFor: 'b2', commit: 1 },
  }
  const past = new RecoveredLog(opened, 10)
  const data = new Uint8Array(0)
  expect(past.add({ index: 1, term: 1, kind: 'empty', data })).toBe(true)
  expect(past.add({ index: 2, term: 3, kind: 'empty', data })).toBe(false)
  const start = past.start({ ...emptyConfiguration, voters: ['a1', 'b2', 'c3'] })
  expect(start.hardState).toEqual({ term: 3, votedFor: undefined, commit: 1 })
  expect(new Raft({ id: 'a1', random: { next: Math.random }, ...start }).status.lastIndex).toBe(2)
})

it.each([2, 3])('keeps its vote of term %i when the log ends in term 2', (term) => {
  const identity = { clusterId: 'c1', memberId: 'a1', extra: '' }
  const hardState = { term, votedFor: 'b2', commit: 1 }
  const past = new RecoveredLog({ identity, isFresh: false, snapshot: undefined, warnings: [], hardState }, 10)
  for (const index of [1, 2]) past.add({ index, term: index, kind: 'empty', data: new Uint8Array(0) })
  expect([past.start(emptyConfiguration).hardState, past.nextInNewTerm]).toEqual([
    hardState,
    { index: 3, term: term + 1 },
  ])
})
