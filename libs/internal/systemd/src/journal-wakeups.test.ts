import { utimes } from 'node:fs'
import { expect, it, onTestFinished, vi } from 'vitest'
import { wakeJournalFollowers } from './journal-wakeups.ts'

vi.mock('node:fs', () => ({ utimes: vi.fn() }))

it('one timer wakes all followers, and none runs after the last has gone', () => {
  vi.useFakeTimers()
  onTestFinished(() => void vi.useRealTimers())
  const [first, second] = [wakeJournalFollowers(), wakeJournalFollowers()]
  vi.advanceTimersByTime(100)
  first[Symbol.dispose]()
  vi.advanceTimersByTime(100)
  expect(utimes).toHaveBeenCalledTimes(4)
  second[Symbol.dispose]()
  expect(vi.getTimerCount()).toBe(0)
})
