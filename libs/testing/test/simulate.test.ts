import { expect, it } from 'vitest'
import { simulate } from '../src/sim/simulate.ts'

it('forty runs violate no invariant, and reach re-elected leaders and truncated logs', () => {
  const runs = Array.from({ length: 40 }, (_, at) => simulate(at + 1))
  expect(runs.flatMap(({ violation }, at) => (violation === undefined ? [] : `${at + 1}: ${violation}`))).toEqual([])
  expect(runs.flatMap(({ reached }) => reached)).toEqual(
    expect.arrayContaining([
      'a leader of 5 is elected again',
      'an append conflicts with the tail of a log',
      'a leader receives an acknowledgement of an earlier term',
    ]),
  )
})

it('the same seed gives the same run, message by message', () => {
  const run = simulate(3, { isDetailed: true })
  expect(run.transcript.length).toBeGreaterThan(1_000)
  expect(simulate(3, { isDetailed: true })).toEqual(run)
})
