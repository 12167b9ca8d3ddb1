/** The requests of the D-Bus unit manager, on a fake bus. dbus-cases.ts checks their effects on a real systemd. */
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createManualClock } from '@cluster/testing'
import { loadableUnit } from '@cluster/unit-manager'
import { expect, it, onTestFinished, vi } from 'vitest'
import { type BusCall, type BusOptions, connectBus } from '../src/bus.ts'
import { openDbusUnitManager } from '../src/dbus-unit-manager.ts'
import { unitObjectPath } from '../src/object-path.ts'
import { managerInterface, propertiesInterface, unitInterface } from '../src/systemd-bus.ts'

vi.mock('../src/bus.ts', () => ({ connectBus: vi.fn() }))

const name = 'db.service'
const text = '[Service]\nExecStart=/bin/db\n'

/** A manager that finds a unit of an earlier fleetd process. Jobs end only by `endJob`. */
async function openManager({ activeState = 'active', lines = '', hasUnit = true, isInMemory = true } = {}) {
  const folder = mkdtempSync(join(tmpdir(), 'fake-bus-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const unitsDirectory = join(folder, 'units')
  mkdirSync(unitsDirectory, 0o755)
  if (hasUnit) writeFileSync(join(unitsDirectory, name), text + lines)
  const requests: BusCall[] = []
  const connections: BusOptions[] = []
  let onJob = (): void => undefined
  const jobQueued = new Promise<void>((resolve) => {
    onJob = resolve
  })
  async function call(request: BusCall): Promise<readonly unknown[] | undefined> {
    const { member, body = [] } = request
    if (member === 'GetUnit') return isInMemory ? [unitObjectPath(name)] : undefined
    if (member === 'Get') return [{ value: body[1] === 'FragmentPath' ? join(unitsDirectory, name) : undefined }]
    if (member === 'ListUnitsByNames') return [[[name, '', 'loaded', activeState, '']]]
    if (/Unit|Reload/.test(member)) requests.push(request)
    if (member.endsWith('Unit')) onJob()
    return member === 'EnableUnitFiles' ? [true] : ['/job/1']
  }
  vi.mocked(connectBus).mockImplementation(async (options) => {
    connections.push(options)
    return { call, isOpen: () => true, close: () => undefined }
  })
  const clock = createManualClock()
  const units = await openDbusUnitManager({ unitsDirectory, clock })
  onTestFinished(async () => await units[Symbol.asyncDispose]())
  const signal = (from: string, member: string, ...body: unknown[]) =>
    connections.at(-1)?.onSignal({ path: unitObjectPath(name), interface: from, member, body })
  async function endJob(result: string, value: string): Promise<void> {
    await jobQueued
    await clock.advance(0)
    signal(propertiesInterface, 'PropertiesChanged', unitInterface, { ActiveState: { value } })
    signal(managerInterface, 'JobRemoved', 1, '/job/1', name, result)
  }
  const members = () => requests.map(({ member }) => member)
  return { units, clock, folder, connections, requests, members, signal, jobQueued, endJob }
}

it('a unit with AtMostOne=true gets its permits after a restart of fleetd', async () => {
  const { units, folder } = await openManager({ lines: '[X-Fleet]\nAtMostOne=true\n' })
  expect((await units.list()).get(name)?.atMostOne).toEqual({ graceMs: 2000, wasInterrupted: false })
  await units.setFencingDeadline(name, { stopAtMs: 5000, killAtMs: 7000 })
  expect(readdirSync(join(folder, 'permits'))).toEqual([expect.stringContaining(name)])
})

it('the list has the ports and the health check of a unit', async () => {
  const { units } = await openManager()
  await units.load(name, loadableUnit(`${text}[X-Fleet]\nPort=80\n`))
  expect((await units.list()).get(name)).toMatchObject({ ports: { main: 80 }, healthCheck: { kind: 'tcp' } })
})

it('units and guards are linked and enabled only until the next boot', async () => {
  const { units, requests } = await openManager()
  await units.load(name, loadableUnit(`${text}[Install]\nWantedBy=multi-user.target\n[X-Fleet]\nAtMostOne=true\n`))
  const atRuntime = (member: string, file: string) => ({ member, body: [[expect.stringContaining(file)], true, true] })
  expect(requests).toMatchObject([
    atRuntime('LinkUnitFiles', 'fleet-permit@.service'),
    { member: 'DisableUnitFiles', body: [[name], true] },
    atRuntime('LinkUnitFiles', name),
    atRuntime('EnableUnitFiles', name),
  ])
})

it('systemd reads a changed text before the restart', async () => {
  const { units, members } = await openManager()
  await units.reload()
  await units.load(name, loadableUnit(`${text}Restart=always\n`))
  await units.reload()
  await units.restart(name)
  expect(members()).toEqual(['Reload', 'LinkUnitFiles', 'Reload', 'RestartUnit'])
})

it('the first unit of a machine starts without a daemon-reload', async () => {
  const { units, members } = await openManager({ hasUnit: false, isInMemory: false, activeState: 'inactive' })
  await units.load(name, loadableUnit(text))
  await units.reload()
  await units.start(name)
  expect(members()).toEqual(['LinkUnitFiles', 'StartUnit'])
})

it.each([
  ['needs a daemon-reload if systemd still has it', true, 'Reload'],
  ['needs no daemon-reload if systemd has dropped it', false, 'DisableUnitFiles'],
])('an unloaded unit %s', async (_, isInMemory, last) => {
  const { units, members, endJob } = await openManager({ isInMemory })
  await units.reload()
  await Promise.all([units.unload(name), endJob('done', 'inactive')])
  await units.reload()
  expect(members().at(-1)).toBe(last)
})

it('a start resets the start limit of a failed unit', async () => {
  const { units, members } = await openManager({ activeState: 'failed' })
  await units.start(name)
  expect(members()).toEqual(['ResetFailedUnit', 'StartUnit'])
})

it("an unload waits for longer than systemd's stop timeout, and removes the unit when it has stopped", async () => {
  const { units, clock, members, jobQueued, endJob } = await openManager()
  const unloading = units.unload(name)
  await jobQueued
  await clock.advance(91_000)
  expect(members()).toEqual(['StopUnit'])
  await endJob('done', 'inactive')
  await unloading
  expect(members()).toEqual(['StopUnit', 'GetUnitProcesses', 'ResetFailedUnit', 'DisableUnitFiles'])
  expect(await units.read(name)).toBeUndefined()
})

it.each(['systemd/refused', 'systemd/timeout'])('a unit stays listed if its unload ends with %s', async (code) => {
  const { units, clock, jobQueued, endJob } = await openManager()
  const failure = units.unload(name).catch((error: unknown) => error)
  await jobQueued
  await (code === 'systemd/timeout' ? clock.advance(100_000) : endJob('failed', 'active'))
  expect(await failure).toMatchObject({ code })
  expect((await units.list()).get(name)?.activeState).toBe('active')
})

it.each([
  ['done', 'fulfilled'],
  ['failed', 'rejected'],
  ['timeout', 'rejected'],
])('a reload whose job ends with %s is %s', async (result, status) => {
  const { units, endJob } = await openManager()
  const [reload] = await Promise.allSettled([units.reloadUnit(name), endJob(result, 'active')])
  expect(reload.status).toBe(status)
})

it.each(['D-Bus', 'systemd'])(
  'after a restart of %s, the list fails until the manager has reconnected',
  async (what) => {
    const { units, clock, connections, signal } = await openManager()
    if (what === 'D-Bus') connections[0]?.onClosed('closed')
    else signal('org.freedesktop.DBus', 'NameOwnerChanged', 'org.freedesktop.systemd1', '', ':1.9')
    await expect(units.list()).rejects.toMatchObject({ code: 'systemd/unavailable' })
    await clock.advance(1000)
    expect((await units.list()).get(name)?.activeState).toBe('active')
  },
)
