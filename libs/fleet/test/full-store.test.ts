/** A store without room refuses new values, but still renews leases and deletes keys. */
import { KvError } from '@cluster/kv'
import { createTestCluster } from '@cluster/testing'
import { sleepServiceText } from '@cluster/testing/support/api-cluster'
import { expect, it } from 'vitest'

it('a machine whose changed record is refused stays registered, and keeps its units', async () => {
  await using cluster = await createTestCluster({ machines: 3 })
  const units = ['a.service', 'b.service', 'c.service']
  for (const unit of units)
    await cluster.client.putUnitText(unit, { text: sleepServiceText(), targetState: 'launched' })
  await cluster.settle()
  const places = async () => (await cluster.client.listUnits()).map(({ machineId }) => machineId)
  const before = await places()
  let isFull = true
  const refused = new Set<string>()
  for (const { kv } of cluster.machines) {
    const put = kv.put.bind(kv)
    const limited: typeof put = async (key, value, options) => {
      if (!isFull || options?.isRefresh) return await put(key, value, options)
      refused.add(key)
      throw new KvError('kv/refused', 'no space')
    }
    Object.assign(kv, { put: limited })
  }

  // The machine cannot publish the new state, and says so in its record.
  const machine = cluster.machine(2)
  machine.systemd.crash(machine.systemd.upNames()[0] ?? '')
  await cluster.clock.advance(60_000)
  expect([...refused]).toContain(`/_coreos.com/fleet/machines/${machine.id}/object`)
  expect([(await cluster.client.listMachines()).length, await places()]).toEqual([3, before])

  isFull = false
  await cluster.settle()
  expect([(await cluster.client.listMachines()).length, await places()]).toEqual([3, before])
})
