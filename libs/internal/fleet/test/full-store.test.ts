/** A store without room refuses writes, but still renews leased keys and deletes keys. */
import { KvError } from '@cluster/kv'
import { asStoreFull } from '@cluster/kv/internal'
import { createTestCluster } from '@cluster/testing/internal'
import { sleepServiceText } from '@cluster/testing/support/api-cluster'
import { expect, it, onTestFinished } from 'vitest'

/** Three machines with one unit each. */
async function openCluster() {
  const cluster = await createTestCluster({ machines: 3 })
  onTestFinished(async () => await cluster[Symbol.asyncDispose]())
  const disk = { isFull: false }
  const leased = new Set<string>()
  for (const { kv } of cluster.machines) {
    const put = kv.put.bind(kv)
    const limited: typeof put = async (key, value, options = {}) => {
      if (disk.isFull && !(options.isRefresh && leased.has(key)))
        throw asStoreFull(new KvError('kv/refused', 'no space'))
      const outcome = await put(key, value, options)
      if (outcome.ok && (options.isLeased ?? options.isRefresh)) leased.add(key)
      else if (outcome.ok) leased.delete(key)
      return outcome
    }
    Object.assign(kv, { put: limited })
  }
  const start = (unit: string, ...more: readonly string[]) =>
    cluster.client.putUnitText(unit, { text: sleepServiceText(...more), targetState: 'launched' })
  for (const unit of ['a.service', 'b.service', 'c.service']) await start(unit)
  await cluster.settle()
  const observe = async () => ({
    machines: (await cluster.client.listMachines()).length,
    places: (await cluster.client.listUnits()).map(({ machineId }) => machineId),
    states: (await cluster.store.range('/_coreos.com/fleet/states')).entries.length,
  })
  return { cluster, disk, start, observe, before: await observe() }
}

it('a machine whose changed state and record are refused stays registered, with its units and their states', async () => {
  const { cluster, disk, observe, before } = await openCluster()
  disk.isFull = true
  const { systemd } = cluster.machine(2)
  systemd.crash(systemd.upNames()[0] ?? '')
  await cluster.clock.advance(150_000)
  expect(await observe()).toEqual(before)

  disk.isFull = false
  await cluster.settle()
  expect(await observe()).toEqual(before)
})

it('a machine whose own quota refuses its changed state does not pass for healthy', async () => {
  const { cluster, observe } = await openCluster()
  const { kv, systemd } = cluster.machine(2)
  const put = kv.put.bind(kv)
  const limited: typeof put = (key, value, options) =>
    options?.isRefresh ? put(key, value, options) : Promise.reject(new KvError('kv/refused', 'over its quota'))
  Object.assign(kv, { put: limited })
  systemd.crash(systemd.upNames()[0] ?? '')
  await cluster.clock.advance(30_000)
  expect((await observe()).machines).toBe(2)
})

it('a machine that has just registered stays registered', async () => {
  const { cluster, disk, observe } = await openCluster()
  await cluster.machine(2).stop()
  await cluster.machine(2).start()
  await cluster.clock.advance(100)
  disk.isFull = true
  await cluster.clock.advance(30_000)
  expect((await observe()).machines).toBe(3)
})

it('a unit with AtMostOne=true that has just started keeps running', async () => {
  const { cluster, disk, start } = await openCluster()
  await start('db.service', 'AtMostOne=true')
  while (cluster.runsOn('db.service').length === 0) await cluster.clock.advance(50)
  disk.isFull = true
  await cluster.clock.advance(30_000)
  expect(cluster.runsOn('db.service')).toHaveLength(1)
})

it('a machine that was cut off cannot register again, but its units keep their place and run', async () => {
  const { cluster, disk, observe, before } = await openCluster()
  disk.isFull = true
  cluster.cut(2)
  await cluster.clock.advance(15_000)
  cluster.heal(2)
  await cluster.clock.advance(30_000)
  expect(await observe()).toMatchObject({ machines: 2, places: before.places })
  expect(cluster.machine(2).systemd.upNames()).toHaveLength(1)
})

it('the text of a destroyed unit is removed although the engine cannot place a waiting unit', async () => {
  const { cluster, disk, start } = await openCluster()
  const texts = async () => (await cluster.store.range('/_coreos.com/fleet/unit')).entries.length
  await start('waiting.service', 'Conflicts=a.service b.service c.service')
  await start('old.service', 'Global=true')
  await cluster.settle()
  const before = await texts()
  disk.isFull = true
  for (const unit of ['a.service', 'old.service']) await cluster.wait(cluster.client.deleteUnit(unit))
  await cluster.clock.advance(11 * 60_000)
  expect([await texts(), cluster.runsOn('waiting.service')]).toEqual([before - 1, []])
})
