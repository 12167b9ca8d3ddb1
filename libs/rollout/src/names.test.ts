import { describe, expect, it } from 'vitest'
import {
  joinName,
  type MemberReport,
  type NamedUnit,
  type NameMachine,
  type NameRecord,
  nameOfUnit,
  planName,
  servesName,
  splitName,
} from './names.ts'

type Reports = Readonly<Record<string, MemberReport['status'] | 'absent'>>

const unit = (
  name: string,
  machines: readonly string[],
  reports: Reports,
  more: Partial<NamedUnit> = {},
): NamedUnit => ({
  name,
  application: undefined,
  kind: 'scheduled',
  machines,
  portsOn: () => [{ name: 'http', port: 'auto', protocol: 'tcp' }],
  reportOn(id) {
    const status = reports[id]
    return status === undefined || status === 'absent' ? status : { status, ports: { http: 20_000, other: 22 } }
  },
  ...more,
})
const ready = (name: string, machine = 'a', more: Partial<NamedUnit> = {}) =>
  unit(name, [machine], { [machine]: 'ready' }, more)
const global = (ids: readonly string[], more: Partial<NamedUnit> = {}) =>
  unit('edge.service', ids, Object.fromEntries(ids.map((id) => [id, 'ready'])), { kind: 'global', ...more })

const plan = (units: readonly NamedUnit[], stored?: NameRecord, machines: Record<string, Partial<NameMachine>> = {}) =>
  planName(units, stored, (id) => ({
    status: 'up',
    address: '10.0.0.1',
    label: id,
    isLabelShared: false,
    ...machines[id],
  }))
const summary = (record: NameRecord | undefined) =>
  record?.members.map(({ label, machine, status }) => `${label} ${machine} ${status}`)

it.each([
  ['web@2.service', 'web'],
  ['My_App.v2.service', 'my-app-v2'],
  ['_x_.socket', 'x'],
  [`${'a'.repeat(80)}.service`, 'a'.repeat(63)],
])('%s has the name %s', (name, expected) => expect(nameOfUnit(name)).toBe(expected))

describe('a ready member', () => {
  const stored = plan([ready('web@1.service')])

  it('has only the ports that its unit declares', () =>
    expect(stored?.members[0]?.ports).toEqual([{ name: 'http', port: 20_000, protocol: 'tcp' }]))

  it.each<[string, readonly string[], Reports, NameMachine['status'], readonly string[]]>([
    ['stays without a report', ['a'], {}, 'up', ['1 a ready']],
    ['stays while its machine is missing', ['a'], {}, 'missing', ['1 a ready']],
    ['keeps only its label when its machine is lost', ['a'], {}, 'lost', ['1 a unready']],
    ['leaves when it is reported as not ready', ['a'], { a: 'unready' }, 'up', ['1 a unready']],
    ['drains while it is stopped', ['a'], { a: 'stopping' }, 'up', ['1 a draining']],
    ['drains on its old machine during a move', ['b'], { a: 'stopping', b: 'unready' }, 'up', ['1 a draining']],
    ['is on its new machine when it has stopped', ['b'], { a: 'absent', b: 'unready' }, 'up', ['1 b unready']],
    ['follows a failover', ['b'], {}, 'missing', ['1 b unready']],
    ['ignores the report of a machine that it is not on', ['a'], { a: 'unready', c: 'ready' }, 'up', ['1 a unready']],
    ['is removed when it is unloaded', [], { a: 'absent' }, 'up', []],
  ])('%s', (_, machines, reports, status, expected) =>
    expect(summary(plan([unit('web@1.service', machines, reports)], stored, { a: { status } }))).toEqual(expected),
  )

  it('stays while its text cannot be read', () =>
    expect(plan([unit('web@1.service', [], {}, { kind: 'unreadable' })], stored)).toEqual(stored))

  it.each(['', 'example.org', '10.0.0.256', '10.0.0.1.', '1::2::3', 'fe80::1%eth0'])(
    'is not ready with the address "%s"',
    (address) =>
      expect(plan([ready('web@1.service')], stored, { a: { address } })?.members).toMatchObject([
        { addresses: [], status: 'unready' },
      ]),
  )
})

it('a draining member serves only while no other is ready', () => {
  const stored = plan([ready('web@1.service'), ready('web@2.service', 'b')])
  const serving = (other: MemberReport['status']) => {
    const units = [unit('web@1.service', ['a'], { a: 'stopping' }), unit('web@2.service', ['b'], { b: other })]
    const members = plan(units, stored)?.members ?? []
    return members.filter(servesName(members)).map(({ label }) => label)
  }
  expect([serving('ready'), serving('unready')]).toEqual([['2'], ['1']])
})

it('a machine cannot take the label of another by claiming its host name, or its fallback', () => {
  const shared = { label: 'node1', isLabelShared: true }
  const stored = plan([global(['b'])], undefined, { b: { label: 'node1' } })
  const attacked = plan([global(['a', 'b'])], stored, { a: shared, b: shared })
  expect(summary(attacked)).toEqual([expect.stringMatching(/^node1-[\da-f]{12} a ready$/), 'node1 b ready'])
  expect(summary(plan([global(['a'])], undefined, { a: shared }))).not.toEqual(['node1 a ready'])
  const label = attacked?.members[0]?.label ?? ''
  const imitated = plan([global(['a', 'b', 'c'])], attacked, { a: shared, b: shared, c: { label } })
  expect(imitated?.members.filter((member) => member.label === label)).toMatchObject([{ machine: 'a' }])
})

it('the group that has a name keeps it, and shares it only within its application', () => {
  const shop = { application: 'shop' }
  const stored = plan([ready('web.service', 'a', shop)])
  const units = [ready('Web.socket', 'c'), ready('web.service', 'a', shop), ready('web@1.service', 'b', shop)]
  const shared = plan(units, stored)
  expect(shared).toMatchObject({ groups: ['web.service', 'web@.service'], conflicts: ['Web.socket'] })
  expect(summary(shared)).toEqual(['1 a ready', expect.stringMatching(/^1-\w+ b ready$/)])
})

it('a name with a thousand members has small pages, of which one change rewrites one', () => {
  const ids = Array.from({ length: 1000 }, (_, at) => `${at}`.padStart(32, '0'))
  const pagesOf = (record: NameRecord | undefined, stored = new Map<number, NameRecord>()) =>
    new Map(splitName(record ?? { groups: [], members: [] }, stored))
  const pages = pagesOf(plan([global(ids)]))
  expect(Math.max(...Array.from(pages.values(), (page) => JSON.stringify(page).length))).toBeLessThan(20_000)
  expect(joinName(pages).members).toHaveLength(1000)
  const next = pagesOf(plan([global(ids)], joinName(pages), { [ids[500] ?? '']: { status: 'lost' } }), pages)
  expect([...next].filter(([at, page]) => JSON.stringify(page) !== JSON.stringify(pages.get(at)))).toHaveLength(1)
})
