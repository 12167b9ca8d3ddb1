import { describe, expect, it, onTestFinished, vi } from 'vitest'
import type { PipelineStage } from './part.ts'
import { runStageOnEventLoop } from './run-part.ts'
import { createFutexWord, createThreadWaker } from './wake.ts'

/** Runs a part whose work is a queue of callbacks. `sleepMs` is an hour, so a lost wake-up makes the test time out. */
function start(
  overrides: Partial<PipelineStage> = {},
  flushWait = { isWorthwhile: () => false, block: (): void => undefined },
) {
  const queue: (() => void)[] = []
  const memory = createFutexWord()
  let isOver = false
  let notifyInput = (): void => undefined
  const part: PipelineStage = {
    step: () => {
      const work = queue.shift()
      work?.()
      return work !== undefined
    },
    hasWork: () => queue.length > 0,
    sleepMs: () => 3_600_000,
    ...overrides,
    get isOver() {
      return isOver
    },
  }
  const ended = runStageOnEventLoop(part, memory, {
    flushWait,
    onInput: (callback) => {
      notifyInput = callback
    },
  })
  const finish = (): void => {
    isOver = true
  }
  return { queue, ended, finish, notifyInput, signal: createThreadWaker(memory).signal }
}

describe('runStageOnEventLoop', () => {
  it('steps for signals and for socket input, in any order', async () => {
    const { queue, ended, finish, notifyInput, signal } = start()
    for (const wake of [signal, notifyInput, notifyInput, signal, signal]) {
      await new Promise<void>((resolve) => {
        queue.push(resolve)
        wake()
      })
    }
    queue.push(finish)
    signal()
    await expect(ended).resolves.toBeUndefined()
  })

  it('keeps a deadline that is earlier than the one it already waits for', async () => {
    let sleepMs = 3_600_000
    const { queue, ended, finish, notifyInput } = start({ sleepMs: () => sleepMs })
    await new Promise<void>((resolve) => {
      queue.push(resolve)
      sleepMs = 1
      notifyInput()
    })
    queue.push(finish)
    await expect(ended).resolves.toBeUndefined()
  })

  it('steps at a deadline that input has postponed, and not at the former one', async () => {
    vi.useFakeTimers()
    onTestFinished(() => void vi.useRealTimers())
    const stepsAtMs = new Set<number>()
    const step = (): boolean => {
      stepsAtMs.add(performance.now())
      return false
    }
    const { ended, finish, notifyInput } = start({ step, sleepMs: () => 700 })
    await vi.advanceTimersByTimeAsync(500)
    notifyInput()
    await vi.advanceTimersByTimeAsync(600)
    expect([...stepsAtMs]).toEqual([0, 500])
    finish()
    await vi.advanceTimersByTimeAsync(110)
    await expect(ended).resolves.toBeUndefined()
  })

  it.each([100, Number.POSITIVE_INFINITY])(
    'lets the event loop run while work never ends (sleepMs %d)',
    async (sleepMs) => {
      const { ended, finish } = start({ step: () => true, sleepMs: () => sleepMs })
      setImmediate(finish)
      await expect(ended).resolves.toBeUndefined()
    },
  )

  it('blocks for a flush only after the frames of its turn are written, and steps afterwards', async () => {
    const order: string[] = []
    const block = (): void => {
      order.push('block')
      queue.push(finish)
    }
    const { queue, ended, finish, notifyInput } = start({}, { isWorthwhile: () => order.length === 1, block })
    queue.push(() => {
      order.push('step')
      process.nextTick(() => order.push('write'))
    })
    notifyInput()
    await ended
    expect(order).toEqual(['step', 'write', 'block'])
  })

  it('does not wait while steps find work, even if its time for blocking has run out', async () => {
    const { queue, ended, finish, signal } = start({ hasWork: () => false, sleepMs: () => Number.POSITIVE_INFINITY })
    const slowStep = (): void => void Atomics.wait(new Int32Array(createFutexWord()), 0, 0, 15)
    queue.push(...Array.from({ length: 18 }, () => slowStep), finish)
    signal()
    await expect(ended).resolves.toBeUndefined()
  })

  it('rejects with the error of a step', async () => {
    const { queue, ended, notifyInput } = start()
    queue.push(() => {
      throw new Error('broken')
    })
    notifyInput()
    await expect(ended).rejects.toThrow('broken')
  })
})
