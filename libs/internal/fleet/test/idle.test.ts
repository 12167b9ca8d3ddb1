/** What machines hear of each other while nothing changes, and how one notices that it hears nothing any more. */
import type { Kv } from '@cluster/kv'
import { createModelKv } from '@cluster/testing'
import { machineIdAt, sleepServiceText, startCluster, type TestCluster } from '@cluster/testing/support/api-cluster'
import { expect, it, vi } from 'vitest'
import { createKeyspace } from '../src/index.ts'

const keyspace = createKeyspace()
const onMachine1 = sleepServiceText(`MachineID=${machineIdAt(1)}`)

async function keysHeardWithin(cluster: TestCluster, ms: number): Promise<readonly string[]> {
  const stop = new AbortController()
  const heard = new Set<string>()
  const listening = (async () => {
    for await (const events of cluster.store.watch(keyspace.prefix, cluster.store.revision(), stop.signal))
      for (const { key } of events) heard.add(key)
  })()
  await cluster.clock.advance(ms)
  stop.abort()
  await listening
  return [...heard]
}

/** Restarts a machine. The returned function makes the watches that it has open at that time deliver nothing more. */
async function withStallingWatches(machine: ReturnType<TestCluster['machine']>, isAgent = false): Promise<() => void> {
  await machine.kill()
  const watch: Kv['watch'] = machine.kv.watch.bind(machine.kv)
  let stalls = 0
  Object.assign(machine.kv, {
    watch: async function* (...given: Parameters<Kv['watch']>) {
      const before = stalls
      for await (const events of watch(...given)) if (stalls === before) yield events
    },
  })
  await machine.start({ isAgent })
  return () => void stalls++
}

it("the leader's renewals are heard only in a store that logs every refresh anyway", async () => {
  for (const logsRefreshes of [false, true]) {
    await using cluster = await startCluster({ size: 2, logsRefreshes })
    await cluster.clock.advance(5000)
    expect(await keysHeardWithin(cluster, 12_000)).toEqual(logsRefreshes ? [keyspace.engineLease] : [])
  }
})

it("a follower takes over at the leader's loss, although a refresh has changed the lease's revision", async () => {
  await using cluster = await startCluster({ size: 2 })
  await cluster.clock.advance(10_000)
  await cluster.powerOff(0)
  const value = (await cluster.value('lease/engine-leader')) ?? ''
  const onlyIf = { kind: 'value', value } as const
  await cluster.store.put(keyspace.engineLease, value, { isRefresh: true, onlyIf, ttlSeconds: 11 })
  await cluster.clock.advance(5100)
  expect(await cluster.value('lease/engine-leader')).toContain(machineIdAt(1))
})

it.each([{}, { logsRefreshes: true }, { isAgent: true }])(
  'a machine whose watch has stalled resyncs within twelve seconds: %o',
  async ({ logsRefreshes = false, isAgent }) => {
    await using cluster = await startCluster({ size: 2, logsRefreshes })
    const stall = await withStallingWatches(cluster.machine(1), isAgent)
    await cluster.clock.advance(5000)
    stall()
    await cluster.put('a.service', onMachine1)
    await cluster.clock.advance(12_000)
    expect(cluster.runsOn('a.service')).toEqual([1])
  },
)

it('writes beside the registry cause no full read, and a stall is noticed even if they overrun the history', async () => {
  await using cluster = await startCluster({ size: 2 })
  const stall = await withStallingWatches(cluster.machine(1))
  await cluster.clock.advance(5000)
  const reads = vi.spyOn(cluster.machine(1).kv, 'range')
  await cluster.store.put('/other', '1')
  await cluster.clock.advance(12_000)
  expect(reads.mock.calls.map(([prefix]) => prefix)).not.toContain(keyspace.prefix)
  stall()
  await cluster.put('a.service', onMachine1)
  await cluster.clock.advance(1)
  cluster.store.compact()
  await cluster.clock.advance(60_000)
  expect(cluster.runsOn('a.service')).toEqual([1])
})

it("a restarted fleetd notices a store that has gone back to a time after the machine's registration", async () => {
  await using cluster = await startCluster({ size: 2 })
  await using restored = createModelKv({ clock: cluster.clock })
  while (restored.revision() < cluster.store.revision()) await restored.put('/other', '1')
  await cluster.put('a.service', onMachine1)
  await cluster.clock.advance(5000)
  const machine = cluster.machine(1)
  await machine.kill()
  machine.use(restored)
  await machine.start()
  await cluster.clock.advance(10_000)
  expect(machine.systemd.upNames()).toEqual(['a.service'])
})
