/** Alarms, the expiry of leases, and hashes. */
import { describe, expect, it } from 'vitest'
import { type Alarm, createMvccStore, type MvccCommand, type MvccStore } from '../../src/v3.ts'
import { applyAll, at, compact, del, get, grant, put, storeAfter, txn } from './commands.ts'
import { createDraws } from './draw-command.ts'
import { finish, partsOf, reclaimAll, restore } from './support.ts'

const corrupt: Alarm = { memberId: '1', type: 'corrupt' }

it('disarming an alarm leaves those of other members and types', () => {
  const store = createMvccStore()
  const others: Alarm[] = [
    { memberId: '2', type: 'corrupt' },
    { memberId: '1', type: 'no-space' },
  ]
  for (const alarm of [corrupt, ...others])
    expect(store.apply({ kind: 'alarm', action: 'activate', alarm }, at)).toMatchObject({ alarms: [alarm] })
  store.apply({ kind: 'alarm', action: 'deactivate', alarm: corrupt }, at)
  expect(store.alarms).toEqual(others)
})

it('during the alarm CORRUPT a lease can be renewed, and is not due', () => {
  const store = createMvccStore()
  store.apply({ kind: 'lease-grant', id: 1n, ttlSeconds: 5 }, at)
  store.apply({ kind: 'alarm', action: 'activate', alarm: corrupt }, at)
  expect(store.apply({ kind: 'lease-renew', ids: [1n] }, at)).toMatchObject({ ttlsSeconds: [5] })
  expect(store.nextDeadlineMs(at.term)).toBeUndefined()
})

it('leases expire in the order of their deadlines, whatever the order of their grants', () => {
  const store = createMvccStore()
  const ttls = [1, 9, 2, 10, 11, 3, 8, 5, 7, 4, 6]
  for (const ttlSeconds of ttls) store.apply({ kind: 'lease-grant', id: BigInt(ttlSeconds), ttlSeconds }, at)
  const left = ttls.map((_, index) => {
    store.apply({ kind: 'lease-expire', term: 1 }, { term: 1, timeMs: 1000 * (index + 1) })
    return store.leases.size
  })
  expect(left).toEqual([10, 9, 8, 7, 6, 5, 4, 3, 2, 1, 0])
})

it('a hash is computed in slices, and is not changed by a compaction between them', () => {
  const store = createMvccStore({ partBytes: 100, sliceChangesMax: 4 })
  for (let count = 0; count < 50; count += 1) store.apply({ kind: 'put', key: 'a', value: new Uint8Array(50) }, at)
  const [expected, slices] = [finish(store.hash(0)), store.hash(0)]
  expect(slices.next().done).toBe(false)
  store.apply({ kind: 'compact', revision: store.revision }, at)
  reclaimAll(store)
  expect(finish(slices)).toEqual(expected)
})

it('disarming an alarm that is not active reports none', () =>
  expect(storeAfter().apply({ kind: 'alarm', action: 'deactivate', alarm: corrupt }, at)).toMatchObject({ alarms: [] }))

it.each<[string, MvccCommand, 'neither' | 'corrupt' | 'both']>([
  ['a range', get('a'), 'neither'],
  ['a transaction of ranges', txn([get('a')], [get('a')]), 'neither'],
  ['a renewal', { kind: 'lease-renew', ids: [1n] }, 'neither'],
  ['an alarm', { kind: 'alarm', action: 'activate', alarm: corrupt }, 'neither'],
  ['a delete', del('a'), 'corrupt'],
  ['a delete in the branch that does not run', txn([get('a')], [del('a')]), 'corrupt'],
  ['a compaction', compact(1), 'corrupt'],
  ['a revocation', { kind: 'lease-revoke', id: 1n }, 'corrupt'],
  ['an expiry', { kind: 'lease-expire', term: 1 }, 'corrupt'],
  ['a put without a value', put('a', { value: new Uint8Array() }), 'both'],
  ['a put in the branch that does not run', txn([del('a')], [put('a')]), 'both'],
  ['a grant', grant(2n), 'both'],
])('the alarms that refuse %s are as in etcd, and CORRUPT goes first', (_, command, refusers) => {
  const codeDuring = (...types: Alarm['type'][]) => {
    const alarms = types.map((type) => ({ kind: 'alarm', action: 'activate', alarm: { memberId: '1', type } }) as const)
    const outcome = storeAfter(grant(1n), ...alarms).apply(command, at)
    return outcome.kind === 'refused' ? outcome.code : undefined
  }
  expect(codeDuring('no-space')).toBe(refusers === 'both' ? 'no-space' : undefined)
  for (const code of [codeDuring('corrupt'), codeDuring('no-space', 'corrupt'), codeDuring('corrupt', 'no-space')])
    expect(code).toBe(refusers === 'neither' ? undefined : 'corrupt')
})

describe('a lease', () => {
  const expireAt = (store: MvccStore, timeMs: number, term = 1) =>
    store.apply({ kind: 'lease-expire', term }, { term, timeMs })
  const ids = (count: number): bigint[] => Array.from({ length: count }, (_, index) => BigInt(index + 1))

  it('needs an ID, lasts at least a second, and keeps its terms if its ID is granted again', () => {
    const store = storeAfter(grant(1n, -5), put('a', { lease: 1n }))
    const outcomes = [grant(0n), grant(1n, 9)].map((command) => store.apply(command, at))
    expect(outcomes).toMatchObject([{ code: 'lease-not-found' }, { code: 'lease-exists' }])
    expect([...store.leases.values()]).toMatchObject([{ ttlSeconds: 1, deadlineMs: 1000, keys: new Set(['a']) }])
  })

  it('ends at its deadline, which is rounded up, and also during the alarm NOSPACE', () => {
    const store = createMvccStore()
    store.apply(grant(1n, 1), { term: 1, timeMs: 0.25 })
    store.apply({ kind: 'alarm', action: 'activate', alarm: { memberId: '1', type: 'no-space' } }, at)
    expireAt(store, 1000.5)
    expect(store.nextDeadlineMs(1)).toBe(1001)
    expireAt(store, 1001)
    expect(store.leases.size).toBe(0)
  })

  it("gets its TTL from a new leader, also if that leader's first entry is another grant", () => {
    const store = storeAfter(grant(1n))
    store.apply(grant(2n, 1), { term: 2, timeMs: 60_000 })
    expireAt(store, 62_000, 2)
    expect(Array.from(store.leases.values(), ({ deadlineMs }) => deadlineMs)).toEqual([67_000, 63_000])
  })

  it('that is imported has its keys, and gets its TTL from the first leader', () => {
    const store = createMvccStore()
    const version = { key: 'a', createRevision: 2, modRevision: 2, version: 1, value: new Uint8Array(), lease: 1n }
    const leases = [
      { id: 1n, ttlSeconds: 9e9 },
      { id: 2n, ttlSeconds: 0 },
    ]
    store.load({ compactRevision: 7, leases, versions: [version] })
    expect([store.revision, store.nextDeadlineMs(1), ...store.leases.values()]).toMatchObject([
      7,
      0,
      { ttlSeconds: 9e9, deadlineMs: 0, keys: new Set(['a']) },
      { ttlSeconds: 1, deadlineMs: 0 },
    ])
    expireAt(store, 5000)
    expect([store.leases.size, store.nextDeadlineMs(1)]).toEqual([2, 6000])
  })

  it('with the deadline of others ends in the order of the IDs, in a revision of its own', () => {
    const order = [3n, -1n, 10n, 2n]
    const store = storeAfter(...order.map((id) => grant(id)), txn(order.map((id) => put(`${id}`, { lease: id }))))
    const watchers = order.map((id) => store.watch({ key: `${id}` }, () => undefined))
    expireAt(store, 5000)
    expect(watchers.map((one) => one.take())).toMatchObject(
      [5, 3, 6, 4].map((revision) => ({ events: [{ revision }] })),
    )
  })

  it('is due first if it has the earliest deadline, through any grants, renewals, revocations and snapshots', () => {
    let store = createMvccStore()
    const { below, chance } = createDraws(1, store)
    for (let timeMs = 0; timeMs < 30_000; timeMs += 10) {
      const id = BigInt(1 + below(100))
      const other: MvccCommand = chance(0.5) ? { kind: 'lease-revoke', id } : { kind: 'lease-renew', ids: [id] }
      store.apply(chance(0.5) ? grant(id, 1 + below(4)) : other, { term: 1, timeMs })
      expireAt(store, timeMs)
      if (chance(0.002)) store = restore(createMvccStore(), partsOf(store))
      const earliestMs = Math.min(...Array.from(store.leases.values(), ({ deadlineMs }) => deadlineMs))
      expect(store.nextDeadlineMs(1) ?? Number.POSITIVE_INFINITY).toBe(earliestMs)
    }
  })

  it('is left to the next expiry after 1,000 others', () => {
    const store = storeAfter(...ids(1002).map((id) => grant(id)))
    expireAt(store, 5000)
    expect([...store.leases.keys()]).toEqual([1001n, 1002n])
  })

  it('is left to the next expiry after 10,000 keys', () => {
    const store = storeAfter(...ids(3).map((id) => grant(id)), put('a', { lease: 2n }))
    applyAll(store, txn(ids(9999).map((key) => put(`${key}`, { lease: 1n }))))
    expireAt(store, 5000)
    expect([...store.leases.keys()]).toEqual([3n])
  })
})
