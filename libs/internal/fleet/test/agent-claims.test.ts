/**
 * A machine's word about itself never becomes a destination or a right. The keys come from the table of rights, and their
 * fields from the schemas. A new key or field fails here until it is classified.
 */
import { agentUnitReportSchema } from '@cluster/fleet-api'
import type { NameRecord } from '@cluster/rollout'
import { dataInventorySchema, dataReportSchema } from '@cluster/rollout'
import { createPlanner, defaultPolicy, explain } from '@cluster/scheduler'
import { runSync } from '@cluster/scheduler/internal'
import { describe, expect, it } from 'vitest'
import { knownMachines } from '../src/api/inventory.ts'
import { toFleetMachine } from '../src/api/machines.ts'
import { createNamePlanner } from '../src/leader/names/name-planner.ts'
import { locateStoreMembers } from '../src/leader/reboots/store-members.ts'
import { wantedGrants } from '../src/leader/secrets/grant-plan.ts'
import { agentRights } from '../src/registry/agent-rights.ts'
import { toSchedulerState } from '../src/registry/cluster-view.ts'
import { cordonSchema, endedRunSchema, machineSchema, unitStateSchema } from '../src/registry/codec.ts'
import { rebootRequestSchema } from '../src/registry/reboot-codecs.ts'
import { isJsonObject, unitReportSchema } from '../src/registry/stored-value.ts'
import { timerStampSchema } from '../src/registry/timer-codec.ts'
import { boundText, type Keys, unitKeys, viewOf } from './secret-views.ts'
import { machineKeys } from './view-keys.ts'

/** Paths of fields, separated by blanks. */
type Classes = {
  /** Compared with, or replaced by, a fact that the agent cannot write. */
  readonly checked?: string
  /** Believed. It concerns only this machine, the units that it may run, or how long others wait for it. */
  readonly own?: string
  /** Only shown to people. */
  readonly shown?: string
}

const below = (parents: string, fields: string): string =>
  parents
    .split(' ')
    .flatMap((parent) => fields.split(/\s+/).map((field) => `${parent}.${field}`))
    .join(' ')
const reasons = 'reason lastFailure restartLoop start.reason fetch.reason'
const report = {
  checked: below('report', 'ports order'),
  own: below(
    'report',
    `fetch.hash hasEnded health.status inspecting invocation job.kind job.result outdated machineText optionsHash quiesced restarts
    refusedText start.status start.outcome startedAtMs stoppedByTarget timer.nextElapseMs wasStopped ${below(reasons, 'kind')}`,
  ),
  shown: below(
    'report',
    `anonymousVolumes ${below('fileConflicts', 'path checksum record')} health.text ignoredKeys timer.lastTriggerMs ${below(reasons, 'text about line hint log invocation')}`,
  ),
}
const machine = {
  checked: 'id publicIp',
  own: `metadata hostName capabilities.DISABLE_ENGINE seesSlice shutdown stale capacity bootId rebootRefusal
    recipient clusterVersion fault.cause fault.isLasting`,
  shown: `version agent overlayNeedsIpv4 unreached.member unreached.port fault.detail memoryPressure.largest.bytes
    memoryPressure.largest.unit overlay.subnet overlay.unreached.port overlay.unreached.size overlay.unreached.subnet
    resolvesNames overlay.blockingChain leftovers.unit leftovers.processes.pid leftovers.processes.program`,
}
const running = { loadState: 'loaded', activeState: 'active', subState: 'running', report: { ports: { auto: 20_000 } } }

/** The keys of the registry, each with a valid value. A key without a schema holds plain text. */
const claims: Readonly<Record<string, Classes & { readonly schema?: unknown; readonly valid?: object }>> = {
  'FLEET/machines/ID/object': { schema: machineSchema, valid: { id: 'thief', publicIp: '10.0.0.2' }, ...machine },
  'FLEET/duplicates/ID': { schema: machineSchema, valid: { id: 'thief' }, shown: Object.values(machine).join(' ') },
  'FLEET/states/*/ID': {
    schema: unitStateSchema,
    valid: running,
    checked: `machineState.id ${report.checked}`,
    own: `loadState activeState subState unitHash bootId ${report.own}`,
    shown: report.shown,
  },
  'FLEET/job/*/job-state': {},
  'FLEET/job/*/ended': {
    schema: endedRunSchema,
    valid: { machine: 'thief', hash: 'ab' },
    checked: `machine ${report.checked}`,
    own: `bootId hostId hash ${report.own}`,
    shown: report.shown,
  },
  'FLEET/job/*/timer-stamp': {
    schema: timerStampSchema,
    valid: { machine: 'thief', atMs: 1, hasElapsed: true },
    checked: 'machine',
    own: 'atMs hasElapsed',
  },
  'FLEET/data-reports/*/ID': {
    schema: dataReportSchema,
    valid: {},
    checked: 'pause task.id task.phase secretCheck.version verification.id verification.result.snapshot.id',
    own: `hasDiverged run.endedAtMs ${below('run.snapshot task.result.snapshot', 'id atMs bytes data')}`,
    shown: `${below('run.snapshots', 'id atMs bytes data')} ${below('run.failure secretCheck.failure task.result.failure verification.result.failure', 'kind text hint')}
      ${below('verification.result', 'skipped setAside stripped snapshot.atMs snapshot.bytes snapshot.data')} ${below('run.repository', 'isLocal addresses')}
      run.skipped task.result.skipped task.result.setAside task.result.stripped`,
  },
  'FLEET/data-inventories/ID': {
    schema: dataInventorySchema,
    valid: { entries: [] },
    own: below(
      'entries',
      `path unit application hadFiles isForeign hasSetAside ${below('place', 'kind name engine client path')}`,
    ),
  },
  'FLEET/claims/*/ID': {},
  'FLEET/cordon/ID': { schema: cordonSchema, own: 'drain isForced', shown: 'by atMs' },
  'FLEET/reboot/wanted/ID': {
    schema: rebootRequestSchema,
    valid: { source: 'operator', bootId: 'boot', atMs: 1 },
    own: 'source bootId atMs isForced windowOpensAtMs hasBegun',
    shown: 'user problem',
  },
}

/** libs/internal/trust/test/agent-claims.test.ts classifies their fields. */
const otherKeys = ['FLEET-trust/machines/ID', 'OVERLAY/subnets/*']

const entriesOf = (value: unknown) => new Map<string, unknown>(isJsonObject(value) ? Object.entries(value) : [])

/** The paths of all leaves of a valibot schema. */
function fieldsOf(schema: unknown): readonly string[] {
  const parts = entriesOf(schema === unitReportSchema ? agentUnitReportSchema : schema)
  const own = [...entriesOf(parts.get('entries'))].flatMap(([name, field]) => {
    const inner = fieldsOf(field)
    return inner.length === 0 ? name : inner.map((path) => `${name}.${path}`)
  })
  const nested = ['pipe', 'wrapped', 'item', 'options', 'value'].flatMap((part) => parts.get(part) ?? [])
  return [...new Set([...own, ...nested.flatMap(fieldsOf)])]
}

const withField = (json: unknown, [name, ...rest]: readonly string[], value: unknown): unknown =>
  name === undefined
    ? value
    : { ...Object.fromEntries(entriesOf(json)), [name]: withField(entriesOf(json).get(name), rest, value) }

/** `web` runs everywhere. `edge` has a secret, and needs a label that only m1 has. The thief reports both. */
const units = ['web.service', 'edge.service']
const cluster: Keys = {
  ...machineKeys('m1', { hostName: 'm1' }),
  ...machineKeys('thief', { publicIp: '10.0.0.2' }),
  'machines/m1/metadata/edge': 'true',
  'certified/addresses/m1': '10.0.0.1',
  'certified/addresses/thief': '10.0.0.2',
  'certified/required': 'true',
  ...unitKeys('web.service', '[X-Fleet]\nGlobal=true\nPort=http:80 auto:auto\n'),
  ...unitKeys('edge.service', boundText(1, 'Global=true', 'Port=443', 'MachineLabel=edge=true')),
  ...Object.fromEntries(
    units.flatMap((unit) => ['m1', 'thief'].map((id) => [`states/${unit}/${id}`, JSON.stringify(running)])),
  ),
}

type Names = ReadonlyMap<string, NameRecord | undefined>

const planNames = (keys: Keys, stored?: Names) => {
  const view = viewOf({ ...cluster, ...keys })
  const planner = createNamePlanner(view, [])
  const plan = (nowMs = 0, seen = view): Names =>
    runSync(planner.plan({ view: seen, nowMs, storedOf: (name) => stored?.get(name), isLost: () => false }))
  return { view, planner, plan }
}
const honestNames = planNames({}).plan()

/** Every destination and right that the cluster derives from the registry, each as `MACHINE: FACT`. */
function consequencesOf(keys: Keys): readonly string[] {
  const { view, plan } = planNames(keys, honestNames)
  const listed = [...knownMachines(view), ...Array.from(view.machines.values(), toFleetMachine)]
  const { situation } = explain(createPlanner(toSchedulerState(view)), 'edge.service')
  const member = { id: '1', name: 'm1', peerUrls: ['https://10.0.0.1:2380'], leads: true, votes: true }
  return [
    ...[...plan()].flatMap(([name, record]) =>
      (record?.instances ?? []).flatMap(({ machine: id, label, addresses, ports }) => [
        ...ports.map(({ port }) => `${id}: ${name} at ${addresses}:${port}`),
        ...(label === 'm1' ? [`${id}: is m1.${name}`] : []),
      ]),
    ),
    ...listed.flatMap(({ id, primaryIp }) => (primaryIp === '' ? [] : `${id}: listed at ${primaryIp}`)),
    ...(situation.kind === 'global' ? situation.machines : []).map((id) => `${id}: runs edge`),
    ...Array.from(wantedGrants(view, defaultPolicy).values(), (grant) => `${grant.machine}: gets the secret`),
    ...locateStoreMembers(view, [member]).flatMap(({ machines }) => machines.map((id) => `${id}: keeps the store`)),
  ]
}

const ofThief = ['thief: web at 10.0.0.2:80', 'thief: web at 10.0.0.2:20000', 'thief: listed at 10.0.0.2']
const ofMember = consequencesOf({}).filter((fact) => fact.startsWith('m1'))
const lies = [
  '192.0.2.7',
  '127.0.0.1',
  'm1',
  true,
  3333,
  { http: 3333, auto: 22, ssh: 22 },
  { edge: 'true', 'fleet.address': '::1' },
]

it('every key that an agent can write is classified', () => {
  const writable = agentRights.flatMap(({ key, put }) => (put === undefined ? [] : key))
  expect([...Object.keys(claims), ...otherKeys].sort()).toEqual(writable.sort())
})

it('honest machines get their destinations and rights', () =>
  expect(consequencesOf({})).toEqual(
    expect.arrayContaining([
      ...ofThief,
      'm1: edge at 10.0.0.1:443',
      'm1: runs edge',
      'm1: gets the secret',
      'm1: keeps the store',
    ]),
  ))

describe.each(Object.entries(claims))('%s', (pattern, { schema, valid, ...classes }) => {
  it('has only classified fields', () =>
    expect(
      Object.values(classes)
        .flatMap((paths) => paths.split(/\s+/))
        .sort(),
    ).toEqual(fieldsOf(schema).toSorted()))

  it('gives no destination and no right, whatever a field says', () => {
    const values = fieldsOf(schema).flatMap((path) => lies.map((lie) => withField(valid, path.split('.'), lie)))
    const keys = units.map((unit) => pattern.replace('FLEET/', '').replace('ID', 'thief').replace('*', unit))
    for (const text of ['thief', ...values.map((value) => JSON.stringify(value))]) {
      const facts = consequencesOf(Object.fromEntries(keys.map((key) => [key, text])))
      expect(
        facts.filter((fact) => !ofThief.includes(fact)),
        text,
      ).toEqual(ofMember)
    }
  })
})

const [certified, label] = ['certified/addresses/thief', 'machines/thief/metadata/fleet.address']

it.each<[string, Keys, string, boolean]>([
  ['a certificate', {}, '10.0.0.2', true],
  ['no certificate that the CA knows', { [certified]: undefined }, '', true],
  ['a label', { [label]: '192.0.2.7' }, '192.0.2.7', true],
  ['a label that confirms its report', { [label]: '127.0.0.9' }, '127.0.0.9', false],
  ['a label that confirms its certificate', { [label]: '10.0.0.2' }, '10.0.0.2', false],
  ["its predecessor's claim", { 'machines/thief/metadata/inherited~fleet.address': '::1' }, '10.0.0.2', true],
  ["a member's certificate for a host name", { [certified]: 'm2.example.org' }, '127.0.0.9', false],
  ['no CA', { [certified]: undefined, 'certified/required': undefined }, '127.0.0.9', false],
])('the address of a machine with %s', (_, keys, address, isMismatch) => {
  const view = viewOf({ ...cluster, ...machineKeys('thief', { publicIp: '127.0.0.9' }), ...keys })
  expect(knownMachines(view)[1]).toMatchObject({ primaryIp: address, reportedIp: isMismatch ? '127.0.0.9' : undefined })
})

it.each<[string, string, Keys, string]>([
  ['that of its public_ip', '192.0.2.7', {}, '192.0.2.7'],
  ['that of its certificate if it reports none', '', {}, '10.0.0.1'],
  ['not a loopback address', '127.0.0.9', {}, '10.0.0.1'],
  ['in canonical form', 'FD00:0::A', {}, 'fd00::a'],
  ['that of its label', '192.0.2.7', { 'machines/m1/metadata/fleet.address': 'FD00::B' }, 'fd00::b'],
])('the address of a member is %s', (_, publicIp, keys, address) => {
  const member = { 'certified/addresses/m1': '10.0.0.1 member', ...machineKeys('m1', { publicIp }) }
  expect(knownMachines(viewOf({ ...cluster, ...member, ...keys }))[0]?.primaryIp).toBe(address)
})

it('a name follows a new certificate', () => {
  const { planner, plan } = planNames({})
  plan()
  planner.note({ keys: [{ kind: 'certified-address', machine: 'thief' }], units: new Set() })
  expect(plan(1, viewOf({ ...cluster, [certified]: '10.9.0.2' })).get('web')?.instances[1]?.addresses).toEqual([
    '10.9.0.2',
  ])
})

it.each<[string, Keys]>([
  ['is ready', {}],
  ['cannot report', machineKeys('m1', { isStale: true })],
])('a machine whose label was removed leaves the name within 30 s, although it says that it %s', (_, keys) => {
  const { plan } = planNames({ 'machines/m1/metadata/edge': '', ...keys }, honestNames)
  expect(plan().get('edge')?.instances).toHaveLength(1)
  expect(plan(30_000).get('edge')?.instances).toEqual([])
})
