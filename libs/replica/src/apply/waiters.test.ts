import { describe, expect, it } from 'vitest'
import { ProposalWaiters } from './waiters.ts'

const ignore = (): void => undefined
const command = 'anything'

describe('writes that wait', () => {
  it('are bounded by what their values take, too, however they end', () => {
    const waiters = new ProposalWaiters(16, 1000, ignore)
    const add = (valueBytes: number): void => waiters.add({ command, timeMs: 0, valueBytes, settle: ignore })
    add(999)
    expect(waiters.isFull).toBe(false)
    add(5000)
    expect([waiters.count, waiters.isFull]).toEqual([2, true])
    waiters.withdraw(1, 'too-large')
    expect(waiters.isFull).toBe(false)
    add(1000)
    waiters.take(0)
    expect(waiters.isFull).toBe(true)
    waiters.expire(0)
    // Told, but it may still be applied: its command stays.
    expect(waiters.isFull).toBe(true)
    waiters.failAll('stopped')
    expect([waiters.count, waiters.isFull]).toEqual([0, false])
  })
})
