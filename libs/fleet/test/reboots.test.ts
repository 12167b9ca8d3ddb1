/** Reboots in turn on the real engine and agents: the two traps. More is in reboot-faults.test.ts. */
import { storeMember } from '@cluster/testing/support/api-cluster'
import { expect, it } from 'vitest'
import { locateStoreMembers } from '../src/reboot/store-members.ts'
import type { ClusterView } from '../src/registry/cluster-view.ts'
import { createRebootWorld } from './reboot-world.ts'

it('a machine that does not come back keeps the slot until it is forgotten', async () => {
  await using world = await createRebootWorld({ members: 1 })
  world.machine(1).failNextBoot()
  await world.request([1, 2])
  await world.clock.advance(60_000)
  expect(await world.queue()).toEqual(['m1 cleared: it has yet to come back', 'm2 wanted: m1 has the slot'])
  expect((await world.store.get('/_coreos.com/fleet/reboot/slots'))?.ttlSeconds).toBeUndefined()
  await world.client.forgetMachine(world.machine(1).id)
  expect(await world.untilDone()).toEqual([2])
})

it('FleetLock says yes again to the holder of the slot, and leaves the reboot to it', async () => {
  await using world = await createRebootWorld()
  expect(await world.fleetLock(1, 'steady-state')).toBe(200)
  expect([await world.fleetLock(1, 'pre-reboot'), await world.fleetLock(1, 'pre-reboot')]).toEqual([200, 200])
  expect(await world.fleetLock(2, 'pre-reboot')).toEqual({ status: 409, kind: 'no_slot', value: 'm1 has the slot' })
  await world.powerOff(1)
  await world.powerOn(1)
  await world.untilState(2, 'cleared')
  expect([await world.fleetLock(1, 'steady-state'), await world.fleetLock(2, 'steady-state')]).toEqual([200, 200])
  expect(await world.untilDone()).toEqual([])
  expect(world.rebootCounts()).toEqual([0, 0, 0])
})

it('a member of the store whose machine is shutting down does not count as healthy', () => {
  const machines = new Map(Object.entries({ m0: {}, m1: { shutdown: 'announced' } }))
  const view = { machines, records: { machineRecord: new Map() } } as unknown as ClusterView
  const members = [...machines.keys()].map((name) => storeMember(name, { name, behind: 0 }))
  expect(locateStoreMembers(view, members).map(({ isHealthy }) => isHealthy)).toEqual([true, false])
})
