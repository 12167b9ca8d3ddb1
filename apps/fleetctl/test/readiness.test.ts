/** `start`, `restart`, `list-units` and `status` for units with ports and health checks. */
import { expect, it } from 'vitest'
import { renderUptime } from '../src/print/readiness.ts'
import { service } from './running-world.ts'
import { advance, fleetctlIn, type World, worldWith } from './world.ts'

const files = {
  'web@.service': service('[X-Fleet]', 'Port=http:auto', 'HealthCheck=http /healthz', 'ReadyTimeoutSec=10'),
  'plain.service': service(),
}

function failCheck({ cluster }: World, unit: string, text: string | undefined): void {
  for (const machine of cluster.machines) machine.failCheck(unit, text)
}

const cells = (table: string) => table.match(/.+/g)?.map((line) => line.trim().split(/\s+/))

it.each(['start', 'restart'])('%s waits until the unit is ready', async (verb) => {
  const world = await worldWith(files)
  if (verb === 'restart') await fleetctlIn(world, ['start', 'web@1'])
  failCheck(world, 'web@1.service', 'GET /healthz: 503')
  const readyAtMs = world.cluster.clock.monotonicMs() + 9000
  world.meanwhile = () => world.cluster.clock.monotonicMs() >= readyAtMs && failCheck(world, 'web@1.service', undefined)
  expect(await fleetctlIn(world, [verb, 'web@1'])).toMatchObject({ exit: 0 })
  expect(world.cluster.clock.monotonicMs()).toBeGreaterThanOrEqual(readyAtMs)
})

it.each([
  ['start', 'new'],
  ['start', 'running'],
  ['restart', 'running'],
])("%s of a %s unit fails with the check's text after ReadyTimeoutSec=", async (verb, before) => {
  const world = await worldWith(files)
  if (before === 'running') await fleetctlIn(world, ['start', 'web@1'])
  failCheck(world, 'web@1.service', 'GET /healthz: 500')
  await advance(world, 7000)
  const { exit, stderr } = await fleetctlIn(world, [verb, 'web@1'])
  expect(stderr).toMatch(/web@1.service failed on .*: it is not ready after 10 s: GET \/healthz: 500/)
  expect(exit).toBe(1)
})

it('list-units shows which instances are ready, and where they serve', async () => {
  const world = await worldWith(files)
  await fleetctlIn(world, ['start', 'web@1', 'web@2', 'plain'])
  failCheck(world, 'web@2.service', 'GET /healthz: 500')
  await advance(world, 7000)
  const list = (...args: string[]) => fleetctlIn(world, ['list-units', ...args])
  const [machine, uptime] = [expect.any(String), expect.stringMatching(/^\d+[dhms]/)]
  const all = await list()
  expect(cells(all.stdout)).toEqual([
    ['UNIT', 'MACHINE', 'ACTIVE', 'SUB', 'READY', 'PORTS', 'UPTIME', 'RESTARTS'],
    ['plain.service', machine, 'active', 'running', 'yes', '-', uptime, '0'],
    ['web@1.service', machine, 'active', 'running', 'yes', 'http:20000', uptime, '0'],
    ['web@2.service', machine, 'active', 'running', 'no', 'http:20000', uptime, '0'],
  ])
  expect(all.stderr).toMatch(/web@2.service on .*: GET \/healthz: 500/)
  expect(JSON.parse((await list('web@*', '--state=ready', '--output=json')).stdout)).toMatchObject([
    { unit: 'web@1.service', ip: expect.stringMatching(/^10\./), ready: true, ports: { http: 20_000 } },
  ])
  const ready = await list('web@*', '--state=ready', '--no-legend', '--fields=ip,ports')
  expect(ready.stdout).toMatch(/^10[\d.]+\s+http:20000\n$/)
})

it.each([
  [-5, '0s'],
  [59, '59s'],
  [61, '1m1s'],
  [3600, '1h0m'],
  [3 * 86_400 + 4 * 3600 + 59, '3d4h'],
])('an uptime of %i s is printed as %s', (seconds, text) => {
  expect(renderUptime({ report: { startedAtMs: 10_000 } }, 10_000 + seconds * 1000)).toBe(text)
})

it("list-units keeps fleet's four columns for scripts, and adds the others on a terminal", async () => {
  const world = await worldWith(files)
  await fleetctlIn(world, ['start', 'web@1', 'plain'])
  const columns = async (args: string[], isTerminal = false) =>
    cells((await fleetctlIn(world, ['list-units', ...args], { isTerminal })).stdout)?.at(-1)?.length
  expect([await columns(['plain']), await columns(['--no-legend']), await columns(['--full'])]).toEqual([4, 4, 4])
  expect(await columns(['plain'], true)).toBe(8)
})

it('list-units shows no readiness for units that are only loaded', async () => {
  const world = await worldWith({ ...files, 'job.service': service('Type=oneshot') })
  await fleetctlIn(world, ['load', 'job', 'web@1'])
  await fleetctlIn(world, ['start', 'plain'])
  for (const { systemd } of world.cluster.machines) {
    if (systemd.upNames().includes('plain.service')) systemd.crash('plain.service')
  }
  await advance(world)
  const list = async (...args: string[]) => (await fleetctlIn(world, ['list-units', '--no-legend', ...args])).stdout
  expect(cells(await list('--fields=unit,ready'))).toEqual([
    ['job.service', '-'],
    ['plain.service', 'no'],
    ['web@1.service', '-'],
  ])
  expect(await list('--fields=unit', '--state=not-ready')).toBe('plain.service\n')
  expect(JSON.parse(await list('web@1', '--output=json'))).toMatchObject([{ ready: false, health: null }])
})

it('no command counts an instance as ready between two crashes', async () => {
  const world = await worldWith({
    'shop/web@.service': service('Restart=always', '[X-Fleet]', 'Replicas=2', 'Recover=no'),
  })
  await fleetctlIn(world, ['apply', '--yes', 'shop/'])
  for (let crash = 0; crash < 3; crash++) {
    for (const index of world.cluster.runsOn('web@1.service'))
      world.cluster.machine(index).systemd.crash('web@1.service')
    await advance(world, 2500)
  }
  const json = async (...args: string[]) => JSON.parse((await fleetctlIn(world, [...args, '--output', 'json'])).stdout)
  expect(await fleetctlIn(world, ['status', 'shop/'])).toMatchObject({
    exit: 1,
    stdout: expect.stringMatching(/1 of 2 ready.*keeps restarting/s),
  })
  expect(await json('list-apps')).toMatchObject([{ ready: 1 }])
  expect(await json('list-units')).toMatchObject([{ status: 'restarting', ready: false }, { ready: true }])
  expect(await json('status', 'web@1')).toMatchObject([{ kind: 'restarting', isReady: false, isServing: true }])
})

it('apply prints each state of a crash loop once', async () => {
  const text = '[Service]\nExecStart=/bin/dies\nRestart=always\nRestartSec=5\n'
  const world = await worldWith({ 'shop/web.service': text })
  const { stdout } = await fleetctlIn(world, ['apply', '--yes', 'shop/'])
  const lines = stdout.split('\n').filter((line) => line.startsWith('web.service on'))
  expect(lines.filter((line) => line.includes('keeps restarting'))).toHaveLength(1)
  expect(lines).toEqual([...new Set(lines)])
})

it('apply does not say that a unit waits for itself', async () => {
  const world = await worldWith({ 'shop/web.service': files['web@.service'] })
  failCheck(world, 'web.service', 'GET /healthz: 500')
  const { stdout } = await fleetctlIn(world, ['apply', '--yes', 'shop/'])
  expect(stdout).toContain('not ready: GET /healthz: 500')
  expect(stdout).not.toContain('web.service waits')
})
