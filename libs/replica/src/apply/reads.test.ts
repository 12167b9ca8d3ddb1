import { silentLogger } from '@cluster/prelude'
import { expect, it } from 'vitest'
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
