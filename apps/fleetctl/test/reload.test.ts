/** `fleetctl reload`, and what the commands say about a start that waits for another unit. */
import { describe, expect, it } from 'vitest'
import { advance, fleetctlIn, type World, worldWith } from './world.ts'

const plain = '[Service]\nExecStart=/bin/sleep infinity\n'
const reloadable = `${plain}ExecReload=/bin/kill -HUP $MAINPID\n`
const reloads = ({ cluster }: World): readonly number[] =>
  cluster.machines.map(({ systemd }) => systemd.calls().filter((call) => call.startsWith('reload-unit')).length)

it('reloads a global unit one machine at a time, and stops at the first failure', async () => {
  const world = await worldWith({ 'edge.service': `${reloadable}[X-Fleet]\nGlobal=true\n`, 'a.service': reloadable })
  await fleetctlIn(world, ['start', 'edge', 'a'])
  const { systemd } = world.cluster.machine(1)
  systemd.failNextReload('edge.service')
  systemd.say('edge.service', 'unknown directive')
  const failed = await fleetctlIn(world, ['reload', 'edge', 'a'])
  expect([failed.exit, reloads(world)]).toEqual([1, [1, 1, 0]])
  expect(failed.stdout + failed.stderr).toMatchInlineSnapshot(`
    "Unit edge.service reloaded on m1
    Unable to reload edge.service on m2: reload of edge.service: ExecReload= has failed
      it said: unknown directive
      correct what its log complains about, and reload it again
    edge.service was not reloaded on m3.
    Not reloaded: a.service.
    "
  `)

  const again = await fleetctlIn(world, ['reload', 'edge', '--output', 'json'])
  expect([again.exit, reloads(world)]).toEqual([0, [2, 2, 1]])
  expect(JSON.parse(again.stdout)).toMatchObject([{ unit: 'edge.service', action: 'reloaded' }])
  await advance(world, 3000)
  expect((await fleetctlIn(world, ['status'])).exit).toBe(0)
})

it('refuses a unit without ExecReload= and one that does not run, and names the remedy', async () => {
  const world = await worldWith({ 'a.service': plain, 'b.service': reloadable })
  await fleetctlIn(world, ['start', 'a'])
  await fleetctlIn(world, ['load', 'b'])
  const refused = await fleetctlIn(world, ['reload', 'a'])
  expect(refused).toMatchObject({ exit: 1, stderr: expect.stringContaining('a.service has no ExecReload=') })
  const [, remedy = ''] = /"fleetctl (.*?)"/.exec(refused.stderr) ?? []
  expect((await fleetctlIn(world, remedy.split(' '))).exit).toBe(0)
  expect(await fleetctlIn(world, ['reload', 'b'])).toMatchObject({
    exit: 1,
    stderr: expect.stringContaining('it does not run'),
  })
  expect(reloads(world)).toEqual([0, 0, 0])
})

it('start, status and why name the unit that StartAfter= waits for', async () => {
  const world = await worldWith({ 'web.service': `${plain}[X-Fleet]\nStartAfter=db.service\n`, 'db.service': plain })
  for (const argv of [['start', '--block-attempts=1', 'web'], ['status'], ['status', 'web'], ['why', 'web']]) {
    const { stdout, stderr } = await fleetctlIn(world, argv)
    expect(stdout + stderr, argv.join(' ')).toContain('waits until db.service is ready (StartAfter=)')
  }
  expect((await fleetctlIn(world, ['start', 'db', 'web'])).exit).toBe(0)
  expect(world.cluster.runsOn('web.service')).toHaveLength(1)
})

describe('apply', () => {
  const apply = async (world: World) => {
    const { exit, stdout, stderr } = await fleetctlIn(world, ['apply', '--yes', 'shop/'])
    return { exit, output: stdout + stderr }
  }
  const calls = ({ cluster }: World, unit: string): readonly string[] =>
    cluster.machines.flatMap(({ systemd }) =>
      systemd.calls().filter((call) => /^(?:re)?start /.test(call) && call.endsWith(unit)),
    )

  it('fails the update of a mount that is in use, and rolls back without another unmount', async () => {
    const mount = (what: string) => `[Mount]\nWhat=${what}\nWhere=/srv\nType=nfs\n[X-Fleet]\nMinReadySec=1\n`
    const world = await worldWith({ 'shop/srv.mount': mount('old:/srv'), 'next/srv.mount': mount('new:/srv') })
    await apply(world)
    for (const { systemd } of world.cluster.machines) systemd.refuseStop('srv.mount')
    const { exit, stdout, stderr } = await fleetctlIn(world, ['apply', '--yes', '--name', 'shop', 'next/'])
    expect([exit, stdout + stderr]).toEqual([1, expect.stringContaining('/srv is in use and cannot be unmounted')])
    await advance(world, 60_000)
    const status = await fleetctlIn(world, ['status'])
    expect(calls(world, 'srv.mount').filter((call) => call.startsWith('restart'))).toHaveLength(1)
    expect([status.exit, status.stdout]).toEqual([1, expect.stringMatching(/1 ready.*was rolled back.*is in use/s)])
    for (const { systemd } of world.cluster.machines) systemd.allow('srv.mount')
    expect((await fleetctlIn(world, ['apply', '--yes', '--retry', '--name', 'shop', 'next/'])).exit).toBe(0)
    expect((await fleetctlIn(world, ['status'])).exit).toBe(0)
  })

  it('rolls a failed reload back at once, and restarts nothing', async () => {
    const world = await worldWith({
      'shop/edge.service': `${plain}ExecReload=/bin/cat \${FLEET_FILES}/conf\n[X-Fleet]\nFile=conf\nOnFileChange=reload\nMinReadySec=1\n`,
      'shop/conf': 'one',
    })
    await apply(world)
    world.files.set('shop/conf', 'two')
    for (const { systemd } of world.cluster.machines) systemd.failNextReload('edge.service')
    const { exit, output } = await apply(world)
    expect([exit, calls(world, 'edge.service'), Math.max(...reloads(world))]).toEqual([1, ['start edge.service'], 2])
    expect(output).toContain('ExecReload= has failed')
    expect(output).not.toContain('not ready after')
  })

  it('does not count the wait of a running instance for StartAfter= against ReadyTimeoutSec=', async () => {
    const web = (nice: number) =>
      `${plain}Nice=${nice}\n[X-Fleet]\nStartAfter=db.service\nMinReadySec=1\nReadyTimeoutSec=5\n`
    const world = await worldWith({ 'shop/web.service': web(1), 'db.service': plain })
    await fleetctlIn(world, ['start', 'db'])
    await apply(world)
    await fleetctlIn(world, ['stop', 'db'])
    world.files.set('shop/web.service', web(2))
    await fleetctlIn(world, ['apply', '--yes', '--no-block', 'shop/'])
    await advance(world, 30_000)
    expect(calls(world, 'web.service')).toEqual(['start web.service'])
    await fleetctlIn(world, ['start', 'db'])
    expect([(await apply(world)).exit, calls(world, 'web.service').length]).toEqual([0, 2])
  })
})
