import { describe, expect, it } from 'vitest'
import { createLogFlushWaiter } from './flush-wait.ts'
import { createPipelineMemory, recordFlushSample } from './pipeline-memory.ts'
import { createThreadWaker } from './wake.ts'

function setUp() {
  const memory = createPipelineMemory({ proposalsBytes: 4096, appendsBytes: 4096, committedBytes: 4096 }, 'shared')
  const log: { oldest?: number; isDurable: () => boolean } = { isDurable: () => false }
  const wait = createLogFlushWaiter(memory, { oldest: () => log.oldest, isOldestDurable: () => log.isDurable() })
  const noteFlush = (ms: number): void =>
    recordFlushSample(new Float32Array(memory.flushes), new Int32Array(memory.control), {
      seconds: ms / 1000,
      entries: 1,
    })
  return { memory, log, wait, noteFlush }
}

describe('the wait for a flush', () => {
  it('happens only for a pending write, and only if the latest flush was fast', () => {
    const { log, wait, noteFlush } = setUp()
    noteFlush(1)
    expect(wait.isWorthwhile()).toBe(false)
    log.oldest = 1
    expect(wait.isWorthwhile()).toBe(true)
    noteFlush(20)
    expect(wait.isWorthwhile()).toBe(false)
    noteFlush(1)
    expect(wait.isWorthwhile()).toBe(true)
  })

  it('ends although the disk hangs, and is not repeated for the same write', () => {
    const { log, wait } = setUp()
    log.oldest = 1
    wait.block()
    expect(wait.isWorthwhile()).toBe(false)
    log.oldest = 2
    expect(wait.isWorthwhile()).toBe(true)
  })

  it('takes the signal of the log thread, which otherwise goes to the event loop', () => {
    const { memory, log, wait } = setUp()
    const { signal } = createThreadWaker(memory.flushWord, memory.consensusWord)
    const loopSleeps = new Int32Array(memory.consensusWord).fill(1)
    log.isDurable = () => {
      signal()
      return false
    }
    wait.block()
    expect(loopSleeps[0]).toBe(1)
    signal()
    expect(loopSleeps[0]).toBe(0)
  })
})
