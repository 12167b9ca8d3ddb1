/** A machine's part of a reboot. There is no leader: the tests give the slots. */
import type { RebootSlot } from '@cluster/rollout'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import type { FleetConfig } from '../src/index.ts'
import { createRebootWorld } from './reboot-world.ts'

const hourMs = 3_600_000

async function startMachine(config: FleetConfig = {}) {
  const system = { isRequired: true, reboots: 0 }
  const rebooter = { isRequired: async () => system.isRequired, reboot: async () => void system.reboots++ }
  const machines = { 0: { ports: { rebooter } } }
  const world = await createRebootWorld({ size: 1, config: { engineDisabled: true, ...config }, machines })
  const [{ id }, { keys }] = [world.machine(0), world.registry.engine]
  const stored = keys.rebootRequest(id)
  async function giveSlot(more: Partial<RebootSlot> = {}): Promise<void> {
    const { bootId = '', atMs = 0 } = (await stored.get()) ?? {}
    await keys
      .rebootSlots()
      .put({ slots: [{ machine: id, state: 'cleared', bootId, requestedAtMs: atMs, sinceMs: atMs, ...more }] })
  }
  return { ...world, id, system, stored, giveSlot }
}

describe('reboot_window', () => {
  /** The clock starts at 00:00 UTC, which is 02:00 on this machine. The window is open for the first 10 s. */
  function startInWindow(config: FleetConfig = {}) {
    const timeZone = vi.spyOn(Date.prototype, 'getTimezoneOffset').mockReturnValue(-120)
    onTestFinished(() => timeZone.mockRestore())
    return startMachine({
      ...config,
      rebootWindow: { weekdays: [0, 1, 2, 3, 4, 5, 6], startMs: 2 * hourMs, lengthMs: 10_000 },
    })
  }

  it.each(['fleetlock', 'reboot-required'])(
    'holds a queued request back when it closes in local time: %s',
    async (source) => {
      await using world = await startInWindow({ rebootsWhenRequired: source === 'reboot-required' })
      expect(await world.fleetLock(0, 'pre-reboot')).toMatchObject({ kind: 'outside_window' })
      await world.clock.advance(5000)
      expect(await world.stored.get()).toMatchObject({ source, windowOpensAtMs: Date.UTC(2020, 0, 2) })
    },
  )

  it('does not stop a machine that has its slot', async () => {
    await using world = await startInWindow({ rebootsWhenRequired: true })
    await world.clock.advance(6000)
    await world.giveSlot({ state: 'leaving' })
    await world.clock.advance(10_000)
    await world.giveSlot()
    await world.clock.advance(2000)
    expect(world.system.reboots).toBe(1)
  })
})

describe('/run/reboot-required', () => {
  it('ends its request when it is removed', async () => {
    await using world = await startMachine({ rebootsWhenRequired: true })
    await world.until(() => world.stored.get())
    world.system.isRequired = false
    await world.clock.advance(6000)
    expect(await world.stored.get()).toBeUndefined()
  })

  it('causes the next request 24 hours after a cancellation', async () => {
    await using world = await startMachine({ rebootsWhenRequired: true })
    await world.clock.advance(6000)
    await world.client.cancelReboot(world.id)
    await world.clock.advance(1000)
    // The monotonic clock jumps, because a day of heartbeats would take seconds.
    const requestAfter = async (hours: number) => {
      Object.assign(world.clock, { monotonicMs: () => world.clock.nowMs() + hours * hourMs })
      await world.clock.advance(15_000)
      return await world.stored.get()
    }
    expect(await requestAfter(23.9)).toBeUndefined()
    expect(await requestAfter(24)).toMatchObject({ source: 'reboot-required' })
  })
})

describe('a machine does not reboot', () => {
  it.each<Partial<RebootSlot>>([{ requestedAtMs: 1 }, { bootId: 'earlier' }, { machine: 'other' }])(
    'for the slot of another request: %j',
    async (slot) => {
      await using world = await startMachine()
      await world.request([0])
      await world.giveSlot(slot)
      await world.clock.advance(2000)
      expect(world.system.reboots).toBe(0)
      expect((await world.registry.reboots.read(world.id, new AbortController().signal)).slot).toBeUndefined()
    },
  )

  it.each(['request', 'slot'])('if its %s is withdrawn just after the clearance', async (withdrawn) => {
    await using world = await startMachine()
    await world.request([0])
    await world.giveSlot()
    await world.clock.advance(500)
    await (withdrawn === 'request' ? world.client.cancelReboot(world.id) : world.giveSlot({ state: 'leaving' }))
    await world.clock.advance(2000)
    expect(world.system.reboots).toBe(0)
  })
})

it('a second request keeps its place in the queue and --force, and a dry run queues nothing', async () => {
  await using world = await startMachine()
  await world.client.requestReboot(world.id, { isDryRun: true })
  expect(await world.stored.get()).toBeUndefined()
  await world.request([0], true)
  const first = await world.stored.get()
  await world.clock.advance(1000)
  await world.request([0])
  expect(await world.stored.get()).toEqual(first)
})

it('a write from an old view does not bring a cancelled request back', async () => {
  await using world = await startMachine()
  await world.request([0])
  const seen = await world.stored.get()
  await world.client.cancelReboot(world.id)
  await world.registry.agent.keys.rebootRequest(world.id).swap(seen, seen, new AbortController().signal)
  expect(await world.stored.get()).toBeUndefined()
})

describe('FleetLock', () => {
  it('neither replaces nor cancels the request of an operator', async () => {
    await using world = await startMachine()
    await world.request([0])
    await world.giveSlot()
    expect(await world.fleetLock(0, 'pre-reboot')).toBe(200)
    expect(await world.fleetLock(0, 'steady-state')).toBe(200)
    expect(await world.stored.get()).toMatchObject({ source: 'operator' })
  })

  it('leaves the slot to the leader after a reboot, and does not grant a second reboot with it', async () => {
    await using world = await startMachine()
    await world.stored.put({ source: 'fleetlock', bootId: 'earlier', atMs: 1 })
    await world.giveSlot()
    expect(await world.fleetLock(0, 'steady-state')).toBe(200)
    expect(await world.stored.get()).toBeDefined()
    expect(await world.fleetLock(0, 'pre-reboot')).toMatchObject({ status: 409, kind: 'no_slot' })
  })

  it('refuses a client whose request is cancelled while it waits', async () => {
    await using world = await startMachine()
    const cancelling = world.clock.sleep(1000).then(() => world.stored.delete())
    expect(await world.fleetLock(0, 'pre-reboot')).toMatchObject({ status: 409, kind: 'cancelled' })
    await cancelling
  })

  it('waits up to a minute for a clearance, which only --force cancels', async () => {
    await using world = await startMachine()
    const clearing = world.clock.sleep(58_000).then(() => world.giveSlot())
    expect(await world.fleetLock(0, 'pre-reboot')).toBe(200)
    await clearing
    await expect(world.client.cancelReboot(world.id)).rejects.toThrow('has begun its reboot')
    await world.client.cancelReboot(world.id, { isForced: true })
    expect(await world.stored.get()).toBeUndefined()
  })
})
