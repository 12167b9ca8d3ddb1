import { expect, it } from 'vitest'
import { type Change, countNextBatch } from './mirror-queue.ts'

/** `a1` is a change of the key `a` at revision 1. */
const changes = (text: string, valueBytes = 1): Change[] =>
  text.split(' ').map(([key = '', revision]) => ({
    key: Buffer.from(key),
    revision: Number(revision),
    value: Buffer.alloc(valueBytes),
  }))
const many = (revisionAt: (at: number) => number): Change[] =>
  Array.from({ length: 200 }, (_, at) => ({ key: Buffer.of(at), revision: revisionAt(at), value: undefined }))

it.each([
  ['joins revisions', changes('a1 b2 c3'), undefined, 3],
  ['ends before the revision that repeats a key', changes('a1 b2 c3 a3'), undefined, 2],
  ['ends at the last wanted revision', changes('a1 b2 c2 d3'), 2, 3],
  ['is empty after that revision', changes('a3'), 2, 0],
  ['ends before the revision that exceeds the size', changes('a1 b2 c2', 400_000), undefined, 1],
  ['has a change that exceeds the size alone', changes('a1 b2', 1_400_000), undefined, 1],
  ['ends before the revision that exceeds the operations', many((at) => Math.floor(at / 50)), undefined, 100],
  ['splits a revision that exceeds them alone', many(() => 1), undefined, 128],
])('a transaction of the mirror %s', (_, queue, revisionMax, count) =>
  expect(countNextBatch(queue, revisionMax)).toBe(count),
)
