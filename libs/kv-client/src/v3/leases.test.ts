import { setImmediate } from 'node:timers/promises'
import { type EtcdErrorName, etcdError, etcdMethods } from '@cluster/etcd-api'
import { type Kv, KvError } from '@cluster/kv'
import { toRevision } from '@cluster/kv/internal'
import { seededRandom } from '@cluster/prelude'
import { createManualClock } from '@cluster/testing'
import { expect, it } from 'vitest'
import type { EtcdClientState } from '../connect-options.ts'
import { classifyFailure } from './classify-failure.ts'
import type { ClusterClient } from './cluster-client.ts'
import { createEtcd3Kv } from './etcd3.ts'
import { createLeaseManager } from './leases.ts'
import { decodeUtf8, encodeUtf8 } from './utf8.ts'

const refusal = (name: EtcdErrorName): KvError => classifyFailure(etcdError(name), 'http://m1:2379').error

/** Leases that never end and keys that stay as they were written; tells what it was asked. */
function start({ taken = 0, lostDeletes = 0, isDeleteDenied = false } = {}) {
  const asked: string[] = []
  const clock = createManualClock()
  let takenIds = taken
  let granted = 7n
  let deletesToLose = lostDeletes
  const members: Pick<ClusterClient, 'call'> = {
    async call(method, request) {
      const name = method.path.replace(/.*\//, '')
      const bytes = method.request.encode(request)
      const [operation] = name === 'Txn' ? etcdMethods.txn.request.decode(bytes).success : []
      const isDelete = operation?.requestDeleteRange !== undefined
      asked.push(isDelete ? 'Delete' : name)
      if (isDelete && deletesToLose-- > 0) throw new KvError('kv/timeout', 'no answer')
      if (isDelete && isDeleteDenied) throw refusal('permissionDenied')
      if (name === 'LeaseGrant' && takenIds-- > 0) throw refusal('leaseExists')
      if (name === 'LeaseGrant') granted = etcdMethods.leaseGrant.request.decode(bytes).id
      if (name === 'Txn') {
        const responseRange = { kvs: [{ key: operation?.requestRange?.key, modRevision: 3 }] }
        return method.response.decode(etcdMethods.txn.response.encode({ responses: [{ responseRange }] }))
      }
      if (name === 'Range') {
        const lease = decodeUtf8(etcdMethods.range.request.decode(bytes).key) === '/foreign' ? 1n : granted
        const kvs = [{ value: encodeUtf8('x'), modRevision: 3, lease }]
        return method.response.decode(etcdMethods.range.response.encode({ kvs }))
      }
      // All responses of the Lease service have these two fields.
      return method.response.decode(etcdMethods.leaseGrant.response.encode({ id: granted, ttl: 10 }))
    },
  }
  const leases = createLeaseManager(members, clock, seededRandom(1))
  const write = async (key: string): Promise<void> => {
    const lease = await leases.take(10)
    const written = { value: 'x', revision: toRevision(3), lease, ttlSeconds: 10, askedMs: clock.monotonicMs() }
    leases.wrote(key, written)
  }
  return { asked, clock, leases, write }
}

it('a key that is not refreshed in its time is removed with the next renewal', async () => {
  const { asked, clock, leases, write } = start()
  await write('/kept')
  await write('/left')
  for (let seconds = 0; seconds < 12; seconds += 6) {
    await clock.advance(6000)
    expect(await leases.refresh('/kept', 'x', 10)).toBe(3)
  }
  expect(asked.filter((name) => name === 'Delete')).toHaveLength(1)
})

it.each([
  ['fails is tried again', { lostDeletes: 1 }, 2],
  ['is denied is not tried again', { isDeleteDenied: true }, 1],
])('a removal that %s, and keeps no other key from its refresh', async (_, faults, deletes) => {
  const { asked, clock, leases, write } = start(faults)
  await write('/kept')
  await write('/left')
  for (let seconds = 0; seconds < 18; seconds += 6) {
    await clock.advance(6000)
    expect(await leases.refresh('/kept', 'x', 10)).toBe(3)
  }
  expect(asked.filter((name) => name === 'Delete')).toHaveLength(deletes)
})

it.each([
  ['is removed, although other keys keep its lease alive', '/left', 1],
  ['stays if it has the lease of another client', '/foreign', 0],
])('a key whose put got no answer %s', async (_, key, deletes) => {
  const { asked, clock, leases, write } = start()
  await write('/kept')
  leases.mayHaveWritten(key, 10)
  for (let seconds = 0; seconds < 36; seconds += 6) {
    await clock.advance(6000)
    expect(await leases.refresh('/kept', 'x', 10)).toBe(3)
  }
  expect(asked.filter((name) => name === 'Delete')).toHaveLength(deletes)
})

it('a client that missed a whole TTL deletes no keys', async () => {
  const { asked, clock, leases, write } = start()
  await write('/one')
  await write('/other')
  await clock.advance(60_000)
  expect(await leases.refresh('/one', 'x', 10)).toBe(3)
  await clock.advance(6000)
  expect(await leases.refresh('/other', 'x', 10)).toBe(3)
  expect(asked).not.toContain('Delete')
})

it('a lease ID that is taken is replaced, and the new ID encodes the TTL', async () => {
  const { asked, leases } = start({ taken: 2 })
  const lease = await leases.take(10)
  expect(await leases.lifetimes([lease, 0n])).toEqual(new Map([[lease, 10]]))
  expect(asked).toEqual(['LeaseGrant', 'LeaseGrant', 'LeaseGrant'])
})

it('many leases are asked for a few at a time', async () => {
  let [open, most] = [0, 0]
  const members: Pick<ClusterClient, 'call'> = {
    async call() {
      open += 1
      most = Math.max(most, open)
      await setImmediate()
      open -= 1
      return JSON.parse('{"ttl":5}')
    },
  }
  const ids = Array.from({ length: 100 }, (_, at) => BigInt(at))
  const left = await createLeaseManager(members, createManualClock(), seededRandom(1)).secondsLeft(ids)
  expect([left.size, most]).toEqual([99, 4])
})

it.each<[string, (kv: Kv) => Promise<unknown>, boolean]>([
  ['get', (kv) => kv.get('/a'), true],
  ['range', (kv) => kv.range('/a'), true],
  ['put', (kv) => kv.put('/a', 'x'), false],
  ['delete', (kv) => kv.delete('/a'), false],
  ['deletePrefix', (kv) => kv.deletePrefix('/a'), false],
])('only a read may go to another member after a timeout: %s', async (_, ask, mayBeRepeated) => {
  const calls: boolean[] = []
  const members: Pick<ClusterClient, 'call'> = {
    async call(_method, _request, { isIdempotent }) {
      calls.push(isIdempotent)
      throw new KvError('kv/timeout', 'no answer')
    },
  }
  const context: Partial<EtcdClientState> = { clock: createManualClock(), random: seededRandom(1), root: '/' }
  await expect(ask(createEtcd3Kv(members as ClusterClient, context as EtcdClientState))).rejects.toThrow('no answer')
  expect(calls).toEqual([mayBeRepeated])
})
