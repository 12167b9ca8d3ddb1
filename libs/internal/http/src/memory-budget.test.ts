import { describe, expect, it } from 'vitest'
import { MemoryBudget, type MemoryBudgetConsumer } from './memory-budget.ts'

describe('a budget of memory for all clients', () => {
  const start = (sizeBytesMax: number) => {
    const budget = new MemoryBudget(sizeBytesMax)
    const gone: string[] = []
    const holder = (name: string): MemoryBudgetConsumer => ({ evict: () => gone.push(name) })
    return { budget, gone, holder }
  }

  it('evicts the holders that have held memory longest', () => {
    const { budget, gone, holder } = start(100)
    const [first, second, third] = [holder('first'), holder('second'), holder('third')]
    budget.hold(first, 40)
    budget.hold(second, 40)
    budget.hold(first, 50)
    expect([budget.sizeBytes, gone]).toEqual([90, []])
    budget.hold(third, 20)
    expect([budget.sizeBytes, gone]).toEqual([60, ['first']])
    budget.leave(second)
    budget.hold(second, 80)
    budget.hold(second, 81)
    expect([budget.sizeBytes, gone]).toEqual([81, ['first', 'third']])
    budget.hold(second, 101)
    expect([budget.sizeBytes, gone]).toEqual([0, ['first', 'third', 'second']])
  })

  it('counts a shared buffer once', () => {
    const { budget, gone, holder } = start(100)
    const [event, other] = [new Uint8Array(60), new Uint8Array(60)]
    const readers = Array.from({ length: 5 }, (_, at) => holder(`reader ${at}`))
    for (const reader of readers) budget.hold(reader, 1, event.subarray(10))
    expect([budget.sizeBytes, gone]).toEqual([65, []])
    // Room for another event is there only when all who hold the first one have gone.
    budget.hold(holder('newcomer'), 0, other)
    expect([budget.sizeBytes, gone.length]).toEqual([60, 5])
  })
})
