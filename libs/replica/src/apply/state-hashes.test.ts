import { expect, it } from 'vitest'
import { StateHashChecker } from './state-hashes.ts'

const voters = ['a', 'b', 'c']

function hashed(state: string, { index = 7, version = 1 } = {}): StateHashChecker {
  const parts = () => [...state].map((letter) => Buffer.from(letter))
  const hashes = new StateHashChecker({ version, parts }, { nextTurn: (callback) => callback() })
  hashes.begin(index)
  return hashes
}

/** Member a, when it has heard the others. */
function among(a: StateHashChecker, others: Readonly<Record<string, StateHashChecker>>) {
  for (const [member, { own }] of Object.entries(others)) if (own !== undefined) a.hear(member, own)
  return [Object.values(a.compare('a', voters)).join(), a.comparedIndex]
}

it('a member that the majority contradicts ends, and the majority names it (docs/rules/raft.md §9.5)', () => {
  expect(() => among(hashed('xb'), { b: hashed('ab'), c: hashed('ab') })).toThrow(/differs .* after entry 7/)
  expect(among(hashed('ab'), { b: hashed('ab'), c: hashed('xb') })).toEqual([
    expect.stringMatching(/^member c .* replace/),
    7,
  ])
})

it('without a majority of voters nobody ends', () => {
  const undecided = [expect.stringContaining('no majority'), 0]
  expect(among(hashed('x'), { b: hashed('y'), c: hashed('z') })).toEqual(undecided)
  expect(among(hashed('x'), { b: hashed('y'), learner: hashed('y') })).toEqual(undecided)
})

it.each([{ index: 8 }, { version: 2 }])('hashes with %o are not compared', (other) => {
  expect(among(hashed('x'), { b: hashed('y', other), c: hashed('y', other) })).toEqual(['', 0])
})

it('a hash is due at the first command of a process and of five minutes, also when times go back a little', () => {
  const hashes = hashed('')
  const due = [1, 299_999, 300_000, 299_998, 300_001].map((timeMs) => hashes.isDue(5, timeMs))
  expect([due, hashes.isDue(0, 300_002)]).toEqual([[true, false, true, false, false], true])
})

it.each(['ab', 'abcd'])('half of the voters %s are no majority against the other half', (all) => {
  const hashes = hashed('x')
  for (const member of all.slice(all.length / 2)) hashes.hear(member, hashed('y').own ?? expect.fail())
  expect([hashes.compare('a', [...all]), hashes.comparedIndex]).toEqual([
    { state: expect.stringContaining('no majority') },
    0,
  ])
})
