import { silentLogger } from '@cluster/prelude'
import { expect, it } from 'vitest'
import { createTestCluster } from '../../test/test-context.ts'
import { ReadBarrier } from '../consensus/read-barrier.ts'
import { LinearizableReadQueue } from './reads.ts'

function open() {
  const state = { rounds: 0, nowMs: 0, timer: (): void => undefined }
  const answers: string[] = []
  const reads = new LinearizableReadQueue({
    startRound: () => void state.rounds++,
    timers: {
      after: (_, callback) => {
        state.timer = callback
        return () => undefined
      },
    },
    monotonicMs: () => state.nowMs,
    log: silentLogger,
    timeoutMs: 7000,
    countMax: 3,
  })
  const read = (name: string): void => {
    reads.add((failure) => answers.push(`${name} ${failure ?? 'ready'}`))
    reads.flush()
  }
  return { state, answers, reads, read }
}

it('reads that arrive during a round are not answered by it, and share the next one', () => {
  const { state, answers, reads, read } = open()
  for (const name of ['a', 'b', 'c']) read(name)
  reads.onReady()
  expect(answers).toEqual(['a ready'])
  reads.onReady()
  expect([answers, state.rounds]).toEqual([['a ready', 'b ready', 'c ready'], 2])
})

it('the late end of a round whose reads have timed out answers no newer read', () => {
  const { state, answers, reads, read } = open()
  read('a')
  state.nowMs = 7000
  state.timer()
  read('b')
  reads.onReady()
  expect(answers).toEqual(['a timeout'])
})

it('reads fail beyond the limit, and when the replica stops', () => {
  const { answers, reads, read } = open()
  for (const name of ['a', 'b', 'c', 'd']) read(name)
  reads.stop()
  expect(answers).toEqual(['d too-many', 'a stopped', 'b stopped', 'c stopped'])
})

it('queued reads can be answered without a round, and those of a round still wait for it', () => {
  const { state, answers, reads, read } = open()
  for (const name of ['a', 'b']) read(name)
  reads.answerQueued()
  expect(answers).toEqual(['b ready'])
  reads.onReady()
  expect([answers, state.rounds]).toEqual([['b ready', 'a ready'], 1])
})

it('a renewal gets its own answer when an earlier one of its round has timed out', () => {
  const clock = { nowMs: 0, timer: (): void => undefined }
  const renewals = new LinearizableReadQueue<string, number>({
    startRound: () => undefined,
    timers: {
      after: (_, callback) => {
        clock.timer = callback
        return () => undefined
      },
    },
    monotonicMs: () => clock.nowMs,
    log: silentLogger,
    timeoutMs: 7000,
    countMax: 3,
  })
  const answers: unknown[] = []
  for (const id of ['early', 'late']) {
    renewals.add((failure, answer) => answers.push(failure ?? answer), id)
    clock.nowMs += 3500
  }
  renewals.flush()
  clock.timer()
  renewals.onReady([1, 2])
  expect(answers).toEqual(['timeout', 2])
})

it.each([
  ['its own round, once that index is applied', 0, 'confirmed', 9, true],
  ['its own round, before that index is applied', 0, 'confirmed', 8, false],
  ['an earlier round', -1, 'confirmed', 9, false],
  ['a round that has failed', 0, 'failed', 9, false],
] as const)(
  'a read is ready only after its own round is confirmed and applied: %s',
  (_, offset, kind, applied, isReady) => {
    const { raft } = createTestCluster().follower
    const barrier = new ReadBarrier({ raft })
    const read = raft.readIndex() + 1 + offset
    barrier.request()
    barrier.poll(0)
    barrier.onReads([{ kind, read, index: 9 }])
    expect(barrier.poll(applied)).toBe(isReady)
  },
)
