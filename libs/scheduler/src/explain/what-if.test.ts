import { expect, it } from 'vitest'
import { createPlanner } from '../planner.ts'
import { unitFromData } from '../unit-from.ts'
import { explainUnplaced, findWorstMachineLoss, machineLossChanges, whatIf } from './what-if.ts'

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

it.each([
  [{ kind: 'remove-machine', machine: 'typo' }, 'no machine “typo”'],
  [{ kind: 'remove-unit', unit: 'web' }, 'no unit “web”'],
] as const)('a prediction refuses %j, whose target is unknown', (change, message) => {
  const refusal = expect.objectContaining({
    code: 'scheduler/invalid-option',
    message: expect.stringContaining(message),
  })
  expect(() => whatIf(planner.state(), [change])).toThrow(refusal)
  expect(() => explainUnplaced(planner, [change])).toThrow(refusal)
  expect(planner.attempt([change]).tasks).toEqual([])
})

it('a prediction may remove what an earlier change adds, and a lost machine that still has a unit', () => {
  const state = { machines, units: [unitFromData('job', {}, { machine: 'lost' })] }
  const changes = [
    { kind: 'put-machine', machine: { id: 'new' } },
    { kind: 'put-unit', unit: unitFromData('other') },
    { kind: 'remove-unit', unit: 'other' },
    { kind: 'remove-machine', machine: 'new' },
    { kind: 'remove-machine', machine: 'lost' },
  ] as const
  expect(whatIf(state, changes).newlyUnplaced).toEqual([])
})
