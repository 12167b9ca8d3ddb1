/** fleetctl against three real daemons in this process: the real API over TCP, the engine and agents, in virtual time. */
import { type HttpListener, serve } from '@cluster/http'
import { createTestCluster, type TestCluster } from '@cluster/testing/internal'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { openFleetClient } from '../src/open-fleet.ts'
import { createComputer, fleetctlWith } from './run-fleetctl.ts'

const world = { ...createComputer(), openFleet: openFleetClient }
let cluster: TestCluster
let listener: HttpListener

beforeAll(async () => {
  cluster = await createTestCluster({ machines: ['ssd', 'ssd', 'hdd'].map((disk) => ({ metadata: { disk } })) })
  listener = await serve(cluster.machine(0).fleet().api, { listen: { kind: 'tcp', host: '127.0.0.1', port: 0 } })
})

afterAll(async () => {
  await listener.close(100)
  await cluster[Symbol.asyncDispose]()
})

async function run(...argv: string[]) {
  const options = { env: { FLEETCTL_ENDPOINT: listener.url }, passTime: (ms: number) => cluster.clock.advance(ms) }
  const { exit, stdout, stderr } = await fleetctlWith(world, argv, options)
  return { exit, stdout, stderr }
}

const write = (name: string, ...lines: string[]): void =>
  void world.files.set(name, `[Service]\nExecStart=/bin/sleep infinity\n${lines.join('\n')}\n`)

it('starts, restarts, stops, unloads and destroys a unit', async () => {
  write('a.service')
  const started = await run('start', 'a')
  expect(started).toEqual({
    exit: 0,
    stdout: expect.stringMatching(
      /^Unit a\.service inactive\nUnit a\.service launched on \w{8}\.\.\.\/10\.0\.0\.\d\n$/,
    ),
    stderr: '',
  })
  const [where = -1] = cluster.runsOn('a.service')
  const before = cluster.machine(where).systemd.runtimeOf('a.service')?.invocationId
  expect(await run('restart', 'a')).toMatchObject({ exit: 0, stderr: expect.stringContaining('was restarted') })
  expect(cluster.machine(where).systemd.runtimeOf('a.service')?.invocationId).not.toBe(before)
  expect(await run('stop', 'a')).toMatchObject({ exit: 0, stderr: 'Successfully stopped units [a.service].\n' })
  expect(await run('unload', 'a')).toMatchObject({ exit: 0, stdout: 'Unit a.service inactive\n' })
  expect(await run('destroy', 'a')).toMatchObject({ exit: 0, stdout: 'Destroyed a.service\n' })
  expect(cluster.runsOn('a.service')).toEqual([])
  expect((await run('list-units', '--no-legend')).stdout).toBe('')
})

it('replaces a running unit and waits for the new content', async () => {
  write('r.service')
  await run('start', 'r')
  write('r.service', 'Restart=always')
  expect((await run('start', '--replace', 'r')).exit).toBe(0)
  const [where = -1] = cluster.runsOn('r.service')
  expect(cluster.machine(where).systemd.textOf('r.service')).toContain('Restart=always')
})

it('starts instances of a template that conflict, each on a machine of its own', async () => {
  write('web@.service', '[X-Fleet]', 'Conflicts=web@*.service')
  expect((await run('start', 'web@1', 'web@2', 'web@3')).exit).toBe(0)
  const machines = ['web@1.service', 'web@2.service', 'web@3.service'].flatMap(cluster.runsOn)
  expect([...machines].sort()).toEqual([0, 1, 2])
})

it('tells why a unit runs nowhere', async () => {
  write('p.service', '[X-Fleet]', 'MachineMetadata=disk=tape')
  expect((await run('start', '--no-block', 'p')).exit).toBe(0)
  const { exit, stdout } = await run('why', 'p')
  expect(exit).toBe(0)
  expect(stdout).toContain('p.service: waits, 0 of 3 machines can run it')
  expect(stdout).toContain('2 machines: metadata disk=tape is required, the machine has disk=ssd')
  expect(stdout).toContain('p.service:4: MachineMetadata=disk=tape')
  expect(stdout).toContain('1. fleetctl machine label ')
})

it.each([
  ['empty.service', '# nothing\n', 'googleapi: Error 409: unit does not exist and options field empty'],
  ['long.service', `[Service]\nExecStart=/bin/true ${'x'.repeat(3000)}\n`, undefined],
])('%s is refused by the daemon, or taken', async (name, text, refusal) => {
  world.files.set(name, text)
  const { exit, stderr } = await run('submit', name)
  const expected = refusal === undefined ? '' : `Error creating units: failed creating unit ${name}: ${refusal}\n`
  expect([exit, stderr]).toEqual([refusal === undefined ? 0 : 1, expected])
})

it('warns once of an unknown [X-Fleet] key, although daemon and client both check', async () => {
  write('typo.service', '[X-Fleet]', 'Conflict=other.service')
  const { exit, stderr } = await run('submit', 'typo')
  expect(exit).toBe(0)
  expect(stderr.split('\n').filter((line) => line.includes('Conflict'))).toHaveLength(1)
  await run('destroy', 'typo')
})

it('prints a warning that only the daemon can give, beside one that the client has given', async () => {
  write('hen.service', '[X-Fleet]', 'MachineOf=egg.service')
  write('egg.service', '[X-Fleet]', 'MachineOf=hen.service', 'Conflict=other.service')
  await run('submit', 'hen')
  const { stderr } = await run('submit', 'egg')
  expect(stderr.match(/Conflict\b.*\n|MachineOf forms a cycle/g)).toHaveLength(2)
})

it('waits for the result of an earlier start while the service is in its first second', async () => {
  write('young.service')
  await run('start', '--no-block', 'young')
  await cluster.clock.advance(100)
  expect(cluster.runsOn('young.service')).toHaveLength(1)
  expect(await run('start', 'young')).toEqual({
    exit: 0,
    stdout: expect.stringContaining('Unit young.service launched on'),
    stderr: '',
  })
  expect((await run('start', 'young')).stderr).toContain('young.service runs already')
})
