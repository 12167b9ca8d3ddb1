import { expect, it } from 'vitest'
import { createTestCluster, type TestCluster } from './cluster.ts'
import { testMachineId } from './machine.ts'

async function launch(cluster: TestCluster, ...fleet: readonly (readonly [string, string])[]): Promise<void> {
  const options = [
    { section: 'Service', name: 'ExecStart', value: '/bin/sleep infinity' },
    ...fleet.map(([name, value]) => ({ section: 'X-Fleet', name, value })),
  ]
  await cluster.client.putUnit('a.service', { options, targetState: 'launched' })
  await cluster.settle()
}

it('places a unit by the metadata of its machines', async () => {
  await using cluster = await createTestCluster({ machines: [{}, {}, { metadata: { disk: 'ssd' } }] })
  await launch(cluster, ['MachineMetadata', 'disk=ssd'])
  expect(cluster.runsOn('a.service')).toEqual([2])
})

it('moves the unit of a machine that is powered off, and lists the machine again after its boot', async () => {
  await using cluster = await createTestCluster({ config: { agentTtlSeconds: 60 } })
  await launch(cluster)
  await cluster.powerOff(cluster.machine(0).id)
  expect(cluster.runsOn('a.service')).toEqual([])
  await cluster.settle()
  expect(cluster.runsOn('a.service')).toEqual([1])
  await cluster.powerOn(0)
  await cluster.settle()
  expect(await cluster.client.listMachines()).toHaveLength(3)
})

it('runs an ordinary unit twice during a partition, and once after it', async () => {
  await using cluster = await createTestCluster()
  await launch(cluster)
  cluster.cut(0)
  await cluster.settle()
  expect(cluster.runsOn('a.service')).toEqual([0, 1])
  expect(await cluster.client.listMachines()).toHaveLength(2)
  cluster.heal(0)
  await cluster.settle()
  expect(cluster.runsOn('a.service')).toHaveLength(1)
})

it('fences an AtMostOne unit on a machine that is cut off', async () => {
  await using cluster = await createTestCluster()
  await launch(cluster, ['AtMostOne', 'true'])
  cluster.cut(0)
  await cluster.settle()
  expect(cluster.runsOn('a.service')).toEqual([1])
})

it('advances time until a promise settles, and gives up on one that never does', async () => {
  await using cluster = await createTestCluster({ machines: 0 })
  expect(await cluster.wait(cluster.clock.sleep(60_000).then(() => 'awake'))).toBe('awake')
  await expect(cluster.wait(new Promise(() => undefined))).rejects.toThrow('30 minutes of virtual time')
})

it('keeps its clock still while fleetd reads a large registry, so that `advance` alone ends an outage', async () => {
  await using cluster = await createTestCluster({ machines: 1 })
  cluster.cut(0)
  await cluster.clock.advance(10_000)
  // fleetd yields to the event loop after every 128 keys.
  for (let at = 0; at < 300; at++) await cluster.store.put(`/_coreos.com/fleet/filler/${at}`, '')
  cluster.heal(0)
  await cluster.clock.advance(10_000)
  expect(await cluster.store.get('/_coreos.com/fleet/lease/engine-leader')).toBeDefined()
})

it('names the valid indexes when a machine does not exist', async () => {
  await using cluster = await createTestCluster({ machines: 2 })
  expect(() => cluster.cut(2)).toThrow('no machine 2; use an ID or an index from 0 to 1')
})

it('gives each of a thousand machines a valid ID with its own short form', () => {
  const ids = Array.from({ length: 1000 }, (_, index) => testMachineId(index))
  expect(ids.filter((id) => !/^[0-9a-f]{32}$/.test(id))).toEqual([])
  expect(new Set(ids.map((id) => id.slice(0, 8))).size).toBe(1000)
})

it('a watch that begins while time advances sees a unit that exists only briefly', async () => {
  await using cluster = await createTestCluster()
  const kinds: string[] = []
  const watching = async (): Promise<void> => {
    for await (const { kind } of cluster.client.watch()) if (kinds.push(kind) && kind === 'unit-gone') return
  }
  const deploying = async (): Promise<void> => {
    await cluster.client.putUnit('a.service', { text: '[Service]\nExecStart=/bin/true\n' })
    await cluster.clock.sleep(2000)
    await cluster.client.deleteUnit('a.service')
  }
  await cluster.wait(Promise.all([watching(), deploying()]))
  expect(kinds).toContain('unit')
})
