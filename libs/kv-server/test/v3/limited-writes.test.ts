/** The ways around a gate that only v3 has. fleetd's tests compare both APIs under the policy for agents. */
import { setImmediate } from 'node:timers/promises'
import type { StoreRequest } from '@cluster/auth'
import { createEtcdApi, type EtcdApi } from '@cluster/etcd-api'
import { createLocalChannel } from '@cluster/grpc'
import type { HttpPeer, PeerCertificate } from '@cluster/http'
import { silentLogger, silentMeter } from '@cluster/prelude'
import { systemTimers } from '@cluster/replica/internal/parts'
import { describe, expect, it, onTestFinished } from 'vitest'
import type { ClientAccessFilter } from '../../src/auth/gate.ts'
import { createV3AuthReader } from '../../src/auth/v3-state.ts'
import { createV3Api } from '../../src/v3/api.ts'
import { defaultV3Settings } from '../../src/v3/settings.ts'
import { createV3StoreReader } from '../../src/v3/store-reader.ts'
import { createMemoryReplica } from '../memory-replica.ts'
import { open as openApi, peerNamed } from './open-api.ts'

// The numbers of docs/security.md. They are not imported, so that a change of a limit fails here.
const emptyLeasesMax = 64
const writeBudgetLimits = { burstBytes: 8 * 2 ** 20, bytesPerSecond: 32 * 1024 }

const bytes = (text: string): Buffer => Buffer.from(text, 'latin1')
const denied = { code: 'grpc/permission-denied' }
const exhausted = { code: 'grpc/resource-exhausted' }

/** What a client may do is in the first segment of the key. */
function allows(name: string, request: StoreRequest): boolean {
  if (request.kind === 'route' || request.kind === 'directory') return false
  const area = request.key.split('/')[1]
  if (request.kind === 'read') return area !== 'secret' && area !== 'once' && request.key !== '/'
  if (area === 'owned') return (request.replaces ?? name) === name
  if (request.kind === 'delete') return area === 'open'
  if (area === 'once') return request.replaces === undefined
  return area === 'open' || (area === 'brief' && (request.ttlSeconds ?? Number.POSITIVE_INFINITY) <= 10)
}

const gate: ClientAccessFilter = ({ peer }) => {
  const name = peer.kind === 'tcp' ? peer.certificate?.commonName : undefined
  return name === undefined ? undefined : (request) => (allows(name, request) ? undefined : 'not allowed')
}

function open(quotaBytes?: number) {
  const replica = createMemoryReplica({ keepsProposed: false })
  if (quotaBytes !== undefined) Object.assign(replica.v3, { quotaBytes })
  const closing = new AbortController()
  onTestFinished(() => closing.abort())
  const clock = { nowMs: 0 }
  const { findHandler, local } = createV3Api({
    replica,
    gate,
    readState: createV3AuthReader(replica.store),
    passwords: { check: () => undefined },
    hasher: { hash: async () => '', verify: async () => false },
    v2Auth: { isEnabled: false },
    settings: defaultV3Settings,
    electionMs: 1000,
    closed: closing.signal,
    timers: systemTimers,
    monotonicMs: () => clock.nowMs,
    log: silentLogger,
    meter: silentMeter,
  })
  const clientOf = (commonName: string): EtcdApi =>
    createEtcdApi(
      createLocalChannel(findHandler, {
        kind: 'tcp',
        address: '192.0.2.1',
        port: 1,
        certificate: { commonName, fingerprint256: '', role: { role: 'agent', holder: commonName } },
      }),
    )
  /** Runs `act` between the check of the next command and its turn in the log. */
  const beforeNextCommand = (act: () => Promise<unknown>): void => {
    const { submit } = replica.v3
    replica.v3.submit = (...given) => {
      replica.v3.submit = submit
      void act().then(() => submit(...given))
    }
  }
  return {
    replica,
    store: replica.v3.store,
    clock,
    local,
    ann: clientOf('ann'),
    bob: clientOf('bob'),
    beforeNextCommand,
  }
}

async function renew(client: EtcdApi, id: bigint): Promise<number | undefined> {
  const stream = await client.leaseKeepAlive()
  stream.send({ id })
  for await (const { ttl } of stream) return ttl
  return undefined
}

const [key, secret] = [bytes('/open/a'), bytes('/secret/a')]
const put = { requestPut: { key } }
const range = { key: bytes('/open/'), rangeEnd: bytes('/open0') }

it.each<readonly [string, (client: EtcdApi) => Promise<unknown>]>([
  ['delete a range', (client) => client.deleteRange(range)],
  ['delete all keys from one on', (client) => client.deleteRange({ key, rangeEnd: bytes('\0') })],
  ['delete a range in a transaction', (client) => client.txn({ success: [{ requestDeleteRange: range }] })],
  ['write in a nested transaction', (client) => client.txn({ success: [{ requestTxn: { success: [put] } }] })],
  ['write in the other branch', (client) => client.txn({ success: [put], failure: [{ requestPut: { key: secret } }] })],
  ['add a second write', (client) => client.txn({ success: [put, { requestPut: { key: secret } }] })],
  ['compare a key that it may not read', (client) => client.txn({ compare: [{ key: secret }], success: [put] })],
  [
    'read such a key beside a write',
    (client) => client.txn({ success: [put], failure: [{ requestRange: { key: secret } }] }),
  ],
  ['make all members read a range', (client) => client.txn({ success: [put, { requestRange: range }] })],
  ['make all members compare a range', (client) => client.txn({ compare: [range], success: [put] })],
  [
    'get the previous value of a key that it may only write',
    (client) => client.put({ key: bytes('/once/a'), prevKv: true }),
  ],
  ['take a lock', (client) => client.lock({ name: key })],
  ['delete a key by unlocking it', (client) => client.unlock({ key: secret })],
  ['campaign', (client) => client.campaign({ name: key })],
  ['compact', (client) => client.compact({ revision: 1 })],
  ['list the keys of a lease', (client) => client.leaseTimeToLive({ id: 1n, keys: true })],
  ['read from an open key to the end', (client) => client.range({ key, rangeEnd: bytes('\0') })],
  ['list leases', (client) => client.leaseLeases({})],
  ...['/open/../secret/a', '/open/./a', '/open//a', '/open/a/', 'x/open/a'].map(
    (path) => [`put ${path}`, (client: EtcdApi) => client.put({ key: bytes(path) })] as const,
  ),
])('a limited client cannot %s', async (_, attack) => {
  const { ann, store } = open()
  await ann.put({ key })
  await expect(attack(ann)).rejects.toMatchObject(denied)
  expect(store.revision).toBe(2)
})

it('a comparison that does not fix the value leaves the current one to be checked', async () => {
  const { ann, bob } = open()
  const key = bytes('/owned/a')
  await bob.put({ key, value: bytes('bob') })
  const comparisons = [
    { target: 'VALUE', result: 'NOT_EQUAL', value: bytes('ann') },
    { target: 'CREATE', result: 'GREATER', createRevision: 0 },
    { target: 'VERSION', version: 1 },
    { target: 'LEASE', lease: 0n },
    { target: 'CREATE', key: bytes('/owned/b') },
  ] as const
  for (const compare of comparisons) {
    const stolen = ann.txn({ compare: [{ key, ...compare }], success: [{ requestPut: { key } }] })
    await expect(stolen).rejects.toMatchObject(denied)
  }
})

describe('a write that is overtaken after its check', () => {
  const key = bytes('/owned/a')

  it.each<readonly [string, (client: EtcdApi) => Promise<unknown>]>([
    ['a put', (client) => client.put({ key })],
    ['a delete', (client) => client.deleteRange({ key })],
    [
      'a guessed revision',
      (client) => client.txn({ compare: [{ key, target: 'MOD', modRevision: 2 }], success: [{ requestPut: { key } }] }),
    ],
  ])('is checked again: %s', async (_, write) => {
    const { ann, bob, beforeNextCommand } = open()
    beforeNextCommand(() => bob.put({ key, value: bytes('bob') }))
    await expect(write(ann)).rejects.toMatchObject(denied)
  })

  it('succeeds if it is still allowed', async () => {
    const { ann, bob } = open()
    const results = await Promise.all([ann, bob, ann, bob].map((client) => client.put({ key: bytes('/open/a') })))
    expect(results.map(({ header }) => header?.revision).sort()).toEqual([2, 3, 4, 5])
  })

  it('cannot get a longer lease with the same ID', async () => {
    const { ann, beforeNextCommand } = open()
    await ann.leaseGrant({ id: 1n, ttl: 10 })
    beforeNextCommand(() => ann.leaseRevoke({ id: 1n }).then(() => ann.leaseGrant({ id: 1n, ttl: 9_000_000 })))
    await expect(ann.put({ key: bytes('/brief/a'), lease: 1n })).rejects.toMatchObject({ code: 'grpc/not-found' })
  })
})

describe('a lease', () => {
  it.each(['bob', 'local'] as const)(
    'of %s cannot be used, renewed or revoked, although it is empty',
    async (owner) => {
      const { ann, ...others } = open()
      const { id } = await others[owner].leaseGrant({ ttl: 10 })
      await expect(ann.put({ key, lease: id })).rejects.toMatchObject(denied)
      await expect(renew(ann, id)).rejects.toMatchObject(denied)
      await expect(ann.leaseRevoke({ id })).rejects.toMatchObject(denied)
      await others[owner].put({ key, lease: id })
      await expect(ann.put({ key, ignoreLease: true })).rejects.toMatchObject(denied)
      expect(await renew(others[owner], id)).toBe(10)
    },
  )

  it('gives a key its TTL, also by ignore_lease and ignore_value', async () => {
    const { ann, local } = open()
    const key = bytes('/brief/a')
    await Promise.all([ann.leaseGrant({ id: 1n, ttl: 10 }), ann.leaseGrant({ id: 2n, ttl: 11 }), local.put({ key })])
    await expect(ann.put({ key, ignoreLease: true })).rejects.toMatchObject(denied)
    await ann.put({ key, lease: 1n, value: bytes('x') })
    await ann.put({ key, ignoreLease: true, value: bytes('y') })
    await expect(ann.put({ key, ignoreValue: true })).rejects.toMatchObject(denied)
    await expect(ann.put({ key, ignoreValue: true, lease: 2n })).rejects.toMatchObject(denied)
    expect((await ann.range({ key })).kvs).toMatchObject([{ lease: 1n, value: bytes('y') }])
  })

  it('is renewed only while each key may be refreshed, and revoked only if each may be deleted', async () => {
    const { ann, local, clock, store } = open()
    const { id } = await ann.leaseGrant({ ttl: 10 })
    await ann.put({ key, lease: id })
    expect([await renew(ann, id), await renew(ann, 7n)]).toEqual([10, 0])
    await ann.put({ key: bytes('/once/a'), lease: id })
    clock.nowMs += 1000
    await expect(renew(ann, id)).rejects.toMatchObject(denied)
    await expect(ann.leaseRevoke({ id })).rejects.toMatchObject(denied)
    await local.deleteRange({ key: bytes('/once/a') })
    await ann.leaseRevoke({ id })
    expect(store.stats.keys).toBe(0)
  })

  it('is granted although the one that should make room for it has just ended', async () => {
    const { ann, local, store, beforeNextCommand } = open()
    for (let id = 1n; id <= emptyLeasesMax; id++) await ann.leaseGrant({ id, ttl: 10 })
    beforeNextCommand(() => local.leaseRevoke({ id: 1n }))
    await ann.leaseGrant({ ttl: 10 })
    expect(store.leases.size).toBe(emptyLeasesMax)
  })

  it("without keys makes room for the same client's newer ones", async () => {
    const { ann, bob, store } = open()
    await Promise.all([ann.leaseGrant({ id: 1n, ttl: 10 }), bob.leaseGrant({ id: 2n, ttl: 10 })])
    await ann.put({ key, lease: 1n })
    const ids = Array.from({ length: 3 * emptyLeasesMax }, (_, at) => BigInt(10 + at))
    await Promise.all(ids.map((id) => ann.leaseGrant({ id, ttl: 9_000_000_000 })))
    expect([...store.leases.keys()]).toEqual([1n, 2n, ...ids.slice(-emptyLeasesMax)])
  })
})

describe('the owner of a lease', () => {
  const from = (address: string, certificate?: Partial<PeerCertificate>): HttpPeer => ({
    kind: 'tcp',
    address,
    port: address.length,
    ...(certificate && { certificate: { commonName: '', fingerprint256: address, ...certificate } }),
  })
  const agent = (holder: string, commonName = 'c') => ({ role: { role: 'agent', holder }, commonName }) as const

  it.each<[string, HttpPeer, HttpPeer, boolean]>([
    ['an agent with a new certificate and address', from('a', agent('m')), from('bb', agent('m', 'd')), true],
    ['another agent with the same common name', from('a', agent('m')), from('a', agent('n')), false],
    [
      'another role of the holder',
      from('a', agent('m')),
      from('a', { role: { role: 'operator', holder: 'm' } }),
      false,
    ],
    ['a common name that spells a role', from('a', agent('m')), from('a', { commonName: 'agent m' }), false],
    ['a common name from another address', from('a', { commonName: 'c' }), from('bb', { commonName: 'c' }), true],
    ['another common name', from('a', { commonName: 'c' }), from('a', { commonName: 'd' }), false],
    ['a common name that spells an address', from('a'), from('a', { commonName: 'a' }), false],
    ['the same address without a name', from('a'), from('a', {}), true],
    ['another address', from('a'), from('b'), false],
  ])('is compared with %s', async (_, owner, other, isSame) => {
    const { apiOf } = openApi({ gate: () => () => undefined })
    const { id } = await apiOf(owner).leaseGrant({ ttl: 10 })
    expect(
      await apiOf(other)
        .leaseRevoke({ id })
        .then(Boolean, () => false),
    ).toBe(isSame)
  })

  it('can use it at a member that has yet to apply the grant', async () => {
    const { ann, replica } = open()
    const { readIndex } = replica
    replica.readIndex = (settle) => {
      replica.readIndex = readIndex
      void ann.leaseGrant({ id: 1n, ttl: 10 }).then(() => settle(undefined))
    }
    await ann.put({ key, lease: 1n })
    await expect(ann.put({ key, lease: 2n })).rejects.toMatchObject({ code: 'grpc/not-found' })
  })
})

it('a limited client gets the answers that any other client gets', async () => {
  const [value, get] = [bytes('v'), { requestRange: { key } }]
  const run = async (client: EtcdApi) => [
    await client.leaseGrant({ id: 1n, ttl: 10 }),
    await client.put({ key, value, lease: 1n }),
    await client.put({ key, ignoreValue: true, ignoreLease: true, prevKv: true }),
    await client.txn({ compare: [{ key, target: 'MOD', modRevision: 2 }], success: [put], failure: [get] }),
    await client.txn({ compare: [{ key, target: 'VALUE', value }], success: [get, put, get] }),
    await client.deleteRange({ key, prevKv: true }),
    await client.deleteRange({ key }),
    await client.leaseRevoke({ id: 1n }),
  ]
  expect(await run(open().ann)).toEqual(await run(open().local))
})

it("the gate reads v3's keys, and its value is stored in place of the client's, except by a refresh", async () => {
  const { api, apiOf } = openApi({
    gate: () => (request, reader) =>
      request.kind === 'put' ? { value: `${reader.valueAt(request.key)}\xff` } : undefined,
  })
  const client = apiOf(peerNamed('ann'))
  await api.put({ key, value: bytes('\x80') })
  await client.put({ key })
  await client.txn({ success: [{ requestRange: { key } }, put] })
  await client.put({ key, ignoreValue: true })
  expect((await api.range({ key })).kvs).toMatchObject([{ version: 4, value: bytes('\x80\xff\xff') }])
})

it('a renewal is a conditional refresh of each key, which is decided once in a second for each lease', async () => {
  const asked: StoreRequest[] = []
  let nowMs = 0
  const { apiOf } = openApi({ gate: () => (request) => void asked.push(request), monotonicMs: () => nowMs })
  const client = apiOf(peerNamed('ann'))
  for (const id of [1n, 2n]) {
    await client.leaseGrant({ id, ttl: 10 })
    await client.put({ key: bytes(`/${id}`), value: bytes('v'), lease: id })
  }
  asked.length = 0
  for (nowMs of [0, 999, 1000]) for (const id of [1n, 2n]) await renew(client, id)
  const refresh = { kind: 'put', value: 'v', replaces: 'v', ttlSeconds: 10, isConditional: true, isPermanent: false }
  expect(asked).toMatchObject(['/1', '/2', '/1', '/2'].map((key) => ({ ...refresh, key })))
})

describe('the history of a limited client', () => {
  const value = new Uint8Array(writeBudgetLimits.burstBytes / 8 - 1000)

  it.each<[string, (client: EtcdApi) => Promise<unknown>]>([
    ['a put', (client) => client.put({ key })],
    ['a delete', (client) => client.deleteRange({ key })],
    ['a grant', (client) => client.leaseGrant({})],
  ])('counts at least 256 bytes for %s, and nothing for a read or a renewal', async (_, write) => {
    const { ann } = open()
    const { id } = await ann.leaseGrant({ ttl: 10 })
    for (let count = 0; count < 8; count++) await ann.put({ key, value })
    const outcomes = await Promise.allSettled(Array.from({ length: 8000 / 250 }, () => write(ann)))
    expect(outcomes.filter(({ status }) => status === 'fulfilled').length).toBeLessThan((8000 - 9 * 256) / 256)
    expect([(await ann.range({ key })).header, await renew(ann, id)]).toEqual([expect.anything(), 10])
  })

  it('counts the keys that a revocation deletes', async () => {
    const { ann, local } = open()
    const { id } = await ann.leaseGrant({ ttl: 10 })
    await local.put({ key: bytes('/open/'.padEnd(10_000, 'k')), lease: id })
    for (let count = 0; count < 8; count++) await ann.put({ key, value })
    await expect(ann.leaseRevoke({ id })).rejects.toMatchObject(exhausted)
  })

  it('gets no lease above half of the quota', async () => {
    const { ann, local } = open(1.5 * value.length)
    await local.put({ key, value })
    await expect(ann.leaseGrant({})).rejects.toMatchObject(exhausted)
  })

  it.each([
    ['puts', { value }],
    ['refreshes', { ignoreValue: true }],
  ])('grows by %s only at the rate of its own budget', async (_, write) => {
    const { ann, bob, local, clock } = open()
    await local.put({ key, value })
    for (let count = 0; count < 8; count++) await ann.put({ key, ...write })
    await expect(ann.put({ key, ...write })).rejects.toMatchObject(exhausted)
    await bob.put({ key, ...write })
    clock.nowMs += (1000 * value.length) / writeBudgetLimits.bytesPerSecond
    await ann.put({ key, ...write })
    await expect(ann.put({ key, ...write })).rejects.toMatchObject(exhausted)
  })

  it('stops at half of the quota without an alarm, until it is compacted', async () => {
    const { ann, local, store } = open(5 * value.length)
    for (let count = 0; count < 2; count++) await ann.put({ key, value })
    await expect(ann.put({ key, value })).rejects.toMatchObject(exhausted)
    await local.put({ key, value })
    await ann.deleteRange({ key })
    await local.compact({ revision: store.revision, physical: true })
    await ann.put({ key, value })
    expect(store.alarms).toEqual([])
  })
})

it('a gate that follows a directory sees its keys and their changes, also across a compaction', async () => {
  const { replica, store, local } = open()
  await Promise.all(['/open/a', '/open/b', '/opener'].map((key) => local.put({ key: bytes(key), value: bytes('1') })))
  const seen = new Map<string, string>()
  const reader = createV3StoreReader(replica, systemTimers)
  if (reader.api === 'v3') reader.follow('/open', (key, value) => (value ? seen.set(key, value) : seen.delete(key)))
  expect(Object.fromEntries(seen)).toEqual({ '/open/a': '1', '/open/b': '1' })

  const at = { term: 2, timeMs: 0 }
  store.apply({ kind: 'delete-range', key: '/open/a' }, at)
  for (const value of ['2', '3', '4']) {
    store.apply({ kind: 'put', key: '/open/b', value: bytes(value) }, at)
    store.apply({ kind: 'compact', revision: store.revision }, at)
  }
  await setImmediate()
  expect(Object.fromEntries(seen)).toEqual({ '/open/b': '4' })
  await local.deleteRange({ key: bytes('/open/b') })
  await expect.poll(() => seen.size).toBe(0)
  // More changes than a watcher takes at once.
  for (let index = 0; index < 2500; index += 1)
    store.apply({ kind: 'put', key: `/open/${index}`, value: bytes('1') }, at)
  await expect.poll(() => seen.size).toBe(2500)
})
