/** A cluster that moves to another store: no unit stops for it, none runs twice, nothing is lost. */
import { type Route, routes } from '@cluster/fleet-api'
import { type Kv, KvError } from '@cluster/kv'
import { createModelKv, type ModelKv } from '@cluster/testing'
import {
  createApiRequest,
  machineIdAt,
  sleepServiceText,
  startCluster,
  type TestCluster,
  type TestMachine,
} from '@cluster/testing/support/api-cluster'
import { afterEach, expect, it } from 'vitest'
import {
  copyStoreKeys,
  createKeyspace,
  defaultPrefix,
  finishMigration,
  type StoreMigrationOptions,
  switchStore,
} from '../src/index.ts'

const toStop: (() => unknown)[] = []
afterEach(async () => {
  for (const stop of toStop.splice(0).reverse()) await stop()
})

const lease = '/coreos.com/network/subnets/10.5.1.0-24'
const units = ['a.service', 'b.service', 'c.service']

async function start(): Promise<{
  cluster: TestCluster
  to: ModelKv
  there: StoreMigrationOptions
  back: StoreMigrationOptions
}> {
  const cluster = await startCluster()
  toStop.push(() => cluster[Symbol.asyncDispose]())
  const { clock, store: from } = cluster
  const to = createModelKv({ clock })
  toStop.push(() => to[Symbol.asyncDispose]())
  for (const unit of units) await cluster.put(unit, sleepServiceText())
  await from.put(lease, 'of a machine', { ttlSeconds: 86_400 })
  await clock.advance(20_000)
  const shared = { keyspace: createKeyspace(), prefixes: ['/coreos.com/network'], clock }
  return { cluster, to, there: { ...shared, from, to }, back: { ...shared, from: to, to: from } }
}

/** Lets time pass until it is done. */
async function during<T>({ clock }: TestCluster, work: Promise<T>): Promise<T> {
  let isDone = false
  const settled = work.finally(() => {
    isDone = true
  })
  settled.catch(() => undefined)
  for (let turn = 0; turn < 200 && !isDone; turn++) await clock.advance(500)
  return settled
}

async function restartOn({ clock }: TestCluster, machine: TestMachine, store: ModelKv): Promise<void> {
  await machine.stop()
  machine.use(store)
  await machine.start()
  // Longer than a machine may be silent.
  await clock.advance(90_000)
}

const startsAndStops = ({ machines }: TestCluster): readonly string[] =>
  machines.flatMap(({ systemd }) => systemd.calls().filter((call) => /^(re)?(start|stop)/.test(call)))

it('hashes of passwords come along, although they are outside the registry', async () => {
  const { cluster, to, there } = await start()
  // No virtual time passes while scrypt runs in real time.
  const request = createApiRequest('PUT', '/fleet/v1/access/ann', { password: 'long enough' })
  await cluster.machine(0).fleet().api(request)
  await copyStoreKeys(there)
  expect((await to.range(there.keyspace.passwords)).entries).toHaveLength(1)
})

it('secrets come along, and the machines open them in the new store', async () => {
  const { cluster, to, there } = await start()
  const secret = { name: 'pw', base64: btoa('one') }
  await cluster.client.createSecretKey({})
  await cluster.client.setSecret('shop', secret)
  await during(cluster, switchStore(there))
  for (const machine of cluster.machines) await restartOn(cluster, machine, to)
  await finishMigration(there, false)
  expect(await cluster.client.setSecret('shop', secret)).toMatchObject({ version: 1, isChanged: false })
})

it('machine by machine: no unit stops or starts, and what was submitted meanwhile runs at the end', async () => {
  const { cluster, to, there } = await start()
  const before = startsAndStops(cluster)
  expect(before).toHaveLength(3)
  expect(await copyStoreKeys(there)).toMatchObject({ removed: 0 })
  expect(await copyStoreKeys(there)).toMatchObject({ written: 0, removed: 0 })
  await during(cluster, switchStore(there))
  const said = cluster.machines.flatMap(({ log }) =>
    log.filter(({ message }) => /moving to another store/.test(message)),
  )
  expect(said).toHaveLength(3)
  expect(await to.get(lease)).toMatchObject({ value: 'of a machine', ttlSeconds: expect.any(Number) })

  for (const [index, machine] of cluster.machines.entries()) {
    expect(await finishMigration(there, false)).toMatchObject({ kind: 'waits' })
    await restartOn(cluster, machine, to)
    if (index === 0) {
      // Once through a machine of the new store, once through one of the old.
      await cluster.put('new.service', sleepServiceText())
      const body = {
        options: [{ section: 'Service', name: 'ExecStart', value: '/bin/true' }],
        desiredState: 'launched',
      }
      expect((await cluster.ask('PUT', '/fleet/v1/units/refused.service', body, cluster.machine(1))).status).toBe(409)
      // fleet 1.0 does not refuse.
      await cluster.store.put(`${defaultPrefix}/job/late.service/object`, '{}')
    }
    expect(startsAndStops(cluster)).toEqual(before)
  }
  expect(await finishMigration(there, false)).toEqual({ kind: 'finished', leftBehind: ['late.service'] })
  await cluster.clock.advance(10_000)
  expect(cluster.runsOn('new.service')).toHaveLength(1)
  expect(startsAndStops(cluster)).toHaveLength(4)

  const [lost = 0] = cluster.runsOn('a.service')
  await cluster.machine(lost).powerOff()
  await cluster.clock.advance(90_000)
  expect(cluster.runsOn('a.service')).toHaveLength(1)
})

it('a migration can be rolled back, before and after it is finished', async () => {
  const { cluster, to, there, back } = await start()
  const before = startsAndStops(cluster)
  await during(cluster, switchStore(there))
  await restartOn(cluster, cluster.machine(0), to)
  await restartOn(cluster, cluster.machine(0), cluster.store)
  expect(await finishMigration(back, false)).toEqual({ kind: 'finished', leftBehind: [] })
  expect(startsAndStops(cluster)).toEqual(before)

  for (const [migration, store] of [
    [there, to],
    [back, cluster.store],
  ] as const) {
    await cluster.clock.advance(90_000)
    await during(cluster, switchStore(migration))
    for (const machine of cluster.machines) await restartOn(cluster, machine, store)
    expect(await finishMigration(migration, false)).toEqual({ kind: 'finished', leftBehind: [] })
  }
  await cluster.clock.advance(90_000)
  expect(startsAndStops(cluster)).toEqual(before)
  await cluster.put('new.service', sleepServiceText())
  await cluster.clock.advance(10_000)
  expect(cluster.runsOn('new.service')).toHaveLength(1)
})

it('a store that somebody else uses is not touched', async () => {
  const { cluster, to, there } = await start()
  await to.put('/coreos.com/network/config', 'of another overlay')
  await expect(copyStoreKeys(there)).rejects.toMatchObject({
    code: 'fleet/store-in-use',
    message: expect.stringContaining('/coreos.com/network/config'),
  })
  await to.put(`${defaultPrefix}/machines/${machineIdAt(7)}/object`, '{}', { ttlSeconds: 30 })
  await expect(switchStore(there)).rejects.toMatchObject({ code: 'fleet/store-in-use' })
  expect(to.revision()).toBe(2)
  await expect(copyStoreKeys({ ...there, to: cluster.store.connect() })).rejects.toMatchObject({
    code: 'fleet/store-in-use',
  })
  // The two stores the wrong way round.
  await expect(copyStoreKeys({ ...there, from: createModelKv(), to })).rejects.toMatchObject({
    code: 'fleet/store-in-use',
  })
  await expect(copyStoreKeys({ ...there, prefixes: ['/'] })).rejects.toMatchObject({ code: 'fleet/migration-failed' })
})

it('an empty store is not copied over an earlier copy', async () => {
  const { to, there } = await start()
  const { entries } = await copyStoreKeys(there)
  await using empty = createModelKv()
  await expect(copyStoreKeys({ ...there, from: empty })).rejects.toMatchObject({ code: 'fleet/migration-failed' })
  expect((await to.range('/')).entries).toHaveLength(entries + 1)
})

it('a machine that has not followed refuses every route that can change something, and answers reads', async () => {
  const { cluster, there } = await start()
  await during(cluster, switchStore(there))
  const changing = Object.values<Route>(routes).filter(
    ({ method, right }) => method !== 'GET' && !['none', 'read'].includes(right),
  )
  for (const { method, path } of changing) {
    const { status, text } = await cluster.ask(method, path.replace('{name}', 'a.service'), {})
    expect([status, text], `${method} ${path}`).toEqual([409, expect.stringContaining('moved to another store')])
  }
  expect((await cluster.ask('GET', '/fleet/v1/engine')).json).toMatchObject({ pause: { cause: 'moved' } })
})

it('if the last copy fails the engines of the old store go on', async () => {
  const { cluster, to, there } = await start()
  await copyStoreKeys(there)
  const switching = switchStore(there)
  await cluster.clock.advance(1000)
  expect(await cluster.value('engine/version')).toBe('997')
  to.setUnavailable(true)
  await expect(during(cluster, switching)).rejects.toMatchObject({ code: 'kv/unavailable' })
  await cluster.put('new.service', sleepServiceText())
  await cluster.clock.advance(20_000)
  expect(cluster.runsOn('new.service')).toHaveLength(1)
})

it('a machine that is lost meanwhile is given up by name, and its units move', async () => {
  const { cluster, to, there } = await start()
  await during(cluster, switchStore(there))
  const [lost = 0] = cluster.runsOn('a.service')
  await cluster.machine(lost).powerOff()
  for (const machine of cluster.machines) if (machine !== cluster.machine(lost)) await restartOn(cluster, machine, to)
  expect(await finishMigration(there, false)).toEqual({ kind: 'waits', missing: [machineIdAt(lost)] })
  expect(cluster.runsOn('a.service')).toEqual([])
  // The old store may be gone by now.
  cluster.store.setUnavailable(true)
  expect(await finishMigration(there, true)).toEqual({ kind: 'finished', leftBehind: [] })
  await cluster.clock.advance(90_000)
  expect(cluster.runsOn('a.service')).toHaveLength(1)
})

it('a machine that returns to the old store does not start its unit with AtMostOne=true a second time', async () => {
  const { cluster, to, there } = await start()
  await cluster.put('one.service', `${sleepServiceText()}\n[X-Fleet]\nAtMostOne=true\n`)
  await cluster.clock.advance(10_000)
  const lost = cluster.machine(cluster.runsOn('one.service')[0] ?? -1)
  await lost.powerOff()
  await during(cluster, switchStore(there))
  for (const machine of cluster.machines) if (machine !== lost) await restartOn(cluster, machine, to)
  await finishMigration(there, true)
  await cluster.clock.advance(90_000)
  await lost.start()
  await cluster.clock.advance(90_000)
  expect(cluster.runsOn('one.service')).toHaveLength(1)
})

it.each([
  ['has lost its quorum', new KvError('kv/timeout', 'no leader')],
  ['has lost its v2 API', new KvError('kv/invalid-answer', '404')],
])('is finished although the old store %s', async (_, failure) => {
  const { cluster, to, there } = await start()
  await during(cluster, switchStore(there))
  for (const machine of cluster.machines) await restartOn(cluster, machine, to)
  const from: Kv = { ...there.from, range: () => Promise.reject(failure) }
  expect(await finishMigration({ ...there, from }, false)).toEqual({ kind: 'finished', leftBehind: [] })
  expect(await to.get(`${defaultPrefix}/engine/version`)).toBeUndefined()
})

it('if the old store is lost in the last copy, the failure says how its engines are let go', async () => {
  const { cluster, there, back } = await start()
  await copyStoreKeys(there)
  const switching = switchStore(there)
  await cluster.clock.advance(1000)
  cluster.store.setUnavailable(true)
  await expect(during(cluster, switching)).rejects.toMatchObject({
    code: 'fleet/migration-failed',
    hint: expect.stringContaining('--finish NEW OLD'),
  })
  cluster.store.setUnavailable(false)
  expect(await cluster.value('engine/version')).toBe('997')
  expect(await finishMigration(back, false)).toEqual({ kind: 'finished', leftBehind: [] })
  expect(await cluster.value('engine/version')).not.toBe('997')
})

/** A connection that is cut for good at its Nth request: whoever asks then is dead, and cleans up nothing. */
function dyingAfter(requests: { left: number }, kv: Kv): Kv {
  const orDead = <T>(ask: () => Promise<T>): Promise<T> => {
    requests.left -= 1
    return requests.left < 0 ? Promise.reject(new KvError('kv/aborted', 'killed')) : ask()
  }
  return {
    range: (...given) => orDead(() => kv.range(...given)),
    get: (...given) => orDead(() => kv.get(...given)),
    put: (...given) => orDead(() => kv.put(...given)),
    delete: (...given) => orDead(() => kv.delete(...given)),
    deletePrefix: (...given) => orDead(() => kv.deletePrefix(...given)),
    watch: kv.watch,
  }
}

it('a migration that is killed at any request and repeated has the same result', async () => {
  const { cluster, to, there } = await start()
  const before = startsAndStops(cluster)
  const finish = (migration: StoreMigrationOptions): Promise<unknown> => finishMigration(migration, true)
  const steps: readonly ((migration: StoreMigrationOptions) => Promise<unknown>)[] = [
    copyStoreKeys,
    switchStore,
    finish,
  ]
  for (const step of steps) {
    for (let count = 0, isKilled = true; isKilled; count++) {
      const requests = { left: count }
      const migration = { ...there, from: dyingAfter(requests, there.from), to: dyingAfter(requests, to) }
      isKilled = await during(cluster, step(migration)).then(
        () => false,
        () => true,
      )
    }
  }
  expect((await to.range(defaultPrefix)).entries.filter(({ key }) => /job\/.*\/target$/.test(key))).toHaveLength(3)
  expect(await to.get(`${defaultPrefix}/engine/version`)).toBeUndefined()
  expect(startsAndStops(cluster)).toEqual(before)
})
