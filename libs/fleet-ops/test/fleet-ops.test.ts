/** The promises against real engines, agents and the real API, in virtual time. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { chooseUnit, createFleetOps, type FleetOpsEvent, watchClusterChanges } from '@cluster/fleet-ops/internal'
import { openDirectory } from '@cluster/fleet-ops/internal/node'
import { createTestCluster } from '@cluster/testing/internal'
import { hashOptions } from '@cluster/unit-file/internal'
import { describe, expect, it, onTestFinished } from 'vitest'

const service = (program: string, ...lines: readonly string[]): string =>
  ['[Service]', `ExecStart=${program}`, ...lines, ''].join('\n')
const optionsOf = (program: string) => [{ section: 'Service', name: 'ExecStart', value: program }]

async function setUp() {
  const cluster = await createTestCluster({ machines: 3 })
  onTestFinished(() => cluster[Symbol.asyncDispose]())
  return { cluster, wait: cluster.wait, fleet: createFleetOps(cluster.client, { clock: cluster.clock, openDirectory }) }
}

describe('apply', () => {
  const web = (program: string) => ({
    'web@.service': service(program, 'Restart=always', '[X-Fleet]', 'Replicas=1', 'MinReadySec=1', 'ReadyTimeoutSec=5'),
  })

  it('resolves when the application runs, and rejects an update that is rolled back', async () => {
    const { cluster, fleet, wait } = await setUp()
    expect(await wait(fleet.apply('shop', web('/bin/v1')))).toMatchObject({ state: 'done' })
    await expect(wait(fleet.apply('shop', web('/nonexistent/v2')))).rejects.toMatchObject({
      code: 'fleet-ops/rolled-back',
      message: expect.stringMatching(/^revision 2 of shop was rolled back: web@\d.service on \w+: /),
    })
    expect((await cluster.client.getUnit('web@1.service'))?.options).toContainEqual(optionsOf('/bin/v1')[0])

    const other = { 'other.service': service('/bin/other') }
    await expect(wait(fleet.apply('shop', other))).rejects.toMatchObject({ hint: 'pass mayPrune to remove the units' })
    await wait(fleet.apply('shop', other, { mayPrune: true }))
    expect(cluster.runsOn('web@1.service')).toEqual([])
  })

  it('has a diff that names the volumes that start empty, for a Compose project on disk', async () => {
    const { cluster, fleet, wait } = await setUp()
    const folder = mkdtempSync(join(tmpdir(), 'fleet-ops-'))
    onTestFinished(() => rmSync(folder, { recursive: true }))
    const compose =
      'services:\n  db:\n    image: docker.io/library/redis:7\n    volumes: [data:/data]\nvolumes:\n  data:\n'
    writeFileSync(join(folder, 'compose.yaml'), compose, { mode: 0o644 })
    const plan = await wait(fleet.diff('shop', folder))
    expect(plan.newStorage).toMatchObject([
      { name: 'shop_data', at: { path: join(folder, 'compose.yaml') }, isEmpty: true },
    ])
    expect(await cluster.client.getApplication('shop')).toBe('no-such-application')
  })

  it('commits nothing if a file is invalid or an instance fits nowhere', async () => {
    const { cluster, fleet, wait } = await setUp()
    const apply = (line: string) => wait(fleet.apply('shop', { 'a.service': service('/bin/a', '[X-Fleet]', line) }))
    await expect(apply('Replicas=many')).rejects.toMatchObject({
      code: 'fleet-ops/invalid-unit',
      message: expect.stringContaining('a.service:4: '),
    })
    await expect(apply('MachineMetadata=disk=ssd')).rejects.toMatchObject({
      code: 'fleet-ops/refused',
      refusals: [{ kind: 'no-machine', unit: 'a.service' }],
    })
    expect(await cluster.client.getApplication('shop')).toBe('no-such-application')
  })
})

describe('start', () => {
  it('resolves when the text runs, also if it replaces another', async () => {
    const { cluster, fleet, wait } = await setUp()
    for (const program of ['/bin/v1', '/bin/v2', '/bin/v2']) {
      const states = await wait(fleet.start('web', service(program)))
      expect(states).toMatchObject([{ activeState: 'active', hash: hashOptions(optionsOf(program)) }])
      expect(cluster.runsOn('web.service')).toHaveLength(1)
    }
  })

  it('rejects a replacement that cannot start, although the old version was active', async () => {
    const { fleet, wait } = await setUp()
    await wait(fleet.start('web', service('/bin/web')))
    await expect(wait(fleet.start('web', service('/nonexistent/web')))).rejects.toMatchObject({
      code: 'fleet-ops/start-failed',
      reason: { text: expect.stringContaining('/nonexistent/web') },
    })
  })

  it('does not overwrite a text that another client has stored since the unit was read', async () => {
    const { cluster, fleet, wait } = await setUp()
    await wait(fleet.start('web', service('/bin/v1')))
    const putUnit: typeof cluster.client.putUnit = async (name, change) => {
      await cluster.client.putUnit(name, { options: optionsOf('/bin/theirs'), targetState: 'launched' })
      return await cluster.client.putUnit(name, change)
    }
    const overtaken = createFleetOps({ ...cluster.client, putUnit }, { clock: cluster.clock })
    await expect(wait(overtaken.start('web', service('/bin/v2')))).rejects.toThrow('changed by someone else')
    expect((await cluster.client.getUnit('web.service'))?.options).toEqual(optionsOf('/bin/theirs'))
  })

  it('does not take the old run for a text that another client has just stored', async () => {
    const { cluster, fleet, wait } = await setUp()
    await wait(fleet.start('web', service('/bin/web')))
    await cluster.client.putUnit('web.service', { options: optionsOf('/nonexistent/web'), targetState: 'launched' })
    await expect(wait(fleet.start('web'))).rejects.toMatchObject({ code: 'fleet-ops/start-failed' })
  })

  it('finds the stored template of an instance', async () => {
    const { cluster, fleet, wait } = await setUp()
    await wait(fleet.submit('web@.service', service('/bin/web')))
    await wait(fleet.start('web@1'))
    expect(cluster.runsOn('web@1.service')).toHaveLength(1)
  })

  it('waits for a global unit on every machine', async () => {
    const { cluster, fleet, wait } = await setUp()
    await wait(fleet.start('agent', service('/bin/agent', '[X-Fleet]', 'Global=true')))
    expect(cluster.runsOn('agent.service')).toEqual([0, 1, 2])
  })

  it.each([
    ['web', undefined, 'fleet-ops/not-found'],
    ['web@1', undefined, 'fleet-ops/not-found'],
    ['web*', '[Service]\nExecStart=/bin/web\n', 'fleet-ops/invalid-unit'],
    ['web', service('/bin/web', '[X-Fleet]', 'Global=true', 'MachineOf=a.service'), 'fleet-ops/invalid-unit'],
    ['web', service('/bin/web', '[X-Fleet]', 'MachineMetadata=disk=none'), 'fleet-ops/unschedulable'],
  ])('of %s with %j rejects with %s', async (name, text, code) => {
    const { fleet, wait } = await setUp()
    await expect(wait(fleet.start(name, text))).rejects.toMatchObject({ code })
  })

  it('times out on a slow start, and leaves the unit launched', async () => {
    const { cluster, fleet, wait } = await setUp()
    for (const machine of cluster.machines) machine.systemd.slowStart('web.service')
    const starting = fleet.start('web', service('/bin/web'), { timeoutMs: 5000 })
    await expect(wait(starting)).rejects.toMatchObject({ code: 'fleet-ops/timeout' })
    for (const machine of cluster.machines) machine.systemd.finishStart('web.service')
    await wait(fleet.waitFor('web', 'running'))
    expect(cluster.runsOn('web.service')).toHaveLength(1)
  })
})

it('stop rejects when another client starts the unit again', async () => {
  const { cluster, fleet, wait } = await setUp()
  await wait(fleet.start('web', service('/bin/web')))
  for (const { systemd } of cluster.machines) systemd.slowStop('web.service')
  const stopping = expect(fleet.stop('web')).rejects.toMatchObject({ code: 'fleet-ops/withdrawn' })
  await cluster.clock.advance(500)
  await wait(cluster.client.setTargetState('web.service', 'launched'))
  await wait(stopping)
})

it('stop resolves when the unit has stopped, and again when there is nothing to stop', async () => {
  const { cluster, fleet, wait } = await setUp()
  await wait(fleet.start('web', service('/bin/web')))
  await wait(fleet.stop('web'))
  expect(cluster.runsOn('web.service')).toEqual([])
  await wait(fleet.stop('web'))
  await wait(fleet.waitFor('web', 'stopped'))
})

it('waitFor refuses a condition that returns a promise', async () => {
  const { fleet, wait } = await setUp()
  await wait(fleet.start('web', service('/bin/web')))
  const waiting = Reflect.apply(fleet.waitFor, undefined, ['web', async () => false])
  await expect(wait(waiting)).rejects.toMatchObject({ code: 'fleet-ops/invalid-argument' })
})

it('submit does not replace a launched unit', async () => {
  const { fleet, wait } = await setUp()
  await wait(fleet.start('web', service('/bin/v1')))
  await expect(wait(fleet.submit('web', service('/bin/v2')))).rejects.toMatchObject({ code: 'fleet-ops/refused' })
})

it('restart resolves with a new invocation, and does a global unit one machine at a time', async () => {
  const { cluster, fleet, wait } = await setUp()
  const before = await wait(fleet.start('agent', service('/bin/agent', '[X-Fleet]', 'Global=true')))
  const restarted: unknown[] = []
  const onEvent = (event: FleetOpsEvent) => void (event.kind === 'reached' && restarted.push(event.machineId))
  const after = await wait(fleet.restart('agent', { onEvent }))
  expect(restarted).toEqual(cluster.machines.map(({ id }) => id))
  for (const [index, { report }] of after.entries())
    expect(report?.invocation).not.toBe(before[index]?.report?.invocation)
})

it('rebalance resolves with the moves that it has made, and goes on after a timeout', async () => {
  const { cluster, fleet, wait } = await setUp()
  const others = cluster.machines.slice(1).map(({ id }) => id)
  for (const machineId of others) await cluster.client.cordon({ machineId, drain: false })
  for (const name of ['a', 'b', 'c']) await wait(fleet.start(name, service('/bin/v1')))
  for (const machineId of others) await cluster.client.uncordon(machineId)
  expect(await wait(fleet.rebalance({ maxMoves: 1 }))).toMatchObject([{ outcome: 'moved', to: others[0] }])
  await expect(wait(fleet.rebalance({ timeoutMs: 1 }))).rejects.toMatchObject({ code: 'fleet-ops/timeout' })
  await expect(wait(fleet.rebalance())).rejects.toMatchObject({ code: 'fleet-ops/refused' })
  await cluster.clock.advance(60_000)
  expect(cluster.machines.map(({ systemd }) => systemd.upNames().length)).toEqual([1, 1, 1])
  expect(await wait(fleet.rebalance())).toEqual([])
})

it('drain makes the moves that whatIf predicts, and status reports the drained machine', async () => {
  const { fleet, wait } = await setUp()
  const [{ machineId = '' } = {}] = await wait(fleet.start('web', service('/bin/web')))
  expect(await fleet.why('web')).toMatchObject({ situation: 'placed', machineId })
  const { moves } = await fleet.whatIf({ kind: 'drain', machines: [machineId] })
  expect(moves).toHaveLength(1)
  expect(await wait(fleet.drain([machineId]))).toMatchObject({ moved: moves, staying: [] })
  expect((await wait(fleet.status())).problems).toMatchObject([{ code: 'draining', about: machineId, isDrained: true }])
})

it('watchClusterChanges yields after a change, and does not poll a quiet cluster', async () => {
  const { cluster, wait } = await setUp()
  const { clock, client } = cluster
  const changes = watchClusterChanges({ fleet: client, clock })
  const msUntilNext = async (): Promise<number> => {
    const startMs = clock.monotonicMs()
    return await wait(changes.next().then(() => clock.monotonicMs() - startMs))
  }
  // The first refreshes poll, until the stream has delivered its snapshot.
  let quietMs = 0
  for (let round = 0; round < 100 && quietMs < 10_000; round++) quietMs = await msUntilNext()
  expect(quietMs).toBeGreaterThan(10_000)
  await client.putUnit('web.service', { options: optionsOf('/bin/web') })
  expect(await msUntilNext()).toBeLessThan(10_000)
})

it('chooseUnit passes over an instance that is being stopped, although its machine still reports it as running', async () => {
  const { cluster, fleet, wait } = await setUp()
  await wait(fleet.submit('web@.service', service('/bin/web')))
  for (const name of ['web@1', 'web@2']) await wait(fleet.start(name))
  const states = await cluster.client.listStates({})
  await cluster.client.putUnit('web@1.service', { targetState: 'inactive' })
  const lagging = { ...cluster.client, listStates: async () => states }
  expect(await chooseUnit({ fleet: lagging }, 'web@')).toEqual({ name: 'web@2.service', isChosen: true })
})
