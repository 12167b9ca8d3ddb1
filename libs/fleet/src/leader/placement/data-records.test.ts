import { expect, it } from 'vitest'
import { type Keys, unitKeys, viewOf } from '../../../test/secret-views.ts'
import { planDataRecords } from './data-records.ts'

const db = 'db.service'
const home = { [`homes/${db}`]: 'm1' }
const hasBeenOn = (machines: readonly string[], leaving?: string): Keys => ({
  [`data-locations/${db}`]: JSON.stringify({ machines, sinceMs: 1, leaving }),
})
/** A unit that keeps data. `line` goes into [X-Fleet]. */
const placedOn = (machine: string | undefined, line = ''): Keys => ({
  ...unitKeys(db, `[Service]\nStateDirectory=db\n[X-Fleet]\n${line}\n`),
  [`job/${db}/target`]: machine,
})
const plan = (unit: Keys, records: Keys) => planDataRecords(viewOf({ ...unit, ...records }), [db], 1000)

it.each([
  ['has a text without Sticky=', placedOn('m1')],
  ['is unloaded', placedOn(undefined, 'Sticky=yes')],
  ['was placed elsewhere by another writer', placedOn('m2', 'Sticky=yes')],
  ['is destroyed', {}],
])('the home stays when its unit %s', (_, unit) => expect(plan(unit, home)).toEqual([]))

it.each([
  ['moves', hasBeenOn(['m1', 'm2']), ['m1', 'm2', 'm3']],
  ['moves back', hasBeenOn(['m3', 'm2']), ['m2', 'm3']],
  ['moves with --leave-data', hasBeenOn(['m1', 'm2'], 'm2'), ['m3']],
  ['was refused', { ...hasBeenOn(['m1', 'm2']), [`refusals/${db}`]: '{"machines":["m2"]}' }, ['m1', 'm3']],
])('the machines that have its data are recorded when a unit %s', (_, records, machines) => {
  expect(plan(placedOn('m3'), records)).toMatchObject([{ key: 'dataLocations', after: { machines, sinceMs: 1000 } }])
})

it.each([
  ['stays', placedOn('m2')],
  ['is unloaded', placedOn(undefined)],
  ['is destroyed', {}],
])('data that was left behind is remembered when its unit %s', (_, unit) => {
  expect(plan(unit, hasBeenOn(['m1', 'm2']))).toEqual([])
})

it('--leave-data of a move that never happened does not apply to a later failover', () => {
  expect(plan(placedOn('m1'), hasBeenOn(['m1'], 'm1')).map(({ after }) => after)).toEqual([
    { machines: ['m1'], sinceMs: 1 },
  ])
})
