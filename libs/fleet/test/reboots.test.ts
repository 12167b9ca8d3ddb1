/** Reboots in turn on the real engine and agents: the normal course, and its two traps. More is in reboots.long.test.ts. */
import { expect, it } from 'vitest'
import { createRebootWorld, db, logger } from './reboot-world.ts'
import { web } from './rollout-world.ts'

it('reboots each machine once, the leader last, within the budgets, and keeps a sticky unit and a cordon', async () => {
  await using world = await createRebootWorld({ size: 4, members: 3 })
  await world.apply([db, logger, web('v1')])
  const home = world.runsOn('db.service')
  await world.client.cordon({ machineId: world.machine(3).id, drain: false })
  await world.request([0, 1, 2, 3])
  const fewest = { web: 3, logger: 4 }
  const order = await world.untilDone(async () => {
    fewest.web = Math.min(fewest.web, await world.readyCount('web@.service'))
    fewest.logger = Math.min(fewest.logger, world.runsOn('logger.service').length)
    expect([[], home]).toContainEqual(world.runsOn('db.service'))
  })
  expect([order, fewest, world.runsOn('db.service')]).toEqual([[1, 2, 3, 0], { web: 3, logger: 3 }, home])
  expect(await world.client.listCordons()).toEqual([{ machineId: world.machine(3).id, drain: false }])
  await world.clock.advance(2000)
  const { events } = await world.client.listEvents({})
  expect(events.filter(({ kind }) => ['lost', 'brake', 'waits'].includes(kind))).toEqual([])
  const own = events.filter(({ subject, kind }) => subject === world.machine(1).id && kind.startsWith('reboot'))
  expect(own.map(({ kind }) => kind)).toEqual(['reboot-leaving', 'reboot-cleared', 'reboot-settling', 'rebooted'])
})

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
