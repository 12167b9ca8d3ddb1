import { expect, it } from 'vitest'
import { type Keys, unitKeys, viewOf } from '../../../test/secret-views.ts'
import { encodeMachine, encodeUnitState, type UnitState } from '../../registry/codec.ts'
import { firstStartOf } from '../../registry/data-copies.ts'
import type { UnitData } from '../../registry/placement-codecs.ts'
import { planDataRecords, unitsWithOwnHome, untilContestedData } from './data-records.ts'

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
const plan = (unit: Keys, records: Keys) =>
  planDataRecords(viewOf({ ...unit, ...records }), [db], 1000).filter(({ key }) => key !== 'unitData')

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

const record = (unit: string, machine: string, more: Partial<UnitData> = {}): Keys => ({
  [`homes/${unit}`]: machine,
  [`unit-data/${unit}`]: JSON.stringify({ current: ['state:db'], ...more }),
})
const sticky = (unit: string, directory = 'db', line = ''): Keys =>
  unitKeys(unit, `[Service]\nStateDirectory=${directory}\n[X-Fleet]\nSticky=yes\n${line}\n`)

it.each([
  ['names the data of a destroyed unit', sticky(db), 'm2'],
  ['names a part of that data', sticky(db, 'db/wal'), 'm2'],
  ['has had other data', { ...sticky(db), ...record(db, 'm1', { current: ['state:x'] }) }, 'm2'],
  ['replaces a unit that is pinned like it', sticky(db, 'db', 'MachineID=m3'), 'm2'],
  ['names other data', sticky(db, 'db2'), undefined],
  ['has a home of its own already', { ...sticky(db), ...home }, undefined],
  ['says Sticky=no', sticky(db, 'db', 'Sticky=no'), undefined],
  ['is global', sticky(db, 'db', 'Global=true'), undefined],
  ['conflicts with the running user', { ...sticky('old.service'), ...sticky(db, 'db', 'Conflicts=old.*') }, undefined],
  [
    'is pinned away from the running user',
    { ...sticky('old.service'), ...sticky(db, 'db', 'MachineID=m3') },
    undefined,
  ],
  ['the running user conflicts with', { ...sticky('old.service', 'db', 'Conflicts=db.*'), ...sticky(db) }, undefined],
  [
    'needs other metadata than the running user',
    { ...sticky('old.service', 'db', 'MachineMetadata=zone=a'), ...sticky(db, 'db', 'MachineMetadata=zone=b') },
    undefined,
  ],
  [
    'needs the same metadata as the running user',
    { ...sticky('old.service', 'db', 'MachineMetadata=zone=a'), ...sticky(db, 'db', 'MachineMetadata=zone=a') },
    'm2',
  ],
])('the new home of a unit that %s', (_, keys, machine) => {
  const writes = plan(keys, record('old.service', 'm2'))
  expect(writes.find(({ key, unit }) => key === 'home' && unit === db)?.after).toBe(machine)
})

it.each([
  ['state:db/wal', 'StateDirectory=db'],
  ['state:db', 'ReadWritePaths=/var/lib/db'],
  ['path:/srv/db', 'BindPaths=/srv/db:/data'],
  ['path:/srv/db', 'ReadWritePaths=/srv/db/wal'],
  ['volume:db', 'ExecStart=podman run -v db:/data db'],
  ['volume:db', 'ExecStart=docker run --mount type=volume,src=db,dst=/data db'],
])('the home of %s becomes that of a new unit with %s', (data, line) => {
  const writes = plan(
    unitKeys(db, `[Service]\n${line}\n[X-Fleet]\nSticky=yes\n`),
    record('old.service', 'm2', { current: [data] }),
  )
  expect(writes.find(({ key, unit }) => key === 'home' && unit === db)?.after).toBe('m2')
})

it('a move takes along the home of a stopped unit with the same data', () => {
  const old = { ...sticky('old.service'), ...record('old.service', 'm1'), 'job/old.service/target-state': 'loaded' }
  expect(unitsWithOwnHome(viewOf({ ...old, ...sticky(db), ...record(db, 'm1') }), db)).toEqual([db, 'old.service'])
})

const reports = (activeState: string, report: UnitState['report']): Keys => ({
  'machines/m1/object': encodeMachine({ id: 'm1', publicIp: '', metadata: {}, engineDisabled: false, version: '' }),
  [`states/${db}/m1`]: encodeUnitState({
    loadState: 'loaded',
    activeState,
    subState: '',
    machine: 'm1',
    hash: '0'.repeat(40),
    report: { invocation: '1'.repeat(32), ...report },
  }),
})
const lacksFile = reports('failed', { reason: { kind: 'missing-file', text: '' } })

it.each([
  ['lacks a file', lacksFile, 'failed'],
  ['runs, and is not ready yet', reports('active', { start: { status: 'pending' } }), 'pending'],
  ['is on a machine that is silent', {}, 'pending'],
  ['has crashed', reports('failed', { reason: { kind: 'exited', text: '' } }), undefined],
  ['has started', reports('active', { start: { status: 'succeeded', outcome: 'up' } }), undefined],
  ['has got another home from an operator', { ...lacksFile, [`homes/${db}`]: 'm2' }, undefined],
  [
    'has a companion with data',
    { ...lacksFile, ...sticky('b.service', 'b', `MachineOf=${db}`), ...record('b.service', 'm1') },
    undefined,
  ],
])(
  'after a failed first start, the home is released only while nothing can have run: the unit %s',
  (_, keys, status) => {
    const failed = record(db, 'm1', { firstStart: { machine: 'm1', status: 'failed' } })
    expect(firstStartOf(viewOf({ ...placedOn('m1', 'Sticky=yes'), ...failed, ...keys }), db)).toBe(status)
  },
)

it.each<[string, Keys]>([
  ['runs', {}],
  ['belongs to another application', { 'job/old.service/target-state': 'loaded', 'job/old.service/app': 'blog' }],
  ['has its data on another machine', { 'job/old.service/target-state': 'loaded', 'homes/old.service': 'm2' }],
])('a move leaves the home of a unit with the same data that %s', (_, keys) => {
  const old = { ...sticky('old.service'), ...record('old.service', 'm1'), ...keys }
  expect(unitsWithOwnHome(viewOf({ ...old, ...sticky(db), ...record(db, 'm1') }), db)).toEqual([db])
})

it.each<[string, Keys, boolean]>([
  ['all its data', {}, true],
  ['only one of two directories', record('old.service', 'm1', { current: ['state:db', 'state:logs'] }), false],
  ['only a part of its directory', record(db, 'm1', { current: ['state:db/wal'] }), false],
  ['data of that name on another machine', { [`homes/${db}`]: 'm2' }, false],
  ['all but its earlier data', record('old.service', 'm1', { former: [{ data: 'state:x', machine: 'm3' }] }), false],
  ['all its data while it is only unreadable', { 'job/old.service/object': '{' }, false],
])('a destroyed unit loses its home only with its last data: another unit has %s', (_, keys, isReleased) => {
  const writes = plan({ ...sticky(db), ...record(db, 'm1'), ...record('old.service', 'm1') }, keys)
  expect(writes.some(({ key, unit }) => key === 'home' && unit === 'old.service')).toBe(isReleased)
})

it.each<[string, Keys, string, number]>([
  ['the same data', sticky('b.service'), 'm2', 1],
  ['the same data as its second directory', sticky('b.service', 'other db'), 'm2', 1],
  ['the second directory of the first', sticky('b.service', 'logs'), 'm2', 1],
  ['a part of that data', sticky('b.service', 'db/wal'), 'm2', 1],
  ['the same data, without Sticky=', unitKeys('b.service', '[Service]\nStateDirectory=db\n'), 'm2', 1],
  ['the same data on the same machine', sticky('b.service'), 'm1', 2],
  ['other data', sticky('b.service', 'other'), 'm2', 2],
  ['a copy of its own', sticky('b.service', 'db', `Conflicts=${db}`), 'm2', 2],
  ['Sticky=no', sticky('b.service', 'db', 'Sticky=no'), 'm2', 2],
])('one round gives new data one home: a second unit has %s', (_, keys, second, count) => {
  const schedule = (unit: string, machine: string) =>
    ({ kind: 'schedule', unit, machine, reason: { kind: 'inactive' } }) as const
  const view = viewOf({ ...sticky(db, 'db logs'), ...keys })
  expect(untilContestedData(view, [schedule(db, 'm1'), schedule('b.service', second)])).toHaveLength(count)
})
