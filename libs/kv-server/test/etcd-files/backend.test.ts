/** The buckets of docs/formats/etcd-files.md, in both directions. */
import { createHash } from 'node:crypto'
import { createMvccStore, createStore, type MvccCommand } from '@cluster/kv-store'
import { describe, expect, it } from 'vitest'
import { createV3AuthReader, loadV3Auth, type V3AuthState } from '../../src/auth/v3-state.ts'
import { readEtcdBackend } from '../../src/etcd-files/backend.ts'
import type { BucketEntries } from '../../src/etcd-files/bolt-writer.ts'
import { readSnapshot, type StoresAtEntry } from '../../src/internal.ts'
import { setCommand } from '../../src/replica/commands.ts'
import { encodeSnapshotFile } from '../../src/snapshot-file.ts'
import { etcdSnapshot } from '../etcd-fixture.ts'
import { memoryFile } from '../memory-file.ts'
import { boltFile, entriesOf, entry, proto, revisionKey, uint64 } from './etcd-bytes.ts'

const encode = (stores: StoresAtEntry, content: 'all' | 'v3'): Buffer =>
  Buffer.concat(Array.from(encodeSnapshotFile(stores, content), ({ bytes }) => bytes))
const read = (buckets: BucketEntries) => readEtcdBackend(memoryFile(boltFile(buckets)))
const load = (file: Buffer) => readSnapshot(memoryFile(file), { allowsMissingDigest: true }).load()
const hexOf = (entries: Iterable<{ readonly key: Uint8Array; readonly value: Uint8Array }>): string[] =>
  Array.from(entries, ({ key, value }) => [key, value].map((one) => Buffer.from(one).toString('hex')).join(' '))

const auth: V3AuthState = {
  tokenKey: 'secret',
  revision: 300,
  users: new Map([
    ['root', { hash: 'hash', roles: ['root'] }],
    ['certified', { hash: undefined, roles: ['a', 'b'] }],
  ]),
  roles: new Map([
    ['b', [{ permType: 'READWRITE', key: '\xff', rangeEnd: '\0' }]],
    [
      'a',
      [
        { permType: 'READ', key: 'r', rangeEnd: '\x80' },
        { permType: 'WRITE', key: 'w', rangeEnd: '' },
      ],
    ],
  ]),
}
const put = (key: string, lease = 0n) => ({ kind: 'put', key, value: Buffer.from('v'), lease }) as const
const commands: MvccCommand[] = [
  { kind: 'lease-grant', id: -1n, ttlSeconds: 9 },
  { kind: 'lease-grant', id: 7n, ttlSeconds: 300 },
  put('z', -1n),
  put('\xff'),
  { kind: 'txn', compare: [], success: [put('b'), { kind: 'delete-range', key: '\xff' }, put('a', 7n)], failure: [] },
  put('b'),
  { kind: 'compact', revision: 4 },
]
function createStores(state = auth, applied = commands): StoresAtEntry {
  const stores = { store: createStore(), mvcc: createMvccStore(), index: 1000, term: 6 }
  for (const command of applied) stores.mvcc.apply(command, { timeMs: 0 })
  loadV3Auth(stores.store, state, 1)
  return stores
}

/** The same state, as etcd would have it. */
const buckets = {
  alarm: [],
  auth: [entry('authEnabled', Buffer.of(1)), entry('authRevision', uint64(300))],
  authRoles: [
    entry('a', proto({ 1: 'a', 2: [proto({ 2: 'r', 3: '\x80' }), proto({ 1: 1, 2: 'w' })] })),
    entry('b', proto({ 1: 'b', 2: proto({ 1: 2, 2: '\xff', 3: '\0' }) })),
  ],
  authUsers: [
    entry('certified', proto({ 1: 'certified', 3: ['a', 'b'], 4: proto({ 1: 1 }) })),
    entry('root', proto({ 1: 'root', 2: 'hash', 3: 'root', 4: '' })),
  ],
  cluster: [],
  key: [
    entry(revisionKey(2), proto({ 1: 'z', 2: 2, 3: 2, 4: 1, 5: 'v', 6: -1 })),
    entry(revisionKey(4, 0), proto({ 1: 'b', 2: 4, 3: 4, 4: 1, 5: 'v' })),
    entry(revisionKey(4, 1, 't'), proto({ 1: '\xff' })),
    entry(revisionKey(4, 2), proto({ 1: 'a', 2: 4, 3: 4, 4: 1, 5: 'v', 6: 7 })),
    entry(revisionKey(5), proto({ 1: 'b', 2: 4, 3: 5, 4: 2, 5: 'v' })),
  ],
  lease: [entry(uint64(7), proto({ 1: 7, 2: 300 })), entry(Buffer.alloc(8, 255), proto({ 1: -1, 2: 9 }))],
  meta: [
    entry('consistent_index', uint64(1000)),
    entry('finishedCompactRev', revisionKey(4)),
    entry('scheduledCompactRev', revisionKey(4)),
    entry('term', uint64(6)),
  ],
}

describe('an export', () => {
  it.each(['v3', 'all'] as const)("of %s has etcd's bytes in each of its buckets", (content) => {
    const file = encode(createStores(), content)
    for (const [name, expected] of Object.entries(buckets))
      expect(hexOf(entriesOf(file, name)), name).toEqual(hexOf(expected))
    // etcd's tools expect these to exist.
    for (const name of ['alarm', 'cluster', 'members', 'members_removed']) expect(file.includes(name), name).toBe(true)
  })

  it('of what a real etcd saved has the same bytes', () => {
    const file = encode(load(etcdSnapshot), 'v3')
    for (const name of ['key', 'lease', 'auth', 'authRoles'])
      expect(hexOf(entriesOf(file, name)), name).toEqual(hexOf(entriesOf(etcdSnapshot, name)))
  })

  it.each([-1, 0, 1, 5])('keeps the compacted revision %i, and leaves authentication disabled', (revision) => {
    const applied = [...commands.slice(0, -1), { kind: 'compact', revision } as const]
    const { mvcc, store } = load(encode(createStores({ ...auth, tokenKey: undefined }, applied), 'v3'))
    const { tokenKey, users } = createV3AuthReader(store)()
    expect([mvcc.compactRevision, mvcc.revision, tokenKey, users.size]).toEqual([revision, 5, undefined, 2])
  })

  it('keeps a revision that has no change', () => {
    const stores = createStores()
    stores.mvcc.bumpRevision(2 ** 40)
    expect(load(encode(stores, 'v3')).mvcc).toMatchObject({ revision: 2 ** 40 + 5, stats: { keys: 3 } })
  })
})

it('a snapshot of kvd has its summary, owners and a tree of several parts, and no token key', () => {
  const stores = createStores()
  for (const key of 'abc') stores.store.apply(setCommand(`/1/${key}`, key.repeat(200_000)), { index: 2, timeMs: 0 })
  const file = encode(stores, 'all')
  const { load, digest, ...summary } = readSnapshot(memoryFile(file))
  expect([summary, digest]).toEqual([
    { revision: 5, keys: 3, sizeBytes: file.length },
    createHash('sha256').update(file.subarray(0, -32)).digest(),
  ])
  const { store, index, term } = load()
  expect([index, term, createV3AuthReader(store)()]).toEqual([1000, 6, { ...auth, tokenKey: '' }])
  expect([...'abc'].every((key) => store.valueOf(`/1/${key}`) === key.repeat(200_000))).toBe(true)
})

describe('an import', () => {
  it("reads etcd's bytes of each bucket", () => {
    const { mvcc, ...rest } = read(buckets)
    const bytesOf = (versions: Iterable<Uint8Array>) => Buffer.concat([...versions]).toString('hex')
    expect(rest).toEqual({ index: 1000, term: 6, auth: { ...auth, tokenKey: '' } })
    expect(bytesOf(mvcc.versions())).toBe(bytesOf(createStores().mvcc.versions()))
    expect([...mvcc.leases.values()]).toMatchObject([
      { id: 7n, ttlSeconds: 300, keys: new Set(['a']) },
      { id: -1n, ttlSeconds: 9, keys: new Set(['z']) },
    ])
  })

  it.each([
    [{}, -1],
    [{ finishedCompactRev: 4 }, 4],
    [{ scheduledCompactRev: 4 }, 4],
    [{ finishedCompactRev: 2, scheduledCompactRev: 4 }, 4],
    [{ finishedCompactRev: 4, scheduledCompactRev: 2 }, 4],
  ])('with %o is compacted at %i', (revisions, expected) => {
    const meta = Object.entries(revisions).map(([name, revision]) => entry(name, revisionKey(revision)))
    expect(read({ ...buckets, meta }).mvcc.compactRevision).toBe(expected)
  })

  it("grants a lease's full TTL, not what a checkpoint has left", () =>
    expect(read({ lease: [entry(uint64(7), proto({ 1: 7, 2: 900, 3: 20 }))] }).mvcc.leases.get(7n)?.ttlSeconds).toBe(
      900,
    ))

  it.each([proto({ 1: 'u' }), proto({ 1: 'u', 2: 'hash', 4: proto({ 1: 1 }) })])(
    'gives no password to a user without one (%#)',
    (user) => expect(read({ authUsers: [entry('u', user)] }).auth.users.get('u')).toEqual({ roles: [] }),
  )

  it('keeps the alarm NOSPACE for the replay of the log, and drops it at the end', () => {
    const alarm = [entry(proto({ 1: 0x1f, 2: 1 }))]
    expect(read({ alarm }).mvcc.alarms).toEqual([{ memberId: '1f', type: 'no-space' }])
    expect(load(boltFile({ alarm })).mvcc.alarms).toEqual([])
  })

  it('of a backend without an index or a term begins a log that is not empty', () =>
    expect(load(boltFile({}))).toMatchObject({ index: 2, term: 1 }))

  it("ignores kvd's summary once an etcd has served from the file", () => {
    const own = {
      kvd: [entry('summary', Buffer.from('{"revision":2,"keys":1}'))],
    }
    const seenWith = (cluster: ReturnType<typeof entry>[]) => {
      const file = boltFile({ ...buckets, ...own, cluster })
      const saved = Buffer.concat([file, createHash('sha256').update(file).digest()])
      const { revision, keys } = readSnapshot(memoryFile(saved))
      return [revision, keys]
    }
    expect([seenWith([]), seenWith([entry('clusterVersion')])]).toEqual([
      [2, 1],
      [5, 3],
    ])
  })

  const version = { 1: 'a', 2: 2, 3: 2, 4: 1 }
  it.each<[string, BucketEntries]>([
    ['its CORRUPT alarm', { alarm: [entry(proto({ 1: 1, 2: 2 }))] }],
    ['a revision is invalid', { key: [entry(revisionKey(2, 0, 'x'), proto(version))] }],
    ['a revision is invalid', { key: [entry(uint64(2), proto(version))] }],
    ['does not match its content', { key: [entry(revisionKey(3), proto(version))] }],
    ['does not match its content', { key: [entry(revisionKey(2, 0, 't'), proto(version))] }],
    ['does not match its content', { key: [entry(revisionKey(2), proto({ 1: 'a', 3: 2 }))] }],
    ['a lease is invalid', { lease: [entry(uint64(0), proto({ 2: 5 }))] }],
    ['permission type', { authRoles: [entry('a', proto({ 1: 'a', 2: proto({ 1: 3, 2: 'k' }) }))] }],
  ])('is refused as damaged: %s (%#)', (problem, damaged) =>
    expect(() => read(damaged)).toThrow(
      expect.objectContaining({ code: 'kv-server/damaged-backup', message: expect.stringContaining(problem) }),
    ),
  )
})

it('a value that is larger than a write may be is refused by its key and revision', () => {
  const value = proto({ 1: 'big', 2: 2, 3: 2, 4: 1, 5: Buffer.alloc(16 * 2 ** 20) })
  expect(() => read({ key: [entry(revisionKey(2), value)] })).toThrow(
    /in the key "big" at revision 2, and kvd holds at most/,
  )
})
