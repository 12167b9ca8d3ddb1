/** Alarms, leases, and hashes. */
import { describe, expect, it } from 'vitest'
import { type Alarm, createMvccStore, type MvccCommand } from '../../src/index.ts'
import { at, compact, del, get, grant, put, storeAfter, txn } from './commands.ts'
import { finish, reclaimAll } from './support.ts'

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

it('during the alarm CORRUPT a lease can be renewed', () => {
  const store = createMvccStore()
  store.apply({ kind: 'lease-grant', id: 1n, ttlSeconds: 5 }, at)
  store.apply({ kind: 'alarm', action: 'activate', alarm: corrupt }, at)
  expect(store.apply({ kind: 'lease-renew', ids: [1n] }, at)).toMatchObject({ ttlsSeconds: [5] })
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
  it('needs an ID, lasts at least a second, and keeps its terms if its ID is granted again', () => {
    const store = storeAfter(grant(1n, -5), put('a', { lease: 1n }))
    const outcomes = [grant(0n), grant(1n, 9)].map((command) => store.apply(command, at))
    expect(outcomes).toMatchObject([{ code: 'lease-not-found' }, { code: 'lease-exists' }])
    expect([...store.leases.values()]).toMatchObject([{ ttlSeconds: 1, deadlineMs: 1000, keys: new Set(['a']) }])
  })

  it('has a deadline that is rounded up', () => {
    const store = createMvccStore()
    store.apply(grant(1n, 1), { timeMs: 0.25 })
    expect(store.leases.get(1n)?.deadlineMs).toBe(1001)
  })

  it('that is imported has its keys, and gets its deadline from its first renewal', () => {
    const store = createMvccStore()
    const version = { key: 'a', createRevision: 2, modRevision: 2, version: 1, value: new Uint8Array(), lease: 1n }
    const leases = [
      { id: 1n, ttlSeconds: 9e9 },
      { id: 2n, ttlSeconds: 0 },
    ]
    store.load({ compactRevision: 7, leases, versions: [version] })
    expect([store.revision, ...store.leases.values()]).toMatchObject([
      7,
      { ttlSeconds: 9e9, deadlineMs: 0, keys: new Set(['a']) },
      { ttlSeconds: 1, deadlineMs: 0 },
    ])
    store.apply({ kind: 'lease-renew', ids: [2n] }, { timeMs: 5000 })
    expect(store.leases.get(2n)?.deadlineMs).toBe(6000)
  })
})
