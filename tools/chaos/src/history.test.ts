import { expect, it } from 'vitest'
import {
  checkHistory,
  findLateWrites,
  type KeyVersion,
  longestWriteOutageMs,
  type Operation,
  type OperationResult,
} from './history.ts'

const [a, b] = [
  { value: 'a', index: 1 },
  { value: 'b', index: 2 },
]
const at = (startMs: number, outcome: OperationResult, more: Partial<Operation> = {}): Operation => ({
  ...{ key: 'k', member: 'n1', startMs, endMs: startMs + 5, outcome },
  ...more,
})
const read = (startMs: number, index: number, saw?: KeyVersion) => at(startMs, { kind: 'read', index, saw })
const first = at(0, { kind: 'written', index: 1, saw: undefined }, { value: 'a' })
const second = at(10, { kind: 'written', index: 2, saw: a }, { value: 'b' })
const unanswered = at(10, { kind: 'unknown' }, { value: 'b' })
const refusal = (found: string, expected: string) =>
  at(20, { kind: 'refused', index: 2, found }, { value: 'c', expected })

it.each([
  ['a read beside a write sees the old value or the new one', [second, read(11, 1, a), read(12, 2, b)]],
  ['a write without an answer never happens', [unanswered, read(20, 1, a)]],
  ['a write without an answer happens late', [unanswered, read(20, 1, a), read(30, 2, b)]],
  ['only a refusal shows a write without an answer', [unanswered, refusal('b', 'a')]],
  ['a watch looks into the past', [second, at(20, { kind: 'watched', from: 1, saw: a })]],
])('it is linearizable when %s', (_, rest) => expect(checkHistory([first, ...rest])).toEqual([]))

it.each([
  ['a stale read', [second, read(20, 1, a)], 'missed one that had ended'],
  ['a read that goes back', [unanswered, read(20, 2, b), read(30, 1, a)], 'missed one that had ended'],
  ['a read of the future', [read(1, 2, b), unanswered], 'missed one that had ended'],
  ['a lost write', [second, read(20, 7, a)], 'did not see the last write'],
  ['a lost key', [read(20, 7)], 'did not see the last write'],
  ['two leaders', [second, { ...second, value: 'c' }], 'did not see the last write'],
  ['a write that happens twice', [second, read(20, 3, { value: 'a', index: 3 })], 'applied twice'],
  ['a value from nowhere', [read(20, 2, b)], 'nobody wrote'],
  ['a refused write that happens', [refusal('a', 'x'), read(30, 3, { value: 'c', index: 3 })], 'refused write'],
  ['a wrong refusal', [refusal('a', 'a')], 'comparison'],
  ['a wrong swap', [{ ...second, expected: 'x' }], 'comparison'],
  ['a gap in a watch', [second, at(20, { kind: 'watched', from: 1, saw: b })], 'next change'],
])('%s is found', (_, rest, words) => expect(checkHistory([first, ...rest])[0]).toContain(words))

it.each([
  ['timed out', 2900, 0],
  ['timed out', 3100, 1],
  ['was hung up on', 11_900, 0],
  ['was hung up on', 12_100, 1],
])('a write that %s and overwrites one that began %i ms later counts as %i late writes', (how, delayMs, count) => {
  const failed = at(10, { kind: 'unknown', isTimeout: how === 'timed out' }, { value: 'c' })
  const newer = { ...second, startMs: delayMs, endMs: delayMs + 5 }
  const history = [first, failed, newer, read(20_000, 3, { value: 'c', index: 3 })]
  expect([checkHistory(history), findLateWrites(history).length]).toEqual([[], count])
})

it('a failed write is not late if no newer write precedes it, however late a client sees it', () =>
  expect(findLateWrites([first, unanswered, read(50_000, 1, a), read(60_000, 2, b)])).toEqual([]))

it('only an acknowledged write ends a pause', () => {
  expect(longestWriteOutageMs([first, read(3, 1, a), second], 0, 16)).toBe(10)
  expect(longestWriteOutageMs([first, unanswered], 0, 40)).toBe(35)
})
