/** Two machines with one ID: the cluster learns of it, and the one that is kept out does no harm. */
import { createTestCluster, createTestMachine, type TestCluster } from '@cluster/testing/internal'
import { machineIdAt, sleepServiceText } from '@cluster/testing/support/api-cluster'
import { expect, it, onTestFinished } from 'vitest'

const id = machineIdAt(1)

/** Two machines; `a.service` must run on the second, which has the address 10.0.0.2. */
async function openCluster(): Promise<TestCluster> {
  const cluster = await createTestCluster({ machines: 2 })
  onTestFinished(async () => await cluster[Symbol.asyncDispose]())
  await cluster.client.putUnitText('a.service', { text: sleepServiceText(`MachineID=${id}`), targetState: 'launched' })
  await cluster.clock.advance(3000)
  return cluster
}

async function startClone({ clock, store }: TestCluster, config = {}) {
  const clone = createTestMachine({ clock, kv: store.connect(), index: 98, id, config })
  onTestFinished(clone.kill)
  await clone.start()
  await clock.advance(15_000)
  return clone
}

const addressInCluster = async ({ client }: TestCluster) =>
  (await client.listMachines()).find((machine) => machine.id === id)?.primaryIp

it('a clone reports its address for as long as it runs, and starts no unit', async () => {
  const cluster = await openCluster()
  const clone = await startClone(cluster)
  await cluster.clock.advance(60_000)
  expect((await cluster.client.anomalies()).duplicateMachines).toEqual([{ machineId: id, primaryIp: '10.0.0.99' }])
  expect([await addressInCluster(cluster), clone.systemd.calls()]).toEqual(['10.0.0.2', []])
  await clone.kill()
  await cluster.clock.advance(16_000)
  expect((await cluster.client.anomalies()).duplicateMachines).toEqual([])
})

it('the key that fleet 1.0 has left behind is no clone, although it lives for 30 s', async () => {
  const cluster = await openCluster()
  const { clock, store, client } = cluster
  const late = createTestMachine({ clock, kv: store.connect(), index: 2 })
  onTestFinished(late.kill)
  const leftover = JSON.stringify({ ID: late.id, PublicIP: '10.0.0.3', Version: '1.0.0' })
  await store.put(`/_coreos.com/fleet/machines/${late.id}/object`, leftover, { ttlSeconds: 30 })
  await late.start()
  await clock.advance(29_000)
  expect((await client.anomalies()).duplicateMachines).toEqual([])
  await clock.advance(20_000)
  expect((await client.listMachines()).map((machine) => machine.id)).toContain(late.id)
})

it.each([{}, { drainOnStop: true }])('a clone that shuts down changes no key of the original: %j', async (config) => {
  const cluster = await openCluster()
  const clone = await startClone(cluster, config)
  const readKeys = async () =>
    (await cluster.store.range('/_coreos.com/fleet')).entries
      .filter(({ key }) => !/duplicates|lease/.test(key))
      .map(({ key, value }) => [key, value])
  const before = await readKeys()
  const stateRevision = async () => (await cluster.store.get(`/_coreos.com/fleet/states/a.service/${id}`))?.revision
  const revision = await stateRevision()
  await clone.stop()
  expect([await readKeys(), await stateRevision()]).toEqual([before, revision])
  expect(cluster.machine(1).log.filter(({ level }) => level === 'warn')).toEqual([])
})

it('a machine whose ID a clone took while it was cut off gives way, so that its units run once', async () => {
  const cluster = await openCluster()
  cluster.cut(1)
  await cluster.clock.advance(15_000)
  const clone = await startClone(cluster)
  expect([cluster.runsOn('a.service'), clone.systemd.upNames()]).toEqual([[1], ['a.service']])
  // The fake machines number their invocations alike; real invocation IDs are random.
  await clone.systemd.open().restart('a.service')
  cluster.heal(1)
  await cluster.clock.advance(20_000)
  expect([cluster.runsOn('a.service'), clone.systemd.upNames()]).toEqual([[], ['a.service']])
  expect(await addressInCluster(cluster)).toBe('10.0.0.99')
  expect((await cluster.client.anomalies()).duplicateMachines).toEqual([{ machineId: id, primaryIp: '10.0.0.2' }])
})

it('a machine replaces the key of its previous boot before that expires', async () => {
  const cluster = await openCluster()
  await cluster.machine(1).powerOff()
  await cluster.machine(1).start()
  await cluster.clock.advance(3000)
  expect(cluster.runsOn('a.service')).toEqual([1])
})

it('a clone with the same address gives the key back to the original', async () => {
  const cluster = await openCluster()
  const { clock, store } = cluster
  const clone = createTestMachine({ clock, kv: store.connect(), index: 98, id, publicIp: '10.0.0.2' })
  onTestFinished(clone.kill)
  await clone.powerOff()
  await clone.start()
  await clock.advance(60_000)
  expect((await cluster.client.anomalies()).duplicateMachines).toEqual([{ machineId: id, primaryIp: '10.0.0.2' }])
  expect([cluster.runsOn('a.service'), clone.systemd.calls()]).toEqual([[1], []])
})
