/** What the controllers of one machine ask of its unit manager and its host, and when. */

import { createManualClock, createModelKv } from '@cluster/testing'
import { createFakeSystemd, startTestDaemon } from '@cluster/testing/internal'
import { describe, expect, it, onTestFinished } from 'vitest'
import { unitKeys } from '../../test/secret-views.ts'
import type { FleetConfig } from '../controller.ts'

const db = 'db.service'
const id = 'a'.repeat(32)
const claimKey = `/f/claims/${db}/${id}`
const service = (fleet: string, line = '') => `[Service]\nExecStart=/bin/db\n${line}\n[X-Fleet]\n${fleet}\n`
const atMostOne = (line?: string) => service('AtMostOne=true', line)

/** A fleetd without an engine. `place` gives it a unit. */
async function startMachine(config: FleetConfig = {}) {
  const clock = createManualClock()
  const store = createModelKv({ clock })
  const kv = store.connect()
  const systemd = createFakeSystemd({ clock })
  const units = systemd.open()
  const permits: { stopInMs: number; killInMs: number }[] = []
  const host = { isShuttingDown: false, timeoutExtensions: 0, isHealthy: true, probes: 0 }
  const { close: stop, fleet } = await startTestDaemon({
    kv,
    units: {
      ...units,
      setFencingDeadline(name, deadline) {
        const nowMs = clock.monotonicMs()
        permits.push({ stopInMs: deadline.stopAtMs - nowMs, killInMs: deadline.killAtMs - nowMs })
        return units.setFencingDeadline(name, deadline)
      },
    },
    async prober() {
      host.probes += 1
      if (!host.isHealthy) throw new Error('the check cannot be run')
      return undefined
    },
    shutdown: { isUnderWay: async () => host.isShuttingDown, extendTimeout: () => void host.timeoutExtensions++ },
    machine: { id },
    config: { prefix: '/f', engineDisabled: true, ...config },
    clock,
  })
  onTestFinished(async () => {
    void stop()
    await clock.advance(20_000)
    await stop()
    await store[Symbol.asyncDispose]()
  })
  async function place(name: string, text: string): Promise<void> {
    for (const [key, value = ''] of Object.entries(unitKeys(name, text))) await store.put(`/f/${key}`, value)
    await store.put(`/f/job/${name}/target`, id)
    await clock.advance(1000)
  }
  const state = async () => (await store.get(`/f/states/${db}/${id}`))?.value
  return { clock, store, kv, systemd, units, permits, host, stop, place, state, fleet }
}

describe('the permit of a unit with AtMostOne=true', () => {
  it('counts from the request of a slow renewal, for the stop and for the kill', async () => {
    const { clock, kv, permits, place } = await startMachine()
    await place(db, atMostOne())
    kv.setSlow(800)
    await clock.advance(3000)
    expect(permits.at(-1)).toEqual({ stopInMs: 4200, killInMs: 6200 })
  })

  it('lasts for agent_ttl, and is renewed five times in it', async () => {
    const { clock, permits, place } = await startMachine({ agentTtlSeconds: 20 })
    await place(db, atMostOne())
    permits.length = 0
    await clock.advance(20_000)
    expect(permits).toEqual(Array.from({ length: 5 }, () => ({ stopInMs: 20_000, killInMs: 22_000 })))
  })

  it('has a claim that covers the longest stop timeout of its texts, rounded up', async () => {
    const { clock, store, place } = await startMachine()
    for (const timeout of ['1s', '30100ms', '1s']) await place(db, atMostOne(`TimeoutStopSec=${timeout}`))
    await clock.advance(1000)
    expect((await store.get(claimKey))?.ttlSeconds).toBe(38)
  })

  it.each([
    ['another machine', `/f/claims/${db}/other`],
    ['a machine with the same ID', claimKey],
  ])('is not renewed once %s has the claim', async (_, key) => {
    const { clock, store, permits, place } = await startMachine()
    await place(db, atMostOne())
    await store.delete(claimKey)
    await store.put(key, 'other-boot token', { ttlSeconds: 60 })
    permits.length = 0
    await clock.advance(3000)
    expect(permits).toEqual([])
  })

  it('interrupts a oneshot when it ends, and the oneshot runs again', async () => {
    const { clock, kv, systemd, place } = await startMachine()
    systemd.slowStart(db)
    await place(db, atMostOne('Type=oneshot'))
    kv.setUnavailable(true)
    await clock.advance(8000)
    kv.setUnavailable(false)
    await clock.advance(8000)
    expect(systemd.calls().filter((call) => call === `start ${db}`)).toHaveLength(2)
  })
})

describe('in a shutdown', () => {
  it('a slow stop keeps its claim, and fleetd asks systemd for more time', async () => {
    const { clock, store, systemd, host, stop, place } = await startMachine()
    await place(db, atMostOne())
    systemd.slowStop(db)
    host.isShuttingDown = true
    void stop()
    await clock.advance(12_000)
    expect(await store.get(claimKey)).toBeDefined()
    expect(host.timeoutExtensions).toBe(3)
    systemd.finishStop(db)
  })

  it('the handover begins when systemd stops the first unit, before it stops fleetd', async () => {
    const { clock, store, systemd, units, host, place } = await startMachine()
    await place(db, service('DrainSec=3'))
    host.isShuttingDown = true
    await units.stop(db)
    await place('new.service', service(''))
    await clock.advance(1000)
    expect((await store.get(`/f/machines/${id}/object`))?.value).toContain('draining')
    expect(systemd.calls()).not.toContain('start new.service')
  })

  it('a machine that cannot tell whether its units have stopped does not deregister', async () => {
    const { clock, store, systemd, host, stop, place } = await startMachine()
    await place(db, service(''))
    systemd.disconnect()
    host.isShuttingDown = true
    void stop()
    await clock.advance(7000)
    expect(await store.get(`/f/machines/${id}/object`)).toBeDefined()
  })
})

describe('a health check', () => {
  const checked = service('HealthCheck=exec /bin/check\nHealthIntervalSec=3')

  it('runs once in HealthIntervalSec= after its first success, until the unit stops', async () => {
    const { clock, units, host, place } = await startMachine()
    await place(db, checked)
    host.probes = 0
    await clock.advance(9000)
    await units.stop(db)
    await clock.advance(6000)
    expect(host.probes).toBe(3)
  })

  it('that cannot be run has not passed, although it did before the restart of its unit', async () => {
    const { clock, units, host, place, state } = await startMachine()
    await place(db, checked)
    expect(await state()).toContain('passing')
    host.isHealthy = false
    await units.restart(db)
    await clock.advance(2000)
    expect(await state()).toContain('"starting"')
  })
})

it('a timer whose last machine had a clock that is ahead starts only after the time of that run', async () => {
  const { clock, store, systemd, place } = await startMachine()
  await place(db, service(''))
  const atMs = clock.nowMs() + 1900
  await store.put('/f/job/db.timer/timer-stamp', JSON.stringify({ atMs, hasElapsed: true, machine: 'other' }))
  await place('db.timer', '[Timer]\nOnCalendar=daily\nPersistent=yes\n')
  await clock.advance(800)
  expect(systemd.upNames()).not.toContain('db.timer')
  await clock.advance(200)
  expect(systemd.upNames()).toContain('db.timer')
  expect(systemd.timerStampOf('db.timer')).toBe(atMs)
})

it('the state dump has the names and states of units, and neither their text nor their output', async () => {
  const { place, fleet } = await startMachine()
  await place(db, service('HealthCheck=exec /bin/check', 'Environment=PASSWORD=x'))
  const state = { LoadState: 'loaded', ActiveState: 'active', SubState: 'running', MachineID: id, UnitName: db }
  expect(JSON.parse(fleet.dumpState())).toEqual({
    Agent: { Cache: { TargetStates: { [db]: 'launched' } } },
    UnitStatePublisher: { Cache: { [db]: { ...state, UnitHash: expect.stringMatching(/^\w{40}$/) } }, ToPublish: {} },
    UnitStateGenerator: { Subscribed: [db] },
  })
})
