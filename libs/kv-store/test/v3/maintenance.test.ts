/** Alarms, the expiry of leases, and hashes. */
import { expect, it } from 'vitest'
import { type Alarm, createMvccStore } from '../../src/v3.ts'
import { finish, reclaimAll } from './support.ts'

const at = { term: 1, timeMs: 0 }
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
