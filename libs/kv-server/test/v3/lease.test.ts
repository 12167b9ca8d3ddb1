/** The Lease service (docs/rules/etcd-v3.md §6), with the replica's answers under the test's control. */
import { describe, expect, it, vi } from 'vitest'
import { randomLeaseId } from '../../src/v3/lease.ts'
import { bytes, open, openSlowStream, settle } from './open-api.ts'

it.each([
  [1000, -5, 2],
  [1000, 1, 2],
  [1000, 3, 3],
  [100, 0, 1],
  [2000, 2, 3],
  [2100, 3, 4],
])('with an election timeout of %i ms, a TTL of %i is granted as %i', async (electionMs, ttl, granted) => {
  const { api, store } = open({ electionMs })
  expect(await api.leaseGrant({ id: -7n, ttl })).toMatchObject({ id: -7n, ttl: granted })
  expect(store.leases.get(-7n)?.ttlSeconds).toBe(granted)
})

it('random IDs are distinct, positive, and fit into a signed 64-bit integer', () => {
  const ids = Array.from({ length: 200 }, randomLeaseId)
  expect(new Set(ids.filter((id) => id > 0n && id < 2n ** 63n)).size).toBe(200)
})

it.each([
  [59_999, 59, 60],
  [1000, 1, 60],
  [999, 0, 60],
  [0, 0, 60],
  [-1500, 0, 60],
  [90_000, 60, 60],
  [undefined, -1, 0],
])('with %s ms left, TimeToLive answers %i of %i s', async (remainingMs, ttl, grantedTtl) => {
  const { api, replica } = open()
  await api.leaseGrant({ id: 1n, ttl: 60 })
  replica.v3.timeToLive = (_id, settle) => settle({ kind: 'read', remainingMs })
  expect(await api.leaseTimeToLive({ id: 1n })).toMatchObject({ id: 1n, ttl, grantedTtl })
})

it.each([3, 501])('TimeToLive lists all %i keys in the order of their bytes, and only on request', async (count) => {
  const { api, store } = open()
  await api.leaseGrant({ id: 1n, ttl: 60 })
  const keys = ['\xff', ...Array.from({ length: count - 1 }, (_, at) => `${at % 2 ? 'a' : 'B'}${at}`)]
  for (const key of keys) store.apply({ kind: 'put', key, value: bytes(''), lease: 1n }, { timeMs: 0 })
  expect((await api.leaseTimeToLive({ id: 1n, keys: true })).keys).toEqual(keys.map(bytes).sort(Buffer.compare))
  expect((await api.leaseTimeToLive({ id: 1n })).keys).toEqual([])
})

it('leases are listed by their expiry', async () => {
  const { api } = open()
  for (const [index, ttl] of [20, 100, 9].entries()) await api.leaseGrant({ id: BigInt(index + 1), ttl })
  expect((await api.leaseLeases({})).leases.map(({ id }) => id)).toEqual([3n, 1n, 2n])
})

describe('a keep-alive stream', () => {
  function openWithHeldRenewals() {
    const opened = open()
    const { calls } = vi.spyOn(opened.replica.v3, 'renew').mockImplementation(() => undefined).mock
    return { ...opened, calls }
  }

  it('answers in the order of its requests, each with the revision from before its renewal', async () => {
    const { findHandler, put, calls } = openWithHeldRenewals()
    const { send, responses } = await openSlowStream(findHandler, 'leaseKeepAlive')
    for (const id of [1n, 2n]) {
      send({ id })
      await settle()
      put('a')
    }
    for (const [id, onRenewed] of calls.toReversed()) {
      onRenewed({ kind: 'renewed', ttlSeconds: 10 * Number(id) })
      await settle()
    }
    expect(responses).toMatchObject([
      { id: 1n, ttl: 10, header: { revision: 1 } },
      { id: 2n, ttl: 20, header: { revision: 2 } },
    ])
  })

  it('ends after a half-close only when its renewals are answered', async () => {
    const { api, calls } = openWithHeldRenewals()
    const stream = await api.leaseKeepAlive()
    stream.send({ id: 1n })
    stream.end()
    await settle()
    calls[0]?.[1]({ kind: 'renewed', ttlSeconds: 5 })
    const ttls: number[] = []
    for await (const { ttl } of stream) ttls.push(ttl)
    expect(ttls).toEqual([5])
  })
})
