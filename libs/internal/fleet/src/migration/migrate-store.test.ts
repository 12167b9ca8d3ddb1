import { createManualClock, createModelKv } from '@cluster/testing'
import { expect, it, onTestFinished } from 'vitest'
import { machineRecordCodec } from '../registry/codec.ts'
import { createKeyspace } from '../registry/keyspace.ts'
import { copyStoreKeys, finishMigration, switchStore } from './migrate-store.ts'

const keyspace = createKeyspace()
const target = keyspace.target('a.service')

async function openStores() {
  const clock = createManualClock()
  const [from, to] = [createModelKv({ clock }), createModelKv({ clock })]
  for (const store of [from, to]) onTestFinished(async () => await store[Symbol.asyncDispose]())
  await from.put(target, 'm1')
  return { from, to, clock, keyspace, prefixes: [] }
}

it('the last copy waits for the lease of the old leader, and has its last writes', async () => {
  const stores = await openStores()
  const { from, to, clock } = stores
  await from.put(keyspace.engineLease, '{}', { ttlSeconds: 10 })
  await from.put(keyspace.target('b.service'), 'm1')
  const switching = switchStore(stores)
  await clock.advance(9000)
  await from.put(target, 'm2')
  await from.delete(keyspace.target('b.service'))
  await clock.advance(2000)
  await switching
  expect((await to.range(keyspace.jobs)).entries).toMatchObject([{ key: target, value: 'm2' }])
})

it('a repeated switch that fails leaves the old engines paused', async () => {
  const stores = await openStores()
  await switchStore(stores)
  await stores.from.put(keyspace.engineLease, '{}', { ttlSeconds: 600 })
  const failure = switchStore(stores).catch((error: unknown) => error)
  await stores.clock.advance(62_000)
  expect(await failure).toMatchObject({ code: 'fleet/migration-failed' })
  expect((await stores.from.get(keyspace.engineVersion))?.value).toBe('997')
})

it('a copy is not overwritten once a machine uses it', async () => {
  const stores = await openStores()
  await switchStore(stores)
  await stores.to.put(keyspace.machine('m1'), '{}', { ttlSeconds: 5 })
  await expect(copyStoreKeys(stores)).rejects.toMatchObject({ code: 'fleet/store-in-use' })
})

it('the end of a migration also waits for a machine that has no units', async () => {
  const stores = await openStores()
  await switchStore(stores)
  await stores.from.put(keyspace.machine('m2'), '{}', { ttlSeconds: 5 })
  expect(await finishMigration(stores, false)).toEqual({ kind: 'waits', missing: ['m1', 'm2'] })
})

it('the end of a migration waits for each machine that was up, also without a look at the old store', async () => {
  const stores = await openStores()
  const record = { publicIp: '', metadata: {}, version: '', clusterVersion: 1 }
  await stores.from.put(keyspace.machineRecord('up'), machineRecordCodec.encode(record))
  await stores.from.put(keyspace.machineRecord('down'), machineRecordCodec.encode({ ...record, downSinceMs: 1 }))
  await switchStore(stores)
  const result = await finishMigration({ ...stores, from: stores.to }, false)
  expect(result).toEqual({ kind: 'waits', missing: ['m1', 'up'] })
})

it('the records of large files are not copied', async () => {
  const stores = await openStores()
  await stores.from.put(keyspace.largeFile('a'.repeat(64)), '{}')
  await copyStoreKeys(stores)
  expect(await stores.to.get(keyspace.largeFile('a'.repeat(64)))).toBeUndefined()
})
