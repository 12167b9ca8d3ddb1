/** What start, stop, restart and a move mean for a unit, whatever becomes of the daemons meanwhile. */

import type { Kv } from '@cluster/kv'
import {
  type ApiResponse,
  machineIdAt,
  sleepServiceText,
  startCluster,
  type TestCluster,
  type TestClusterOptions,
  type TestMachine,
} from '@cluster/testing/support/api-cluster'
import { afterEach, describe, expect, it } from 'vitest'
import { createKeyspace } from '../src/registry/keyspace.ts'
import { createRegistry } from '../src/registry/registry.ts'

const clusters: TestCluster[] = []
afterEach(async () => {
  for (const cluster of clusters.splice(0)) await cluster[Symbol.asyncDispose]()
})
async function start(options?: TestClusterOptions): Promise<TestCluster> {
  const cluster = await startCluster(options)
  clusters.push(cluster)
  return cluster
}

const once = '[Service]\nType=oneshot\nExecStart=/bin/true'
const timer = '[Timer]\nOnActiveSec=1d'
const socket = '[Socket]\nListenStream=8080'
const drain = (cluster: TestCluster, index: number) =>
  cluster.ask(
    'PUT',
    `/fleet/v1/cordons/${machineIdAt(index)}`,
    { drain: true },
    cluster.machine(1 - Math.min(index, 1)),
  )
const want = (cluster: TestCluster, unit: string, desiredState: string) =>
  cluster.ask('PUT', `/fleet/v1/units/${unit}`, { desiredState })
const stateOf = async (cluster: TestCluster, unit: string): Promise<ApiResponse['json']> =>
  (await cluster.ask('GET', `/fleet/v1/state/${unit}`)).json
const why = async (cluster: TestCluster, unit: string): Promise<string> =>
  (await cluster.ask('GET', `/fleet/v1/units/${unit}/why`)).text
const invocationOf = ({ systemd }: TestMachine, unit: string) => systemd.runtimeOf(unit)?.invocationId
const startsOf = ({ systemd }: TestMachine, unit: string): number =>
  systemd.calls().filter((call) => call === `start ${unit}` || call === `restart ${unit}`).length

it('a unit that fails while a new fleetd waits for the store is reported at once', async () => {
  const cluster = await start({ size: 1 })
  const machine = cluster.machine(0)
  await cluster.put('a.service', sleepServiceText())
  await cluster.clock.advance(2000)
  await machine.kill()
  const started = machine.start()
  machine.kv.setUnavailable(true)
  await cluster.clock.advance(200)
  machine.systemd.crash('a.service')
  machine.kv.setUnavailable(false)
  await cluster.clock.advance(3000)
  await started
  expect(await stateOf(cluster, 'a.service')).toMatchObject({ systemdActiveState: 'failed' })
})

describe('a unit that was started outside fleet', () => {
  it('goes on when fleetd is restarted, killed or upgraded', async () => {
    const cluster = await start({ size: 1 })
    const machine = cluster.machine(0)
    await cluster.put('bak.service', sleepServiceText(), 'loaded')
    await cluster.put('bak.timer', timer)
    await cluster.clock.advance(10)
    machine.systemd.activate('bak.service')
    const before = invocationOf(machine, 'bak.service')
    for (const end of [machine.stop, machine.kill]) {
      await end()
      await machine.start()
      await cluster.clock.advance(20_000)
      expect(machine.systemd.upNames()).toEqual(['bak.service', 'bak.timer'])
      expect(invocationOf(machine, 'bak.service')).toBe(before)
    }
  })

  it('is not confused with what fleet has started: a stop ends that, also after a crash', async () => {
    const cluster = await start({ size: 1 })
    const machine = cluster.machine(0)
    await cluster.put('a.service', sleepServiceText())
    await cluster.clock.advance(10)
    await machine.kill()
    await cluster.store.put('/_coreos.com/fleet/job/a.service/target-state', 'loaded')
    await machine.start()
    await cluster.clock.advance(7000)
    expect(machine.systemd.upNames()).toEqual([])
  })
})

describe('timers, sockets and paths', () => {
  it.each([
    ['in one round', 0],
    ['the service a while later', 5000],
  ])('wait for what they start, %s', async (_when, laterMs) => {
    const cluster = await start({ size: 1 })
    await cluster.put('gl.timer', timer)
    await cluster.clock.advance(laterMs)
    await cluster.put('gl.service', once, 'loaded')
    await cluster.clock.advance(10)
    expect(cluster.machine(0).systemd.upNames()).toEqual(['gl.timer'])
  })

  it('a socket whose service runs already gets its turn, and the service comes back behind it', async () => {
    const cluster = await start({ size: 1 })
    const machine = cluster.machine(0)
    await cluster.put('web.service', sleepServiceText())
    await cluster.clock.advance(10)
    const before = invocationOf(machine, 'web.service')
    machine.systemd.slowStop('web.service')
    await cluster.put('web.socket', socket)
    await cluster.clock.advance(3000)
    expect(machine.systemd.runtimeOf('web.socket')?.activeState).toBe('inactive')
    machine.systemd.finishStop('web.service')
    await cluster.clock.advance(10)
    expect(machine.systemd.upNames()).toEqual(['web.service', 'web.socket'])
    expect(invocationOf(machine, 'web.service')).not.toBe(before)
    await cluster.clock.advance(60_000)
    expect(startsOf(machine, 'web.service')).toBe(2)
  })

  it('a socket that the machine still has as its own, as while it is adopted, does not end its service', async () => {
    const cluster = await start({ size: 1 })
    const { systemd } = cluster.machine(0)
    systemd.addMachineUnit('web.socket', '/etc/systemd/system/web.socket')
    await cluster.put('web.service', sleepServiceText())
    await cluster.clock.advance(10)
    await cluster.put('web.socket', socket)
    await cluster.clock.advance(3000)
    expect(systemd.calls()).not.toContain('stop web.service')
    expect(await why(cluster, 'web.socket')).toContain('/etc/systemd/system/web.socket')
  })

  it('on a move they start ahead of their services', async () => {
    const cluster = await start({ size: 2 })
    await cluster.put('web.socket', socket)
    await cluster.put('web.service', `${sleepServiceText('MachineOf=web.socket')}`)
    await cluster.clock.advance(100)
    const from = cluster.runsOn('web.socket')[0] ?? 0
    await drain(cluster, from)
    await cluster.clock.advance(1000)
    expect([cluster.runsOn('web.socket'), cluster.runsOn('web.service')]).toEqual([[1 - from], [1 - from]])
  })

  it.each([
    ['wants', '[Unit]\nWants=side.service\n', ''],
    ['is wanted by', '', '\n[Install]\nWantedBy=app.service'],
  ])('and a unit that %s another one bring it along on a move', async (_how, wants, install) => {
    const cluster = await start({ size: 2 })
    await cluster.put('app.service', `${wants}${sleepServiceText()}`, 'loaded')
    await cluster.put('side.service', `${sleepServiceText('MachineOf=app.service')}${install}`, 'loaded')
    await cluster.clock.advance(100)
    await want(cluster, 'app.service', 'launched')
    await cluster.clock.advance(100)
    const isModelled = install === ''
    expect(cluster.runsOn('side.service')).toEqual(isModelled ? [0] : [])
    for (const { kv } of cluster.machines) kv.setSlow(20)
    await drain(cluster, 0)
    await cluster.clock.advance(3000)
    const calls = cluster.machine(1).systemd.calls()
    expect(calls.indexOf('load side.service')).toBeLessThan(calls.indexOf('start app.service'))
    expect(cluster.runsOn('side.service')).toEqual(isModelled ? [1] : [])
  })

  it('and a pair that requires each other moves, too', async () => {
    const cluster = await start({ size: 2 })
    await cluster.put('app.service', `[Unit]\nRequires=side.service\n${sleepServiceText()}`)
    await cluster.put('side.service', `[Unit]\nRequires=app.service\n${sleepServiceText('MachineOf=app.service')}`)
    await cluster.clock.advance(3000)
    await drain(cluster, 0)
    await cluster.clock.advance(3000)
    expect([cluster.runsOn('app.service'), cluster.runsOn('side.service')]).toEqual([[1], [1]])
  })

  it('wait a moment only for what follows them, which may fit nowhere', async () => {
    const cluster = await start({ size: 1 })
    await cluster.put('no.service', sleepServiceText('Conflicts=side.service'))
    await cluster.clock.advance(100)
    await cluster.put('side.service', sleepServiceText('MachineOf=app.service'))
    await cluster.put('app.service', `[Unit]\nWants=side.service\n${sleepServiceText()}`)
    await cluster.clock.advance(2000)
    expect(cluster.runsOn('app.service')).toEqual([0])
  })

  it('wait for what they start over a restart of fleetd', async () => {
    const cluster = await start({ size: 1 })
    const machine = cluster.machine(0)
    await cluster.put('gl.timer', timer)
    await cluster.clock.advance(10_000)
    await machine.kill()
    await machine.start()
    await cluster.clock.advance(10_000)
    await cluster.put('gl.service', once, 'loaded')
    await cluster.clock.advance(10)
    expect(machine.systemd.upNames()).toEqual(['gl.timer'])
  })

  it('a unit that fails is not restarted repeatedly, even when new files are loaded', async () => {
    const cluster = await start({ size: 1 })
    const machine = cluster.machine(0)
    machine.systemd.failNextStart('dies.service')
    await cluster.put('dies.service', sleepServiceText())
    await cluster.clock.advance(20_000)
    await cluster.put('other.service', sleepServiceText())
    await cluster.clock.advance(20_000)
    expect(startsOf(machine, 'dies.service')).toBe(1)
  })

  it('a unit with a missing dependency starts when the dependency arrives', async () => {
    const cluster = await start({ size: 1 })
    const machine = cluster.machine(0)
    await cluster.put('app.service', `[Unit]\nRequires=db.service\n${sleepServiceText()}`)
    await cluster.clock.advance(60_000)
    expect(machine.systemd.upNames()).toEqual([])
    await cluster.put('db.service', sleepServiceText(), 'loaded')
    await cluster.clock.advance(10)
    expect(machine.systemd.upNames()).toEqual(['app.service', 'db.service'])
  })
})

describe('another text, or a restart', () => {
  it('restarts what requires the unit, too', async () => {
    const cluster = await start({ size: 1 })
    const machine = cluster.machine(0)
    await cluster.put('db.service', sleepServiceText())
    await cluster.put('app.service', `[Unit]\nRequires=db.service\nAfter=db.service\n${sleepServiceText()}`)
    await cluster.clock.advance(10)
    let before = invocationOf(machine, 'app.service')
    await cluster.put('db.service', '[Service]\nExecStart=/bin/sleep 7')
    await cluster.clock.advance(10)
    expect(machine.systemd.upNames()).toEqual(['app.service', 'db.service'])
    expect(invocationOf(machine, 'app.service')).not.toBe(before)
    expect(machine.systemd.calls().slice(-3)).toEqual(['load db.service', 'reload', 'restart db.service'])
    before = invocationOf(machine, 'app.service')
    expect((await cluster.ask('PUT', '/fleet/v1/units/db.service/order', { kind: 'restart' })).status).toBe(200)
    await cluster.clock.advance(10)
    expect(machine.systemd.upNames()).toEqual(['app.service', 'db.service'])
    expect(invocationOf(machine, 'app.service')).not.toBe(before)
  })

  it('that a crash of fleetd kept from being run is run when it comes back', async () => {
    const cluster = await start({ size: 1 })
    const machine = cluster.machine(0)
    await cluster.put('a.service', sleepServiceText())
    await cluster.clock.advance(10)
    const before = invocationOf(machine, 'a.service')
    machine.systemd.refuse('a.service')
    await cluster.put('a.service', '[Service]\nExecStart=/bin/sleep 7')
    await machine.kill()
    machine.systemd.allow('a.service')
    await machine.start()
    await cluster.clock.advance(7000)
    expect(machine.systemd.textOf('a.service')).toContain('sleep 7')
    expect(invocationOf(machine, 'a.service')).not.toBe(before)
  })
})

it.each([
  ['has moved', '', undefined],
  ['is destroyed', '', ['DELETE']],
  ['is global and unloaded', 'Global=true', ['PUT', { desiredState: 'inactive' }]],
] as const)('a machine is listed as drained only when a unit that %s has stopped there', async (_, option, request) => {
  const cluster = await start({ size: 2 })
  await cluster.put('a.service', sleepServiceText(option))
  await cluster.put('stays.service', sleepServiceText('Global=true'))
  await cluster.clock.advance(100)
  const [at = 0] = cluster.runsOn('a.service')
  const listed = async () => (await cluster.ask('GET', '/fleet/v1/inventory')).json
  const machineIn = (state: string) => ({
    machines: expect.arrayContaining([expect.objectContaining({ id: machineIdAt(at), state })]),
  })
  cluster.machine(at).systemd.slowStop('a.service')
  if (request !== undefined) await cluster.ask(request[0], '/fleet/v1/units/a.service', request[1])
  await drain(cluster, at)
  await cluster.clock.advance(30_000)
  expect(await listed()).toMatchObject(machineIn('draining'))
  cluster.machine(at).systemd.finishStop('a.service')
  await cluster.clock.advance(100)
  expect(await listed()).toMatchObject(machineIn('drained'))
})

describe('two instances of a unit never run', () => {
  const slowly = async (cluster: TestCluster, unit: string, move: () => Promise<unknown>): Promise<void> => {
    const from = cluster.runsOn(unit)[0] ?? 0
    cluster.machine(from).systemd.slowStop(unit)
    await move()
    await cluster.clock.advance(30_000)
    expect(cluster.runsOn(unit)).toEqual([from])
    expect(await cluster.value(`job/${unit}/target`)).toBe(machineIdAt(1 - from))
    expect(await why(cluster, unit)).toContain(`waits until it has ended on machine ${machineIdAt(from)}`)
    cluster.machine(from).systemd.finishStop(unit)
    await cluster.clock.advance(100)
    expect(cluster.runsOn(unit)).toEqual([1 - from])
    expect(await why(cluster, unit)).not.toContain('waits until')
  }

  it('while a machine is drained', async () => {
    const cluster = await start({ size: 2 })
    await cluster.put('a.service', sleepServiceText())
    await cluster.clock.advance(100)
    await slowly(cluster, 'a.service', () => drain(cluster, 0))
  })

  it('while it follows other metadata', async () => {
    const cluster = await start({ size: 2, metadata: [{ disk: 'ssd' }, {}] })
    await cluster.put('a.service', sleepServiceText('MachineMetadata=disk=ssd'))
    await cluster.clock.advance(100)
    await slowly(cluster, 'a.service', () =>
      cluster.ask('PATCH', '/fleet/v1/machines', [
        { op: 'add', path: `/${machineIdAt(1)}/metadata/disk`, value: { value: 'ssd' } },
        { op: 'remove', path: `/${machineIdAt(0)}/metadata/disk` },
      ]),
    )
  })

  it('while it follows its peer, or whoever leads moves it', async () => {
    const cluster = await start({ size: 2 })
    await cluster.put('lead.service', sleepServiceText(`MachineID=${machineIdAt(0)}`))
    await cluster.put('a.service', sleepServiceText('MachineOf=lead.service'))
    await cluster.clock.advance(100)
    await slowly(cluster, 'a.service', () =>
      cluster.put('lead.service', sleepServiceText(`MachineID=${machineIdAt(1)}`)),
    )
  })

  it('although another unit would start it along: its timer, its socket, or what requires it', async () => {
    const cluster = await start({ size: 2 })
    await cluster.put('db.service', sleepServiceText(), 'loaded')
    await cluster.put('db.socket', `${socket}\n[X-Fleet]\nMachineOf=db.service`)
    await cluster.put('app.service', `[Unit]\nWants=db.service\n${sleepServiceText('MachineOf=db.service')}`)
    await cluster.clock.advance(100)
    expect([cluster.runsOn('db.service'), cluster.runsOn('app.service')]).toEqual([[0], [0]])
    cluster.machine(0).systemd.slowStop('db.service')
    await drain(cluster, 0)
    await cluster.clock.advance(30_000)
    expect(cluster.machine(1).systemd.upNames()).toEqual([])
    expect(await why(cluster, 'app.service')).toContain('waits until db.service, which it starts, has ended')
    cluster.machine(0).systemd.finishStop('db.service')
    await cluster.clock.advance(100)
    expect(cluster.machine(1).systemd.upNames()).toEqual(['app.service', 'db.service', 'db.socket'])
  })

  it('but a lost machine is not waited for, and a global unit for none', async () => {
    const cluster = await start({ size: 2 })
    await cluster.put('a.service', sleepServiceText())
    await cluster.put('g.service', sleepServiceText('Global=true'))
    await cluster.clock.advance(20_000)
    expect(cluster.runsOn('g.service')).toEqual([0, 1])
    await cluster.machine(0).powerOff()
    const offMs = cluster.clock.nowMs()
    while (cluster.runsOn('a.service').length === 0 && cluster.clock.nowMs() - offMs < 30_000) {
      await cluster.clock.advance(100)
    }
    expect(cluster.clock.nowMs() - offMs).toBeLessThanOrEqual(7000)
  })
})

describe('a service that has exited is not run again', () => {
  const report = async (cluster: TestCluster, unit: string) => (await stateOf(cluster, unit))['report']

  it.each([
    ['a finished oneshot', once],
    ['a service that came to its end', sleepServiceText()],
  ])('%s does not run again when its machine is drained or lost', async (_what, text) => {
    const cluster = await start({ size: 3 })
    await cluster.put('once.service', text)
    await cluster.clock.advance(100)
    if (text !== once) cluster.machine(0).systemd.finish('once.service')
    await cluster.clock.advance(1000)
    expect(await report(cluster, 'once.service')).toMatchObject({ hasEnded: true })
    expect(await why(cluster, 'once.service')).toContain('does not run again when it moves')
    await drain(cluster, 0)
    await cluster.clock.advance(1000)
    expect(await cluster.value('job/once.service/target')).toBe(machineIdAt(1))
    expect(cluster.machine(1).systemd.textOf('once.service')).toBeDefined()
    expect((await cluster.ask('GET', '/fleet/v1/units/once.service')).json).toMatchObject({ currentState: 'launched' })
    expect(await report(cluster, 'once.service')).toMatchObject({ hasEnded: true })
    await cluster.machine(1).powerOff()
    await cluster.clock.advance(20_000)
    expect(await cluster.value('job/once.service/target')).toBe(machineIdAt(2))
    expect(cluster.machines.map((machine) => startsOf(machine, 'once.service'))).toEqual([1, 0, 0])
  })

  it('nor when the machine that it has moved to reboots, nor back on its first machine', async () => {
    const cluster = await start({ size: 2 })
    await cluster.put('once.service', once)
    const [first, second] = [cluster.machine(0), cluster.machine(1)]
    for (const step of [first.powerOff, second.powerOff, second.start, first.start, second.powerOff]) {
      await cluster.clock.advance(20_000)
      await step()
    }
    await cluster.clock.advance(20_000)
    expect(await cluster.value('job/once.service/target')).toBe(machineIdAt(0))
    expect(cluster.machines.map((machine) => startsOf(machine, 'once.service'))).toEqual([1, 0])
  })

  it('it does not run again either when it was started by an order a moment ago', async () => {
    const cluster = await start({ size: 2 })
    await cluster.put('once.service', once)
    await cluster.clock.advance(1000)
    await cluster.ask('PUT', '/fleet/v1/units/once.service/order', { kind: 'start' })
    await cluster.clock.advance(1000)
    await drain(cluster, 0)
    await cluster.clock.advance(2000)
    expect(cluster.machines.map((machine) => startsOf(machine, 'once.service'))).toEqual([2, 0])
    await cluster.ask('PUT', '/fleet/v1/units/once.service/order', { kind: 'start' })
    await cluster.clock.advance(1000)
    expect(cluster.machines.map((machine) => startsOf(machine, 'once.service'))).toEqual([2, 1])
  })

  it('a failed unit stays failed, with its reason; one that somebody stopped, or that never began, is tried again', async () => {
    const cluster = await start({ size: 2 })
    for (const unit of ['failed', 'stopped', 'absent', 'runs'])
      await cluster.put(`${unit}.service`, sleepServiceText('MachineOf=x.service'))
    await cluster.put('x.service', sleepServiceText())
    await cluster.clock.advance(100)
    const { systemd } = cluster.machine(0)
    systemd.crash('failed.service', { kind: 'exited', status: 7 })
    systemd.crash('absent.service', { kind: 'exited', status: 203 })
    await using person = systemd.open()
    await person.stop('stopped.service')
    await cluster.clock.advance(1000)
    await drain(cluster, 0)
    await cluster.clock.advance(1000)
    expect(cluster.machine(1).systemd.upNames()).toEqual([
      'absent.service',
      'runs.service',
      'stopped.service',
      'x.service',
    ])
    expect(await report(cluster, 'failed.service')).toMatchObject({ hasEnded: true, reason: expect.anything() })
  })

  async function finishAndMove(): Promise<TestCluster> {
    const cluster = await start({ size: 2 })
    await cluster.put('once.service', once)
    await cluster.clock.advance(1000)
    await drain(cluster, 0)
    await cluster.clock.advance(2000)
    return cluster
  }

  type ApiWrites = ReturnType<typeof createRegistry>['api']
  const otherText = { name: 'once.service', hash: 'ab'.repeat(20), text: `${once}\nUser=root\n` }

  it.each<[string, (api: ApiWrites) => Promise<unknown>]>([
    ['stop', (api) => api.setTargetState('once.service', 'loaded')],
    ['unload', (api) => api.setTargetState('once.service', 'inactive')],
    ['submit of another text', (api) => api.replaceUnit(otherText, 'loaded')],
    ['destroy', (api) => api.destroyUnit('once.service')],
  ])('a slow %s does not run it again after it has moved', async (_what, change) => {
    const cluster = await finishAndMove()
    const put: Kv['put'] = async (...parameters) => {
      await cluster.clock.advance(1000)
      return await cluster.store.put(...parameters)
    }
    const slowStore = new Proxy(cluster.store, {
      get: (store, method) => (method === 'put' ? put : Reflect.get(store, method).bind(store)),
    })
    await change(createRegistry(slowStore, createKeyspace()).api)
    await cluster.clock.advance(2000)
    expect(cluster.machines.map((machine) => startsOf(machine, 'once.service'))).toEqual([1, 0])
    expect(await cluster.value('job/once.service/ended')).toBeUndefined()
  })

  it('a start runs it again after a stop that was interrupted before it deleted the record', async () => {
    const cluster = await finishAndMove()
    const record = (await cluster.value('job/once.service/ended')) ?? ''
    await want(cluster, 'once.service', 'inactive')
    await cluster.clock.advance(2000)
    await cluster.store.put(createKeyspace().ended('once.service'), record)
    await want(cluster, 'once.service', 'launched')
    await cluster.clock.advance(2000)
    await want(cluster, 'once.service', 'launched')
    await cluster.clock.advance(2000)
    expect(cluster.machines.map((machine) => startsOf(machine, 'once.service'))).toEqual([1, 1])
  })

  it('a start, another text, a stop and start, and a boot run it again', async () => {
    const cluster = await start({ size: 2 })
    await cluster.put('once.service', once)
    await cluster.clock.advance(100)
    await drain(cluster, 0)
    await cluster.clock.advance(1000)
    const machine = cluster.machine(1)
    expect(startsOf(machine, 'once.service')).toBe(0)
    await cluster.ask('PUT', '/fleet/v1/units/once.service/order', { kind: 'start' })
    await cluster.clock.advance(100)
    expect(startsOf(machine, 'once.service')).toBe(1)
    await want(cluster, 'once.service', 'loaded')
    await want(cluster, 'once.service', 'launched')
    await cluster.clock.advance(100)
    await want(cluster, 'once.service', 'inactive')
    await cluster.clock.advance(100)
    await want(cluster, 'once.service', 'launched')
    await cluster.clock.advance(100)
    const before = startsOf(machine, 'once.service')
    expect(before).toBeGreaterThanOrEqual(2)
    await cluster.put('once.service', `${once}\nUser=root`)
    await cluster.clock.advance(100)
    expect(startsOf(machine, 'once.service')).toBe(before + 1)
    await machine.powerOff()
    await cluster.clock.advance(2000)
    await machine.start()
    await cluster.clock.advance(10_000)
    expect(startsOf(machine, 'once.service')).toBe(before + 2)
  })

  it('a restart of fleetd changes nothing of it, even without its record', async () => {
    const cluster = await start({ size: 1 })
    await cluster.put('once.service', once)
    await cluster.clock.advance(100)
    const machine = cluster.machine(0)
    await machine.kill()
    machine.forget()
    await machine.start()
    await cluster.clock.advance(20_000)
    expect(startsOf(machine, 'once.service')).toBe(1)
  })
})
