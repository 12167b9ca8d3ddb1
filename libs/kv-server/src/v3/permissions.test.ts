import type { Lease, LeaseId, Operation } from '@cluster/kv-store/v3'
import { expect, it, vi } from 'vitest'
import { permits, type Rights, rightsOf } from './permissions.ts'

const rights: Rights = { READ: [], WRITE: [['a', 'c']] }
const leaseOf = (id: LeaseId, key: string): [LeaseId, Lease] => [
  id,
  { id, ttlSeconds: 5, deadlineMs: 0, keys: new Set([key]) },
]
const putWith = (lease: LeaseId): Operation => ({ kind: 'put', key: 'a', value: new Uint8Array(), lease })
const txn = (success: Operation[], failure: Operation[] = []): Operation => ({
  kind: 'txn',
  compare: [],
  success,
  failure,
})

it('walks the keys of a lease once, however often a transaction names it', () => {
  const leases = new Map([leaseOf(1n, 'b')])
  const lookups = vi.spyOn(leases, 'get')
  const puts = Array(50).fill(putWith(1n))
  expect(permits(rights, txn([...puts, txn(puts)], puts), leases)).toBe(true)
  expect(lookups).toHaveBeenCalledOnce()
})

it('refuses a lease with a forbidden key beside an allowed one, and remembers nothing between requests', () => {
  const leases = new Map([leaseOf(1n, 'b'), leaseOf(2n, 'z')])
  for (const request of [txn([putWith(1n)], [txn([putWith(2n)])]), txn([putWith(2n), putWith(2n)]), putWith(2n)])
    expect(permits(rights, request, leases)).toBe(false)
  expect(permits(rights, putWith(1n), new Map([leaseOf(1n, 'z')]))).toBe(false)
})

it.each([
  ['a-c b-d', 'a-d'],
  ['a-d b-c', 'a-d'],
  ['a-b c-d', 'a-b c-d'],
  ['a-c b-\0', 'a-'],
  ['a-\0 b-c', 'a-'],
])('joins the permissions %j to %j', (granted, joined) => {
  const permissions = granted
    .split(' ')
    .map((range) => ({ permType: 'READ' as const, key: range[0] ?? '', rangeEnd: range.slice(2) }))
  const state = {
    tokenKey: '',
    revision: 1,
    users: new Map([['u', { roles: ['r'] }]]),
    roles: new Map([['r', permissions]]),
  }
  const { READ, WRITE } = rightsOf(state, 'u')
  expect([READ.map((interval) => interval.join('-')).join(' '), WRITE]).toEqual([joined, []])
})
