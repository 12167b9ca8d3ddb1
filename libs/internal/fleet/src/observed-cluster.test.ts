import { setImmediate } from 'node:timers/promises'
import type { Kv } from '@cluster/kv'
import { type Logger, seededRandom, silentLogger, silentMeter } from '@cluster/prelude'
import { createManualClock, createModelKv, type ManualClock } from '@cluster/testing'
import { expect, it } from 'vitest'
import { createFleetEvents } from './events.ts'
import { needsExpiryOn } from './leader/leadership.ts'
import { createRegistryChangeBuffer } from './leader/placement/change-buffer.ts'
import { createObservedCluster, type ObservedCluster } from './observed-cluster.ts'
import { encodeLease, encodeMachine } from './registry/codec.ts'
import { createKeyspace } from './registry/keyspace.ts'
import { createStoreHealth } from './store-health.ts'

const observe = (kv: Kv, clock: ManualClock, log: Logger = silentLogger): ObservedCluster =>
  createObservedCluster({
    kv,
    keyspace: createKeyspace('/f'),
    machine: 'self',
    health: createStoreHealth(clock.monotonicMs, 4500),
    events: createFleetEvents(log, silentMeter, clock),
    clock,
    random: seededRandom(1),
    log,
    losses: { ttlMs: 6000, deletedGraceMs: 2000 },
    stallTimeoutMs: 6000,
    needsExpiry: needsExpiryOn('self', createKeyspace('/f')),
  })

it('a burst of writes that arrive late does not count as a stalled watch, but a write that never arrives does', async () => {
  const clock = createManualClock()
  await using store = createModelKv({ clock })
  const kv: Kv = {
    range: (...given) => store.range(...given),
    get: (...given) => store.get(...given),
    put: (...given) => store.put(...given),
    delete: (...given) => store.delete(...given),
    deletePrefix: (...given) => store.deletePrefix(...given),
    watch: async function* (...given) {
      for await (const events of store.watch(...given)) {
        await clock.sleep(30)
        yield events
      }
    },
  }
  const warnings: string[] = []
  const log: Logger = { ...silentLogger, warn: (message) => void warnings.push(message) }
  const observed = observe(kv, clock, log)
  const write = async (key: string, value: string): Promise<void> => {
    const written = await store.put(key, value)
    if (written.ok) observed.wrote(written.value)
  }
  const stop = new AbortController()
  const ended = observed.run(stop.signal)
  await clock.advance(10)
  for (let count = 0; count < 2000; count++) {
    await write('/f/job/a.service/target', `m${count}`)
    await clock.advance(10)
  }
  expect(warnings).toEqual([])
  await clock.advance(100)
  // No watch of the prefix ever brings this one.
  await write('/elsewhere', 'x')
  await clock.advance(10_000)
  expect(warnings).toEqual(['the watch of the store is behind, reading again'])
  stop.abort()
  await clock.advance(100)
  await ended
})

it('a registry that takes long to read is read to its end, whatever this machine writes meanwhile', async () => {
  const clock = createManualClock()
  await using store = createModelKv({ clock })
  const slow = store.connect()
  let reads = 0
  slow.range = async (prefix, signal) => {
    await clock.sleep(20_000, signal)
    const snapshot = await store.range(prefix, signal)
    reads += 1
    return snapshot
  }
  const observed = observe(slow, clock)
  const stop = new AbortController()
  const ended = observed.run(stop.signal)
  await clock.advance(20_000)
  expect(reads).toBe(1)
  for (let beat = 0; beat < 30; beat++) {
    // No watch of the prefix ever brings this one.
    const written = await store.put('/elsewhere', 'x')
    if (written.ok) observed.wrote(written.value)
    await clock.advance(2000)
  }
  expect(reads).toBe(3)
  stop.abort()
  await clock.advance(100)
  await ended
})

it('a large registry is read with yields, and the previous view stays until the read is complete', async () => {
  const clock = createManualClock()
  await using store = createModelKv({ clock })
  const keyspace = createKeyspace('/f')
  const ids = Array.from({ length: 400 }, (_, index) => `m${index}`)
  const register = async (id: string, version: string): Promise<void> => {
    const value = encodeMachine({ id, publicIp: '', metadata: { version }, engineDisabled: false, version })
    await store.put(keyspace.machine(id), value)
  }
  for (const id of ids) await register(id, '1')
  const connection = store.connect()
  const observed = observe(connection, clock)
  const takeChanged = createRegistryChangeBuffer(observed)
  const stop = new AbortController()
  const ended = observed.run(stop.signal)
  const versions = (): ReadonlySet<unknown> =>
    new Set([...(observed.view()?.machines.values() ?? [])].map(({ version }) => version))
  const seen: ReadonlySet<unknown>[] = []
  const until = async (version: string): Promise<void> => {
    while (!versions().has(version)) {
      seen.push(versions())
      await clock.advance(1)
      await setImmediate()
    }
  }
  await until('1')
  expect(takeChanged()).toEqual({ units: new Set(), machines: new Set(ids) })
  expect(takeChanged()).toEqual({ units: new Set(), machines: new Set() })

  connection.setUnavailable(true)
  for (const id of ids) await register(id, '2')
  await clock.advance(1000)
  connection.setUnavailable(false)
  await until('2')
  expect(versions()).toEqual(new Set(['2']))
  expect(takeChanged()?.machines).toEqual(new Set(ids))
  // Never a part of it.
  expect(Math.max(...seen.map(({ size }) => size))).toBeLessThanOrEqual(1)
  stop.abort()
  await clock.advance(10)
  await ended
})

it("a follower asks only whether the leader's key has expired, and the leader asks for every machine", async () => {
  const clock = createManualClock()
  await using store = createModelKv({ clock })
  const keyspace = createKeyspace('/f')
  const connection = store.connect()
  let needsExpiry: ((key: string) => boolean) | undefined
  const watch = connection.watch.bind(connection)
  connection.watch = (prefix, after, signal, options) => {
    needsExpiry = options?.needsExpiry
    return watch(prefix, after, signal)
  }
  const stop = new AbortController()
  const ended = observe(connection, clock).run(stop.signal)
  const whenLeads = async (machine: string): Promise<readonly (boolean | undefined)[]> => {
    await store.put(keyspace.engineLease, encodeLease({ machine, version: 1 }))
    await clock.advance(100)
    return ['self', 'one', 'other'].map((id) => needsExpiry?.(keyspace.machine(id)))
  }
  expect(await whenLeads('one')).toEqual([false, true, false])
  expect(await whenLeads('self')).toEqual([true, true, true])
  expect(await whenLeads('other')).toEqual([false, false, true])
  stop.abort()
  await clock.advance(100)
  await ended
})
