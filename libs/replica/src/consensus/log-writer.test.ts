import type { HardState } from '@cluster/raft'
import { expect, it } from 'vitest'
import { LogWriter } from './log-writer.ts'

function open() {
  const disk = { durableCount: 0 }
  const outbox = { isEmpty: true, send: () => undefined, sendEntry: () => undefined }
  const log = new LogWriter(outbox, () => disk.durableCount)
  const persist = (number: number, hardState: HardState): boolean =>
    log.persist(
      { snapshot: undefined, entries: [], hardState, sync: true },
      { number, tick: 0, appendedBytes: 0, sendAfterSync: [] },
    )
  return { disk, log, persist }
}

it('holds back a Ready with a vote, and those after it, until the vote is durable', () => {
  const { disk, log, persist } = open()
  persist(1, { term: 2, votedFor: 'a', commit: 0 })
  persist(2, { term: 2, votedFor: 'a', commit: 1 })
  expect(log.takeDurable()).toBeUndefined()
  disk.durableCount = 1
  expect([log.takeDurable()?.number, log.takeDurable()?.number]).toEqual([1, 2])
})

it('does not wait for the disk when only the commit index has advanced', () => {
  expect(open().persist(1, { term: 0, votedFor: undefined, commit: 5 })).toBe(false)
})

it.each([
  ['a term without a vote', { term: 3, votedFor: undefined, commit: 0 }],
  ['a vote in a term that is stored already', { term: 2, votedFor: 'a', commit: 0 }],
])('waits for the disk after %s', (_, hardState) => {
  const { disk, log, persist } = open()
  persist(1, { term: 2, votedFor: undefined, commit: 0 })
  disk.durableCount = 1
  log.takeDurable()
  expect([persist(2, hardState), log.takeDurable()]).toEqual([true, undefined])
})
