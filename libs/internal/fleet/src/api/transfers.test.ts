/** What each phase of a move or a restore forbids. apps/fleetctl/test/transfers.test.ts has whole transfers. */
import { type BackupRecord, type Proposal, type Transfer, transferPhases } from '@cluster/rollout'
import { describe, expect, it } from 'vitest'
import { boundText, unitKeys, viewOf } from '../../test/secret-views.ts'
import type { ClusterView } from '../registry/cluster-view.ts'
import type { ApiContext } from './context.ts'
import { removeDataCopies } from './data-copies.ts'
import { trySilentHome } from './silent-home.ts'
import { cancelTransfer, destroyRefusal, startTransfer, transferRefusals } from './transfers.ts'

const unit = 'db.service'
const signal = new AbortController().signal
const stored = viewOf(unitKeys(unit, '[Service]\nExecStart=/bin/db\nStateDirectory=db\n[X-Fleet]\nPort=5432\n'))

function viewWith(transfer: Partial<Transfer>): ClusterView {
  const record: BackupRecord = {
    set: {
      ...{ application: 'shop', unit, units: [unit], writers: [unit] },
      ...{ places: [], excluded: [], schedule: 'daily', mode: 'stop', keep: {}, pauseMs: 1000 },
    },
    sinceMs: 0,
    copies: [],
    transfer: {
      ...{ id: '1', kind: 'restore', phase: 'stage', sinceMs: 0, secret: { sha256: '', version: 1, only: [] } },
      ...{ from: 'm1', to: 'm2', ...transfer },
    },
  }
  return { ...stored, records: { ...stored.records, backup: new Map([['fleet-backup-db.service', record]]) } }
}

/** The kind of the refusal of `data cancel --dry-run`, or `canceled`. */
async function cancel(transfer: Partial<Transfer>): Promise<string | undefined> {
  const context = { readView: async () => viewWith(transfer), nowMs: () => 0 }
  const call = { name: unit, input: { isDryRun: true }, user: 'ann', signal, noteRequest: () => undefined }
  const reply = await cancelTransfer(
    context as unknown as ApiContext,
    call as unknown as Parameters<typeof cancelTransfer>[1],
  )
  const { refusals, transfer: after } = reply as unknown as { refusals?: { kind: string }[]; transfer?: Transfer }
  return refusals?.[0]?.kind ?? after?.failure?.kind
}

const cancellations: Record<Transfer['phase'], string> = {
  live: 'canceled',
  check: 'canceled',
  stage: 'canceled',
  admission: 'canceled',
  final: 'canceled',
  install: 'canceled',
  switch: 'data-arrived',
  trial: 'data-arrived',
  inspect: 'data-arrived',
  recall: 'data-arrived',
  return: 'data-arrived',
  done: 'no-transfer',
  failed: 'no-transfer',
}

describe.each(transferPhases)('in the phase %s', (phase) => {
  const expected = cancellations[phase]

  it('a transfer can be canceled only while its home has all the data', async () => {
    for (const kind of ['move', 'restore'] as const) expect(await cancel({ kind, phase })).toBe(expected)
    expect(await cancel({ phase, keepsStopped: true })).toBe(expected === 'canceled' ? 'no-way-back' : expected)
    expect(await cancel({ phase, to: 'm1' })).toBe(phase === 'install' ? 'no-way-back' : expected)
  })

  it('a revision may remove the unit only if its data is at rest and complete', () => {
    const empty: Proposal = { revision: { groups: [], sources: [] }, scale: {} }
    const isRefused = (more: Partial<Transfer>) =>
      transferRefusals('shop', empty, viewWith({ phase, ...more })).length > 0
    expect([{ kind: 'move' } as const, {}, { keepsStopped: true } as const].map(isRefused)).toEqual([
      expected !== 'no-transfer',
      expected !== 'no-transfer',
      phase !== 'done',
    ])
  })

  it('destroy is refused only if the data may be half replaced', () => {
    const isRefused = (more: Partial<Transfer>) => destroyRefusal('shop', viewWith({ phase, ...more })) !== undefined
    expect([{}, { to: 'm1' }, { keepsStopped: true } as const].map(isRefused)).toEqual([
      phase === 'switch',
      phase === 'switch' || phase === 'install',
      phase !== 'done',
    ])
    expect(destroyRefusal('wiki', viewWith({ phase, keepsStopped: true }))).toBeUndefined()
  })
})

describe.each(['accepted', 'reset'])('a silent home that has %s a connection', (answer) => {
  it.each([22, 2380, 5432])('on only the port %i keeps its data, unless the request is forced', async (open) => {
    const view = {
      ...stored,
      records: { ...stored.records, machineRecord: new Map([['m1', { publicIp: '10.0.0.1' }]]) },
    }
    const context = {
      registry: { names: { readAll: async () => new Map() } },
      probePort: async ({ port }: { readonly port: number }) => (port === open ? answer : 'none'),
    }
    const ask = (isForced: boolean) =>
      trySilentHome(
        context as unknown as ApiContext,
        view as unknown as ClusterView,
        { unit, units: [unit], home: 'm1', isForced },
        signal,
      )
    expect(await ask(false)).toMatchObject({ error: { refusals: [{ kind: 'home-answers' }] } })
    expect(await ask(true)).toMatchObject({ value: open === 5432 && answer === 'accepted' ? 'unit' : 'machine' })
  })
})

const dataText = '[Service]\nExecStart=/bin/db\nStateDirectory=db\n[X-Fleet]\n'
const place = { kind: 'state', name: 'db' } as const

type Facts = {
  /** The texts of units, and where they are placed. */
  readonly units?: Readonly<Record<string, readonly [text: string, machine?: string]>>
  /** Records of the registry, by their kind and name. */
  readonly records?: Readonly<Record<string, Readonly<Record<string, unknown>>>>
  readonly transfer?: Partial<Transfer>
  readonly view?: object
}

/** `db.service` runs at its home m1, and m2 has an older copy of its data. */
function viewWithCopy({ units, records, transfer, view }: Facts): ClusterView {
  const job = 'fleet-backup-db.service'
  const all = Object.entries({
    [unit]: [`${dataText}Sticky=yes`, 'm1'] as const,
    [job]: [boundText(1), 'm1'] as const,
    ...units,
  })
  const keys = all.map(([name, [text, machine]]) => ({ ...unitKeys(name, text), [`job/${name}/target`]: machine }))
  const read = viewOf(Object.assign({}, ...keys))
  const record = viewWith({ phase: 'done', ...transfer }).records.backup.get(job)
  const added = Object.entries({
    home: { [unit]: 'm1' },
    backup: { [job]: { ...record, set: { ...record?.set, places: [{ place, excludes: [] }] } } },
    dataInventory: { m2: { entries: [{ place, unit, application: 'shop', hadFiles: true }] } },
    ...records,
  }).map(([kind, byName]) => [kind, new Map(Object.entries(byName))])
  const machines = new Map(['m1', 'm2'].map((id) => [id, { id, effectiveMetadata: {} }]))
  return Object({ ...read, machines, records: { ...read.records, ...Object.fromEntries(added) }, ...view })
}

const callWith = (input: object) =>
  Object({
    name: unit,
    input,
    signal,
    noteChange: () => undefined,
    noteRequest: () => undefined,
    whileIdle: (waiting: unknown) => waiting,
  })

describe('a request for a transfer', () => {
  async function outcomeOf(input: object, facts: Facts): Promise<string | undefined> {
    const registry = { applications: { read: async () => ({ revisions: new Map() }) } }
    const context = Object({ readView: async () => viewWithCopy(facts), registry, nowMs: () => 0 })
    const reply = Object(await startTransfer(context, callWith({ ...input, isDryRun: true })))
    return reply.refusals?.[0]?.kind ?? reply.transfer?.phase
  }

  it.each(transferPhases)('replaces one in the phase %s only if that is over, or has no way back', async (phase) => {
    const restoreAfter = (more: Partial<Transfer>) => outcomeOf({ kind: 'restore' }, { transfer: { phase, ...more } })
    expect([await restoreAfter({}), await restoreAfter({ keepsStopped: true })]).toEqual([
      phase === 'done' || phase === 'failed' ? 'stage' : 'transfer-under-way',
      phase === 'switch' ? 'transfer-under-way' : 'stage',
    ])
  })

  const homeDown = { view: { machines: new Map([['m2', { id: 'm2' }]]) } }
  it.each<[string, object, Facts, string]>([
    ['a move from a home that is down', { kind: 'move', to: 'm2' }, homeDown, 'home-down'],
    ['a restore on a home that is down', { kind: 'restore', to: 'm1' }, homeDown, 'home-down'],
    [
      'a move after a failed restore',
      { kind: 'move', to: 'm2' },
      { transfer: { phase: 'failed', keepsStopped: true } },
      'data-incomplete',
    ],
    [
      'a move during a restore at the home',
      { kind: 'move', to: 'm2' },
      { transfer: { phase: 'install', to: 'm1' } },
      'data-incomplete',
    ],
    [
      'a restore over the data of a placed unit',
      { kind: 'restore' },
      { units: { 'other.service': [dataText, 'm1'] } },
      'data-rival',
    ],
    [
      'a restore over the data of a unit that only has its home there',
      { kind: 'restore' },
      { units: { 'other.service': [dataText] }, records: { home: { [unit]: 'm1', 'other.service': 'm1' } } },
      'data-rival',
    ],
  ])('is refused for %s', async (_, input, facts, kind) => expect(await outcomeOf(input, facts)).toBe(kind))
})

describe('a request to delete a copy', () => {
  /** What the machine is told: whether it may delete the path, and which units use data there. */
  async function orderOf(facts: Facts) {
    let order: { readonly paths: readonly string[]; readonly inUse: readonly { readonly unit: string }[] } | undefined
    const open = async (_: string, request: typeof order) => {
      order = request
      throw new Error('the test needs no answer')
    }
    const registry = { applications: { read: async () => ({ revisions: new Map() }) } }
    const context = Object({ readView: async () => viewWithCopy(facts), registry, streams: { open } })
    await removeDataCopies(context, callWith({ machineId: 'm2', copies: [{ data: 'state:db', path: '/var/lib/db' }] }))
    return { mayDelete: order?.paths.length === 1, users: [...new Set(order?.inUse.map((each) => each.unit))] }
  }

  const withoutData = (application: object): Facts => ({
    units: { [unit]: ['[Service]\nExecStart=/bin/db\n', 'm1'] },
    records: { application: { shop: { revisions: [{ number: 1 }], scale: {}, ...application } } },
  })
  it.each<[string, Facts, boolean]>([
    ['the unit is well at its home', {}, true],
    [
      'the home may be out of date after a restore of the cluster',
      { records: { unitData: { [unit]: { current: [], unconfirmedHome: 'm1' } } } },
      false,
    ],
    ['an update that drops the data is under way', withoutData({ state: 'rolling' }), false],
    ['that update waits for promote', withoutData({ state: 'paused' }), false],
    ['that update is watched', withoutData({ state: 'done', probation: { groups: [unit] } }), false],
    ['that update is good', withoutData({ state: 'done', good: 1 }), true],
  ])('names the path or not if %s', async (_, facts, mayDelete) =>
    expect(await orderOf(facts)).toEqual({ mayDelete, users: [] }),
  )

  const other = 'other.service'
  const moving = (to?: string): Facts => ({ records: { stepRequest: { [unit]: { kind: 'move', machine: 'm1', to } } } })
  it.each<[string, Facts, string]>([
    ['is placed there', { units: { [other]: [`${dataText}Sticky=no`, 'm2'] } }, other],
    ['has no machine yet', { units: { [other]: [`${dataText}Sticky=no`] } }, other],
    ['is global', { units: { [other]: [`${dataText}Global=true`] } }, other],
    ['has its home there, and is placed elsewhere', { records: { home: { [unit]: 'm2' } } }, unit],
    ['still runs there', { view: { states: new Map([[unit, new Map([['m2', {}]])]]) } }, unit],
    ['is about to move there', moving('m2'), unit],
    ['is about to move anywhere', moving(), unit],
    ['is being restored there', { transfer: { phase: 'stage' } }, unit],
    ['may still go back there', { transfer: { phase: 'trial', from: 'm2', to: 'm1' } }, unit],
  ])('tells the machine of a unit with that data which %s', async (_, facts, user) =>
    expect((await orderOf(facts)).users).toEqual([user]),
  )

  it('fails while any unit cannot be read', () =>
    expect(orderOf({ view: { unreadableUnits: new Map([[other, {}]]) } })).rejects.toMatchObject({
      code: 'fleet/unreadable-unit',
    }))
})

it.each<[string, Facts, number]>([
  [
    'a port that a container publishes',
    { units: { [unit]: ['[Service]\nExecStart=/usr/bin/docker run -p 8080:80 db\n'] } },
    8080,
  ],
  ['an automatic port', {}, 20_001],
  ['the port of a companion', { units: { 'web.service': ['[X-Fleet]\nPort=8000\n'] } }, 8000],
  [
    'the address that it had before it was removed',
    { records: { machineRecord: {}, unitData: { [unit]: { removedHome: { home: 'm3', address: '10.0.0.3' } } } } },
    22,
  ],
])('a silent home keeps its data if it answers on %s', async (_, facts, open) => {
  const view = viewWithCopy({ records: { machineRecord: { m3: { publicIp: '10.0.0.3' } } }, ...facts })
  const name = { instances: [{ unit, ports: [{ port: 20_001, protocol: 'tcp' }] }] }
  const context = Object({
    registry: { names: { readAll: async () => ({ get: () => name }) } },
    probePort: async ({ port }: { readonly port: number }) => (port === open ? 'accepted' : 'none'),
  })
  const leaving = { unit, units: [unit, 'web.service'], home: 'm3', isForced: false }
  expect(await trySilentHome(context, view, leaving, signal)).toMatchObject({
    error: { refusals: [{ kind: 'home-answers' }] },
  })
})
