import { expect, it } from 'vitest'
import { simulate } from '../src/sim/simulate.ts'

it('forty lives keep every promise', () => {
  const broken = Array.from({ length: 40 }, (_, at) => at + 1).flatMap((seed) => {
    const { broken: promise } = simulate(seed)
    return promise === undefined ? [] : [`${seed}: ${promise}`]
  })
  expect(broken).toEqual([])
})

it.each([
  [2959, 'late votes elect a leader of a term that is over'],
  [3067, 'a change adds a stopped server after the storm, and nobody leads'],
])('seed %i keeps every promise: %s', (seed) => {
  expect(simulate(seed).broken).toBeUndefined()
})

it('the same seed lives the same life, message by message', () => {
  const life = simulate(7, { isDetailed: true })
  expect(life.transcript.length).toBeGreaterThan(1_000)
  expect(simulate(7, { isDetailed: true })).toEqual(life)
})
