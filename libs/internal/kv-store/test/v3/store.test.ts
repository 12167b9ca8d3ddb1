import { describe, expect, it, vi } from 'vitest'
import {
  createMvccStore,
  decodeKeyValue,
  decodeMvccCommand,
  type MvccCommand,
  type MvccStore,
  type Operation,
  prefixRange,
  type RangeRequest,
  validateCommand,
} from '../../src/index.ts'
import { KeyIndex } from '../../src/v3/key-index.ts'
import { VersionTable } from '../../src/v3/version-table.ts'
import { all, at, del, put, storeAfter, txn } from './commands.ts'
import { encode, finish, partsOf, reclaimAll, restore } from './support.ts'

const gets = (length: number, range: Partial<RangeRequest> = { key: 'a' }): Operation[] =>
  Array(length).fill({ kind: 'range', ...range })
const tooCostly = { kind: 'refused', code: 'too-many-operations' }
const keyOf = (number: number): string => `k${String(number).padStart(6, '0')}`

function filled(count: number, value = new Uint8Array(100)): MvccStore {
  const store = createMvccStore()
  for (let number = 0; number < count; number++) store.apply(put(keyOf(number), { value }), at)
  return store
}

it('encodes a KeyValue as protobuf, without defaults', () => {
  const store = storeAfter({ kind: 'lease-grant', id: -1n, ttlSeconds: 5 }, put('\xff', { lease: -1n }), del('\xff'))
  const batch = store.watch({ key: '\xff', startRevision: 1 }, () => undefined).take()
  expect(batch.kind === 'events' && batch.events.map(({ kv }) => Buffer.from(kv).toString('hex'))).toEqual([
    '0a01ff1002180220012a010130ffffffffffffffffff01',
    '0a01ff1803',
  ])
})

it('creates an empty key for a put that keeps a value which its transaction has deleted', () => {
  const command = txn([del('a', '\0'), put('b', { value: new Uint8Array(), ignoreValue: true })])
  expect(validateCommand(command)).toBeUndefined()
  const found = storeAfter(put('b'), command).read({ kind: 'range', key: 'b' })
  expect(found.kind === 'range' && found.kvs.map((kv) => decodeKeyValue(kv))).toMatchObject([
    { createRevision: 3, version: 1, value: new Uint8Array() },
  ])
})

describe('validation', () => {
  let endless = txn([])
  for (let depth = 0; depth < 20_000; depth++) endless = txn([endless])
  it.each<[string, MvccCommand, string | undefined]>([
    ['an empty key in the branch that does not run', txn([], [del('')]), 'empty-key'],
    ['a value with ignoreValue', put('a', { ignoreValue: true }), 'value-provided'],
    ['a lease with ignoreLease', put('a', { ignoreLease: true, lease: 1n }), 'lease-provided'],
    ['128 operations', txn(gets(128)), undefined],
    ['129 operations', txn(gets(129)), 'too-many-operations'],
    ['127 nested operations', txn([txn(gets(127))]), undefined],
    ['128 nested operations', txn([txn(gets(128))]), 'too-many-operations'],
    ['nesting without end', endless, 'too-many-operations'],
    [
      '64,000 operations in short lists',
      txn(Array(40).fill(txn(Array(40).fill(txn(gets(40)))))),
      'too-many-operations',
    ],
    ['a key that is put twice', txn([put('a'), txn([], [put('a')])]), 'duplicate-key'],
    ['a put in both branches', txn([txn([put('a')], [put('a')])]), undefined],
    ['a put in a deleted range', txn([put('b'), txn([del('a', 'c')])]), 'duplicate-key'],
    ['a put at the end of a deleted range', txn([put('c'), del('a', 'c')]), undefined],
    ['a put and a delete without an end', txn([put('c'), del('a', '\0')]), undefined],
    ['a TTL of 300 years', { kind: 'lease-grant', id: 1n, ttlSeconds: 9_000_000_001 }, 'lease-ttl-too-large'],
  ])('of %s', (_, command, code) => expect(validateCommand(command)?.code).toBe(code))

  it('refuses a transaction that would return the store many times over, before it writes', () => {
    const store = filled(1000)
    const greedy = txn([put('a'), ...Array(30).fill(txn(gets(60, all)))])
    expect([store.apply(greedy, at), store.revision]).toEqual([{ kind: 'refused', code: 'too-many-operations' }, 1001])
  })

  it('refuses thousands of counts at an old revision, and stops counting at the limit', () => {
    const store = filled(3000)
    const countsAt = (revision: number) => txn(Array(40).fill(txn(gets(60, { ...all, countOnly: true, revision }))))
    expect(store.apply(countsAt(store.revision), at).kind).toBe('txn')
    const counts = vi.spyOn(KeyIndex.prototype, 'count')
    expect(store.apply(countsAt(2), at)).toEqual(tooCostly)
    expect(counts.mock.calls.length).toBeLessThan(400)
    counts.mockRestore()
    expect(store.apply(txn(gets(128, { ...all, countOnly: true, revision: 2 })), at).kind).toBe('txn')
  })

  it('refuses a transaction that would compare long values many times over', () => {
    const value = new Uint8Array(100_000)
    const store = filled(30, value)
    const sorts = (length: number) => gets(length, { ...all, limit: 1, sortTarget: 'value', sortOrder: 'ascend' })
    const compare = Array(128).fill({ ...all, target: 'value', result: 'equal', operand: value })
    expect(store.apply(txn(sorts(1)), at).kind).toBe('txn')
    expect(store.apply(txn(sorts(128)), at)).toEqual(tooCostly)
    expect(store.apply({ ...txn([]), compare }, at)).toEqual(tooCostly)
    const puts = Array.from({ length: 10 }, (_, number) => put(keyOf(number), { value }))
    expect(createMvccStore().apply(txn([...puts, ...Array(10).fill(txn(sorts(60)))]), at)).toEqual(tooCostly)
  })
})

describe('a large store', () => {
  it('counts a page without walking the range, also at an older revision', () => {
    const store = filled(20_000)
    const { revision } = store
    for (const number of [5, 7000, 19_000])
      store.apply(txn([del(keyOf(number)), put(`${keyOf(number)}a`), put(`${keyOf(number)}b`)]), at)
    const looks = vi.spyOn(VersionTable.prototype, 'visibleAt')
    const counts = [0, revision].map((revision) => store.read({ kind: 'range', ...all, limit: 10, revision }))
    expect(counts).toMatchObject([{ count: 20_003 }, { count: 20_000 }])
    expect(looks.mock.calls.length).toBeLessThan(400)
    looks.mockRestore()
  })

  it('finds an old version without walking all newer ones, also when compacted rows are reused', () => {
    const store = createMvccStore()
    for (let number = 0; number < 12_000; number++) {
      store.apply(number % 7 === 6 ? del('a') : put('a'), at)
      if (number % 3000 !== 2999) continue
      store.apply({ kind: 'compact', revision: Math.floor(number / 2) }, at)
      reclaimAll(store)
    }
    const steps = vi.spyOn(VersionTable.prototype, 'previousOf')
    for (let revision = store.compactRevision; revision <= store.revision; revision += 101) {
      const result = store.read({ kind: 'range', key: 'a', revision })
      const found = result.kind === 'range' && result.kvs.map((kv) => decodeKeyValue(kv).modRevision)
      expect(found).toEqual((revision - 2) % 7 === 6 ? [] : [revision])
      expect(steps.mock.calls.length).toBeLessThan(40)
      steps.mockClear()
    }
    steps.mockRestore()
  })

  it('copies a long key once, however often a transaction reads it without its value', () => {
    const store = storeAfter({ kind: 'lease-grant', id: 1n, ttlSeconds: 5 }, put('k'.repeat(10_000), { lease: 1n }))
    const result = store.apply(txn(gets(128, { ...all, keysOnly: true })), at)
    const kvs = result.kind === 'txn' ? result.responses.flatMap((one) => (one.kind === 'range' ? one.kvs : [])) : []
    expect([kvs.length, new Set(kvs.map(({ buffer }) => buffer)).size]).toEqual([128, 1])
  })

  it('frees compacted memory in slices, and leaves results that were returned intact', () => {
    const store = filled(10_000, new Uint8Array(1000).fill(7))
    const [{ sizeBytes }, before] = [store.stats, store.read({ kind: 'range', key: keyOf(1) })]
    const copy = before.kind === 'range' && before.kvs.map((kv) => kv.slice())
    for (let number = 0; number < 10_000; number += 20) store.apply(del(keyOf(number + 1), keyOf(number + 20)), at)
    store.apply({ kind: 'compact', revision: store.revision }, at)
    expect([store.reclaim(), store.stats.sizeBytes > sizeBytes]).toEqual(['more', true])
    reclaimAll(store)
    expect(store.stats.sizeBytes).toBeLessThan(sizeBytes / 4)
    expect(before.kind === 'range' && before.kvs).toEqual(copy)
  })

  it('keeps what an open snapshot needs, until it is closed', () => {
    const store = filled(3, new Uint8Array(200_000))
    const snapshot = store.snapshot()
    snapshot.next()
    for (const command of [del('\0', '\0'), { kind: 'compact', revision: 5 } as const]) store.apply(command, at)
    expect(store.reclaim()).toBe('blocked')
    snapshot.return()
    expect([store.reclaim(), store.sizeInUseBytes < 1000]).toEqual(['done', true])
  })
})

describe('leases', () => {
  const leased = () => storeAfter({ kind: 'lease-grant', id: 1n, ttlSeconds: 10 }, put('a', { lease: 1n }))

  it.each([
    [-1n, 'greater'],
    [0n, 'equal'],
    [1n, 'less'],
  ] as const)('are compared by all 64 bits of their IDs: an operand that differs by %s gives %s', (offset, result) => {
    // etcd's IDs are consecutive and far above 2^53, so neighbours are the same as a `number`.
    const id = 0x694d_7a5c_3e1f_0b04n
    const store = storeAfter({ kind: 'lease-grant', id, ttlSeconds: 10 }, put('a', { lease: id }))
    const compare = [{ key: 'a', target: 'lease', result, operand: id + offset }] as const
    expect(store.read({ ...txn([]), compare })).toMatchObject({ succeeded: true })
  })

  it('ignore a renewal that was delayed', () => {
    const store = leased()
    for (const timeMs of [5000, 1000]) store.apply({ kind: 'lease-renew', ids: [1n] }, { timeMs })
    expect(store.leases.get(1n)?.deadlineMs).toBe(15_000)
  })
})

describe('alarms', () => {
  const commands: MvccCommand[] = [
    txn(gets(1)),
    txn([], [txn([put('a')])]),
    { kind: 'lease-grant', id: 1n, ttlSeconds: 5 },
    del('a'),
    { kind: 'compact', revision: 1 },
  ]
  it.each([
    ['no-space', ['txn', 'no-space', 'no-space', 'delete-range', 'compact']],
    ['corrupt', ['txn', 'corrupt', 'corrupt', 'corrupt', 'corrupt']],
  ] as const)('%s refuses its commands, also after a snapshot, until it is deactivated', (type, expected) => {
    const alarm = { memberId: 'ffffffffffffffff', type }
    const activate = { kind: 'alarm', action: 'activate', alarm } as const
    const store = restore(createMvccStore(), partsOf(storeAfter(activate, activate)))
    expect(store.alarms).toEqual([alarm])
    const outcomes = commands.map((command) => store.apply(command, at))
    expect(outcomes.map((outcome) => (outcome.kind === 'refused' ? outcome.code : outcome.kind))).toEqual(expected)
    expect(store.apply(decodeMvccCommand(encode({ ...activate, action: 'deactivate' })), at)).toMatchObject({
      alarms: [alarm],
    })
    expect(store.apply(put('a'), at).kind).toBe('put')
  })
})

describe('watchers', () => {
  it('that are synced lose nothing to a compaction, and share their events', () => {
    const store = storeAfter(put('a'))
    const watchers = [all, { key: 'a' }].map((range) => store.watch({ ...range, prevKv: true }, () => undefined))
    for (const command of [put('a'), del('a'), { kind: 'compact', revision: 4 } as const]) store.apply(command, at)
    reclaimAll(store)
    const [one, other] = watchers
      .map((watcher) => watcher.take())
      .map((batch) => (batch.kind === 'events' ? batch.events : []))
    expect(one?.map(({ prevKv }) => prevKv !== undefined)).toEqual([true, true])
    expect(one?.[1]).toBe(other?.[1])
  })

  it('that start at a future revision get no earlier event from a snapshot that the store restores', () => {
    const store = createMvccStore()
    const watcher = store.watch({ key: 'a', startRevision: 4 }, () => undefined)
    restore(store, partsOf(storeAfter(put('a'), put('a'), put('a'))))
    expect(watcher.take()).toMatchObject({ events: [{ revision: 4 }] })
  })

  it('that are never read become slow, and are cancelled by a compaction', () => {
    const store = createMvccStore({ sliceChangesMax: 2 })
    const watcher = store.watch(all, () => undefined)
    for (const key of 'abc') store.apply(put(key), at)
    expect(store.stats).toMatchObject({ watchers: 1, slowWatchers: 1 })
    store.apply({ kind: 'compact', revision: 3 }, at)
    expect([watcher.take(), store.stats.watchers]).toEqual([{ kind: 'compacted', compactRevision: 3 }, 0])
  })

  it.each([
    ['all', all, 500],
    ['few', { key: '\0', rangeEnd: keyOf(2) }, 2],
  ])('that match %s of a large revision are offered only its start, and lose nothing', (_, range, count) => {
    const store = createMvccStore({ sliceChangesMax: 10 })
    for (let number = 0; number < 500; number++) store.apply(put(keyOf(number)), at)
    let looks = 0
    const watcher = store.watch(
      {
        ...range,
        get noDelete() {
          return looks++ < 0
        },
      },
      () => undefined,
    )
    store.apply(del('k', 'l'), at)
    expect(looks).toBeLessThan(20)
    expect(watcher.take()).toMatchObject({ events: { length: count } })
    store.apply(put('a'), at)
    expect([watcher.take(), store.stats.slowWatchers]).toMatchObject([{ events: { length: 1 } }, 0])
  })

  it('queue fewer events each when there are tens of thousands, so that unread ones cannot fill the heap', () => {
    const store = createMvccStore()
    for (let number = 0; number < 40_000; number++) store.watch({ key: 'other' }, () => undefined)
    const watcher = store.watch({ key: 'a' }, () => undefined)
    for (let number = 0; number < 150; number++) store.apply(put('a'), at)
    expect([store.stats.slowWatchers, watcher.take()]).toMatchObject([1, { events: { length: 150 } }])
  })

  it('of other prefixes are not looked at', () => {
    const store = createMvccStore()
    let looks = 0
    for (let number = 0; number < 1000; number++) {
      store.watch(
        {
          ...prefixRange(`${keyOf(number)}/`),
          get noPut() {
            return looks++ < 0
          },
        },
        () => undefined,
      )
    }
    store.apply(put(`${keyOf(5)}/a`), at)
    expect(looks).toBe(1)
  })
})

describe('snapshots and hashes', () => {
  it('an untouched store has no parts, and restoring none empties a store', () => {
    expect(restore(storeAfter(put('a')), partsOf(createMvccStore())).stats.keys).toBe(0)
  })

  it('a snapshot with a missing part is refused, and changes nothing', () => {
    const [parts, store] = [partsOf(filled(3, new Uint8Array(200_000))), storeAfter(put('a'))]
    for (const missing of parts)
      expect(() =>
        restore(
          store,
          parts.filter((part) => part !== missing),
        ),
      ).toThrow(expect.objectContaining({ code: 'kv-store/invalid-snapshot' }))
    expect(store.revision).toBe(2)
  })

  it('a bumped revision survives a snapshot, keeps the keys, and ends watches from before it', () => {
    const bumped = storeAfter(put('a'), put('b'), del('b'))
    bumped.bumpRevision(2 ** 40)
    const store = restore(createMvccStore(), partsOf(bumped))
    const revision = 2 ** 40 + 4
    expect(store.read({ kind: 'range', ...all })).toMatchObject({ revision, count: 1 })
    const watcher = store.watch({ ...all, startRevision: 100 }, () => undefined)
    expect(watcher.take()).toEqual({ kind: 'compacted', compactRevision: revision })
    expect(store.apply(put('c'), at)).toMatchObject({ revision: revision + 1 })
    expect(partsOf(restore(createMvccStore(), partsOf(store)))).toEqual(partsOf(store))
  })

  it('a hash covers the history up to its revision', () => {
    const [one, other] = [storeAfter(put('a'), put('b')), storeAfter(put('a'), put('c'))]
    expect(finish(one.hash(2))).toEqual(finish(other.hash(2)))
    expect(finish(one.hash(0))).not.toEqual(finish(other.hash(0)))
    expect(finish(one.hash(4))).toEqual({ kind: 'refused', code: 'future-revision' })
  })
})
