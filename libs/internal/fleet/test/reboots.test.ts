/** Reboots in turn on the real engine and agents. More is in reboot-faults.test.ts. */
import { testMachineId } from '@cluster/testing/internal'
import { storeMember } from '@cluster/testing/support/api-cluster'
import { expect, it } from 'vitest'
import { locateStoreMembers, observeGateways } from '../src/leader/reboots/store-members.ts'
import type { ClusterView } from '../src/registry/cluster-view.ts'
import { machineRecordCodec } from '../src/registry/codec.ts'
import { createRebootWorld } from './reboot-world.ts'
import { service, web } from './rollout-world.ts'
import { viewOf } from './secret-views.ts'
import { machineKeys } from './view-keys.ts'

it('a machine that does not come back keeps the slot until it is forgotten', async () => {
  await using world = await createRebootWorld({ members: 1 })
  world.machine(1).failNextBoot()
  await world.request([1, 2])
  await world.clock.advance(60_000)
  expect(await world.queue()).toEqual(['m1 cleared: boot', 'm2 wanted: slots-taken m1'])
  expect((await world.store.get('/_coreos.com/fleet/reboot/slots'))?.ttlSeconds).toBeUndefined()
  await world.client.forgetMachine(world.machine(1).id)
  expect(await world.untilDone()).toEqual([2])
})

it('FleetLock says yes again to the holder of the slot, and leaves the reboot to it', async () => {
  await using world = await createRebootWorld()
  expect(await world.fleetLock(1, 'steady-state')).toBe(200)
  expect([await world.fleetLock(1, 'pre-reboot'), await world.fleetLock(1, 'pre-reboot')]).toEqual([200, 200])
  expect(await world.fleetLock(2, 'pre-reboot')).toEqual({
    status: 409,
    kind: 'no_slot',
    value: expect.stringContaining('m1'),
  })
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

it('a slot is reported after 30 minutes, and is still held after a year', async () => {
  await using world = await createRebootWorld({ members: 1 })
  world.machine(1).failNextBoot()
  await world.request([1, 2])
  await world.clock.advance(10_000)
  const holderAfter = async (minutes: number) => {
    const slots = (await world.slots()).map((slot) => ({ ...slot, sinceMs: world.clock.nowMs() - minutes * 60_000 }))
    await world.registry.engine.keys.rebootSlots().put({ slots })
    await world.clock.advance(3000)
    expect(await world.queue()).toEqual(['m1 cleared: boot', 'm2 wanted: slots-taken m1'])
    return (await world.slots())[0]
  }
  expect((await holderAfter(29))?.isOverdue).toBeUndefined()
  expect((await holderAfter(30))?.isOverdue).toBe(true)
  expect((await holderAfter(365 * 24 * 60))?.isOverdue).toBe(true)
})

it('a machine is not cleared if another member of the store fails during its drain', async () => {
  await using world = await createRebootWorld()
  await world.apply([web('v1')])
  await world.request([1])
  await world.untilState(1, 'leaving')
  world.unhealthy.add(2)
  await world.clock.advance(30_000)
  expect(await world.queue()).toEqual(['m1 leaving: store-member-unhealthy m2'])
  expect(await world.fleetLock(1, 'pre-reboot')).toMatchObject({ status: 409, kind: 'draining' })
  expect(world.rebootCounts()).toEqual([0, 0, 0])
})

/** The ports of a cluster on an etcd of three other hosts, of which these machines are the members. */
function onEtcd(...members: readonly number[]) {
  const list = async () => ['a', 'b', 'c'].map((id) => ({ ...storeMember(id), isExternal: true }))
  const machine = { ports: { store: { list, gateways: () => members.map(testMachineId) } } }
  return { size: 4, config: { rebootSlots: 4 }, machines: { 0: machine, 1: machine, 2: machine, 3: machine } }
}

it('the members of a cluster on etcd reboot one at a time, however many slots there are', async () => {
  await using world = await createRebootWorld(onEtcd(1, 2))
  await world.request([1, 2, 3])
  const holders = new Set<string>()
  await world.untilDone(async () => holders.add((await world.slots()).map(({ machine }) => machine).join()))
  const together = (...machines: number[]) =>
    [...holders].some((line) => machines.every((at) => line.includes(testMachineId(at))))
  expect([together(1, 2), together(1, 3)]).toEqual([false, true])
})

it('the reboot of the only member of a cluster on etcd gets a warning', async () => {
  await using world = await createRebootWorld(onEtcd(0))
  expect((await world.request([1])).warnings).toEqual([])
  expect((await world.request([0])).warnings).toEqual([expect.stringContaining('m0 is the only member')])
})

it('a machine keeps its slot until its units have been ready for MinReadySec=', async () => {
  await using world = await createRebootWorld()
  await world.apply([service('db.service', 'v1', ['MachineMetadata=n=1', 'MinReadySec=15'])])
  await world.request([1])
  await world.untilState(1, 'settling')
  await world.clock.advance(12_000)
  expect(await world.slots()).toMatchObject([{ state: 'settling' }])
  await world.clock.advance(8000)
  expect(await world.slots()).toEqual([])
})

it('a closed reboot_window holds FleetLock back, but not an operator', async () => {
  await using world = await createRebootWorld()
  const weekdays = [(new Date(world.clock.nowMs()).getDay() + 3) % 7]
  await world.machine(1).stop()
  await world.machine(1).start({ rebootWindow: { weekdays, startMs: 0, lengthMs: 60_000 } })
  await world.clock.advance(1000)
  expect(await world.fleetLock(1, 'pre-reboot')).toMatchObject({ status: 409, kind: 'outside_window' })
  await world.clock.advance(5000)
  expect(await world.queue()).toEqual(['m1 wanted: window'])
  // The request has to wait, so that the machine sees it without a slot.
  world.unhealthy.add(2)
  await world.request([1])
  await world.clock.advance(6000)
  world.unhealthy.clear()
  expect(await world.untilDone()).toEqual([1])
})

it.each([
  ['its name, which is a host name', { name: 'm1' }],
  ['the host name in its peer URL', { peerUrls: ['https://m1:2380'] }],
  ['the address in its peer URL', { peerUrls: ['https://10.0.0.2:2380'] }],
])('a member of an etcd is recognised by %s', async (_, member) => {
  await using world = await createRebootWorld({ size: 2 })
  const located = locateStoreMembers(await world.registry.readView(), [storeMember('e', member)])
  expect(located).toMatchObject([{ machines: [world.machine(1).id] }])
})

it('a member of the store that has not caught up does not count as healthy', async () => {
  await using world = await createRebootWorld({ size: 1 })
  const members = [1000, 1001].map((behind) => storeMember('e', { behind }))
  expect(locateStoreMembers(await world.registry.readView(), members).map(({ isHealthy }) => isHealthy)).toEqual([
    true,
    false,
  ])
})

it('members of the store with one host name are told apart by their IPv6 addresses', () => {
  const view = viewOf({
    ...machineKeys('m1', { hostName: 'debian', publicIp: 'fd00::1' }),
    ...machineKeys('m2', { hostName: 'debian', publicIp: 'fd00::2' }),
  })
  const members = [['https://[fd00::2]:2380'], []].map((peerUrls) => storeMember('e', { name: 'debian', peerUrls }))
  expect(locateStoreMembers(view, members)).toMatchObject([{ machines: ['m2'] }, { machines: ['m1', 'm2'] }])
})

it('no machine gets a slot while the members of the store cannot be listed', async () => {
  const store = { list: () => Promise.reject(new Error('no answer')) }
  await using world = await createRebootWorld({ size: 2, machines: { 0: { ports: { store } } } })
  await world.request([1])
  await world.clock.advance(3000)
  expect(await world.client.listReboots()).toMatchObject([{ state: 'wanted' }])
})

it('no machine gets a slot during a rollback', async () => {
  await using world = await createRebootWorld({ size: 2 })
  await world.commit([web('v1')], { state: 'rolling-back' })
  await world.request([1])
  await world.clock.advance(2000)
  expect(await world.queue()).toEqual(['m1 wanted: rollout'])
})

it('the last machine that is up keeps to the budgets, unlike a cluster of one machine', async () => {
  await using world = await createRebootWorld({ size: 2, members: 1 })
  await world.apply([web('v1', ['MachineMetadata=n=0'], 2)])
  await world.powerOff(1)
  await world.clock.advance(15_000)
  await world.request([0])
  await world.clock.advance(2000)
  expect(await world.queue()).toEqual(['m0 wanted: budget'])
})

it('a member of the store is recognised by any peer URL, also on a machine that is down', () => {
  const record = machineRecordCodec.encode({ publicIp: '10.0.0.2', metadata: {}, version: '' })
  const member = storeMember('e', { peerUrls: ['https://10.9.9.9:2380', 'https://10.0.0.2:2380'] })
  for (const keys of [machineKeys('m2', { publicIp: '10.0.0.2' }), { 'machines/m2/record': record }])
    expect(locateStoreMembers(viewOf(keys), [member])).toMatchObject([{ machines: ['m2'] }])
})

it('a member of a cluster on etcd is healthy only while it is up and not shutting down', () => {
  const view = viewOf({ ...machineKeys('m1'), ...machineKeys('m2', { shutdown: 'draining' }) })
  expect(observeGateways(view, ['m1', 'm2', 'm3']).map(({ isHealthy }) => isHealthy)).toEqual([true, false, false])
})
