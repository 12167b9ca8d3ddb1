import { expect, it } from 'vitest'
import { createWatchBudget, watcherBytesOf } from './watch-budget.ts'

it('a watcher counts as 1 KiB plus its keys', () => expect(watcherBytesOf({ key: 'a', rangeEnd: 'bc' })).toBe(1027))

it('while watchers hold 256 MiB, a further connection gets only 64 KiB', () => {
  const budgetOf = createWatchBudget()
  const greedy = Array.from({ length: 8 }, () => budgetOf({}))
  for (const budget of greedy) expect(budget.take(32 * 2 ** 20)).toBe(true)
  const late = budgetOf({})
  expect(late.take(64 * 1024)).toBe(true)
  expect(late.take(1)).toBe(false)
  greedy[0]?.release(2 ** 20)
  expect(late.take(1)).toBe(true)
})

it('a connection may hold 32 MiB, and a refusal takes nothing', () => {
  const [budgetOf, connection] = [createWatchBudget(), {}]
  const take = (bytes: number): boolean => budgetOf(connection).take(bytes)
  expect([32 * 2 ** 20 + 1, 32 * 2 ** 20 - 1, 1, 1].map(take)).toEqual([false, true, true, false])
  budgetOf(connection).release(2)
  expect([3, 2].map(take)).toEqual([false, true])
})
