import { expect, it } from 'vitest'
import { createPlanner } from '../planner.ts'
import { unitFromData } from '../unit-from.ts'
import { explainUnplaced, findWorstMachineLoss, machineLossChanges } from './what-if.ts'

const machines = ['a', 'b'].map((zone) => ({ id: `m-${zone}`, metadata: { zone } }))
const planner = createPlanner({
  machines,
  units: [
    unitFromData('db.service', { metadata: { disk: 'ssd' } }),
    unitFromData('web.service', { metadata: { zone: 'a' } }),
  ],
})

it('a loss tells which units had no place even before it', () => {
  const { failing, total, worst, unplacedBefore } = findWorstMachineLoss(planner)
  expect({ failing, total, worst: worst?.machines, unplacedBefore }).toEqual({
    failing: 1,
    total: 2,
    worst: ['m-a'],
    unplacedBefore: ['db.service'],
  })
})

it('tells why units have no place, now and after a loss, and stays as it was', () => {
  const summaries = explainUnplaced(planner).map(({ unit, lines }) => [unit, lines[1]])
  expect(summaries).toEqual([['db.service', 'm-a: metadata disk=ssd is required, the machine has no disk']])
  const after = explainUnplaced(planner, machineLossChanges(['m-a']))
  expect(after.map(({ unit, machines: left }) => [unit, left.map(({ verdict }) => verdict.kind)])).toEqual([
    ['db.service', ['metadata']],
    ['web.service', ['metadata']],
  ])
  expect(planner.placeOf('web.service')).toBe('m-a')
})

it('answers for a cluster without machines', () => {
  const { total, worst } = findWorstMachineLoss(createPlanner({ machines: [], units: [] }))
  expect([total, worst]).toEqual([0, undefined])
})

it('answers as after the changes during an inspection, and as before afterwards', () => {
  const read = () => [planner.isUnplaced('web.service'), planner.ableToRun('web.service').length]
  expect(planner.inspect(machineLossChanges(['m-a']), read)).toEqual([true, 1])
  expect(read()).toEqual([false, 2])
})

it('simulates the loss of each zone, or of each pair, from a state', () => {
  const state = { ...planner.state(), machines: [...machines, { id: 'm-c', metadata: { zone: 'a' } }] }
  expect(findWorstMachineLoss(state)).toMatchObject({ total: 3, failing: 0 })
  expect(findWorstMachineLoss(state, { count: 2 })).toMatchObject({ total: 3, failing: 1 })
  expect(findWorstMachineLoss(state, { per: 'zone' })).toMatchObject({ total: 2, worst: { machines: ['m-a', 'm-c'] } })
})
