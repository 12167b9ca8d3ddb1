/** Reclaiming memory changes no result: not of the index, not of the history, and not of a reader that is under way. */
import { sampleSeeds } from '@cluster/testing/support/sample-size'
import { expect, it } from 'vitest'
import { createMvccStore, decodeKeyValue, type EncodedKeyValue, type MvccStore } from '../../src/index.ts'
import { all, applyAll, at, compact, del, get, grant, put, storeAfter, txn } from './commands.ts'
import { createDraws } from './draw-command.ts'
import { finish, partsOf, reclaimAll, restore } from './support.ts'

const namesOf = (kvs: Iterable<EncodedKeyValue>): string[] =>
  Array.from(kvs, (kv) => decodeKeyValue(kv)).map(({ key, modRevision }) => `${key}@${modRevision}`)

it.each(sampleSeeds(30))('a deep index that grows and shrinks lists and counts every revision (seed %i)', (seed) => {
  const store = createMvccStore({ nodeKeysMax: 4, sliceChangesMax: 20 })
  const { below, chance } = createDraws(seed, store)
  const keyOf = (number: number): string => `${1000 + number}`
  /** By revision, the sorted names of the versions that are current. */
  const states: string[][] = [[], []]
  for (let step = 0; step < 1200; step++) {
    const [first, before] = [below(200), states[store.revision] ?? []]
    const isDelete = chance(step % 400 < 300 ? 0.1 : 0.7)
    const [key, end] = [keyOf(first), keyOf(first + 1 + (isDelete ? below(12) : 0))]
    store.apply(isDelete ? del(key, end) : put(key), at)
    const kept = before.filter((name) => name < key || name >= end)
    states[store.revision] = isDelete ? kept : [...kept, `${key}@${store.revision}`].sort()
    if (chance(0.1)) store.apply(compact(store.revision - below(30)), at)
    if (chance(0.5)) store.reclaim()

    const revision = store.revision - below(store.revision - Math.max(1, store.compactRevision) + 1)
    const [from, rangeEnd] = [keyOf(below(120)), keyOf(80 + below(130))]
    const expected = states[revision]?.filter((name) => name >= from && name < rangeEnd) ?? []
    const read = store.read(get(from, { rangeEnd, revision, limit: 8 }))
    expect(read.kind === 'range' && `${read.count}: ${namesOf(read.kvs)}`).toBe(
      `${expected.length}: ${expected.slice(0, 8)}`,
    )
  }
})

it.each([4095, 4096, 4097])('the history is whole after its first %i changes are reclaimed', (count) => {
  const store = storeAfter(...Array(count + 3).fill(put('a')), compact(count + 2))
  reclaimAll(store)
  expect(namesOf(store.versions())).toEqual([2, 3, 4].map((offset) => `a@${count + offset}`))
})

it('values stay intact when their chunks are evacuated and reused', () => {
  const store = createMvccStore()
  const values = new Map<string, Buffer>()
  const { below, chance } = createDraws(1, store)
  for (let step = 0; step < 1500; step++) {
    const [key, value] = [`${below(1 + below(150))}`, Buffer.alloc(chance(0.01) ? 66_000 : below(600), `${step},`)]
    values.set(key, value)
    store.apply(put(key, { value }), at)
    if (step % 50 === 0) reclaimAll(applyAll(store, compact(store.revision)))
  }
  const read = store.read({ kind: 'range', ...all })
  const kvs = read.kind === 'range' ? read.kvs.map((kv) => decodeKeyValue(kv)) : []
  expect(kvs.filter(({ key, value }) => values.get(key)?.equals(value)).length).toBe(values.size)
})

it('revisions are told apart across 2^32', () => {
  const store = storeAfter(put('a'))
  store.bumpRevision(2 ** 32 - 4)
  applyAll(store, put('a'), put('a'), del('a'), put('a'))
  const found = [-2, -1, 0, 1, 2].map((offset) => store.read(get('a', { revision: 2 ** 32 + offset })))
  expect(found.map((read) => read.kind === 'range' && `${namesOf(read.kvs)}`)).toEqual([
    'a@2',
    `a@${2 ** 32 - 1}`,
    `a@${2 ** 32}`,
    '',
    `a@${2 ** 32 + 2}`,
  ])
})

it.each([1, 2, 3, 4])('a snapshot and the versions have every key of a store that is compacted at %i', (revision) => {
  const store = applyAll(createMvccStore({ sliceChangesMax: 1 }), put('c'), put('b'), put('a'), compact(revision))
  for (const one of [store, restore(createMvccStore(), partsOf(store))])
    expect(namesOf(one.versions())).toEqual(['c@2', 'b@3', 'a@4'])
})

// etcd loses this key: https://github.com/etcd-io/etcd/issues/22376
it('a key that one revision deletes and puts again outlasts a compaction at that revision', () => {
  const store = storeAfter(put('b'), txn([del('a', '\0'), put('b')]), put('c'), compact(3))
  reclaimAll(store)
  for (const one of [store, restore(createMvccStore(), partsOf(store))]) {
    const read = one.read({ kind: 'range', ...all })
    expect(read.kind === 'range' && namesOf(read.kvs)).toEqual(['b@3', 'c@4'])
  }
})

it('a pinned history keeps its versions by revision and its leases by unsigned ID, until it is closed', () => {
  const ids = [5n, -1n, 2n ** 63n - 1n, 1n, -(2n ** 63n), 3n, 2n]
  const store = applyAll(createMvccStore({ sliceChangesMax: 2 }), ...ids.map((id) => grant(id)))
  applyAll(store, ...[...'gcaebfda'].map((key) => put(key)), txn([put('h'), del('b')]), put('c'), compact(10))
  const history = store.pinHistory()
  history.prepare()
  applyAll(store, del('\0', '\0'), grant(4n), { kind: 'lease-revoke', id: 5n }, put('z'), compact(13))
  reclaimAll(store)
  expect([history.revision, history.compactRevision, store.reclaim()]).toEqual([11, 10, 'blocked'])
  expect(history.leases().map(({ id }) => id)).toEqual([1n, 2n, 3n, 5n, 2n ** 63n - 1n, -(2n ** 63n), -1n])
  expect(namesOf(history.versions()).join(' ')).toBe('g@2 c@3 e@5 f@7 d@8 a@9 h@10 b@10 c@11')
  history.close()
  reclaimAll(store)
  expect([store.reclaim(), store.sizeInUseBytes]).toEqual([
    'done',
    restore(createMvccStore(), partsOf(store)).sizeInUseBytes,
  ])
})

it.each<[string, (store: MvccStore) => unknown]>([
  ['a hash', (store) => finish(store.hash(0))],
  ['a snapshot', partsOf],
  ['a list of the versions', (store) => [...store.versions()]],
])('%s holds back no later compaction once it is read', (_, read) => {
  const store = storeAfter(put('a'), put('a'))
  read(store)
  expect(applyAll(store, compact(3)).reclaim()).toBe('done')
})

it('an import that is refused leaves the store as it was', () => {
  const store = storeAfter(put('a'))
  const before = partsOf(store)
  const leases = [1n, 1n].map((id) => ({ id, ttlSeconds: 5 }))
  expect(() => store.load({ compactRevision: -1, leases, versions: [] })).toThrow('a lease is invalid')
  expect(partsOf(store)).toEqual(before)
})
