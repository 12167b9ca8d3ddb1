/** Resources and `rebalance`, as an operator types them, against the real leader and agents. */
import { expect, it } from 'vitest'
import type { FleetctlOptions } from './run-fleetctl.ts'
import { advance, first, fleetctlIn, loseMachine, second, third, type World, worldWith } from './world.ts'

const gibibyte = 2 ** 30
const type = (world: World, line: string, options?: FleetctlOptions) => fleetctlIn(world, line.split(' '), options)
const typeRemedy = (world: World, output: string, more = '') =>
  type(world, `${[...output.matchAll(/fleetctl (.*)/g)].at(-1)?.[1]}${more}`)
const service = (lines: string, ...fleet: string[]): string =>
  `[Service]\nExecStart=/bin/sleep\n${lines}\n[X-Fleet]\nMinReadySec=2\n${fleet.join('\n')}\n`
const web = (replicas: number, ...fleet: string[]): string =>
  service('MemoryMax=1G', `Replicas=${replicas}`, 'Port=auto', 'DrainSec=0', ...fleet)
const running = ({ cluster }: World) => cluster.machines.map(({ systemd }) => systemd.upNames().toSorted())

async function resize(world: World, machine: string, gibibytes: number): Promise<void> {
  const capacity = { memory: gibibytes * gibibyte, cpu: 400 }
  world.cluster.machine(machine).fleet().reconfigure({ capacity })
  await advance(world)
}

/** Applies the files while the other machines are cordoned. */
async function crowdedOnFirst(files: Readonly<Record<string, string>>): Promise<World> {
  const world = await worldWith(files)
  await type(world, 'cordon m2 m3')
  expect(await type(world, 'apply --yes shop/')).toMatchObject({ exit: 0 })
  await type(world, 'uncordon m2 m3')
  return world
}

async function eventsOf(world: World, unit: string): Promise<string> {
  await advance(world, 5000)
  return (await type(world, `events ${unit}`)).stdout
}

it('status hints at a rebalance, which keeps every instance available and finds nothing the second time', async () => {
  const world = await crowdedOnFirst({ 'shop/web@.service': web(3), 'shop/db.service': service('StateDirectory=db') })
  const status = await type(world, 'status')
  expect(status).toMatchObject({ exit: 0, stdout: expect.stringContaining('m2, m3 have few units') })
  const preview = await typeRemedy(world, status.stdout)
  expect(preview).toMatchObject({ exit: 1, stderr: expect.stringContaining('Add --yes') })
  expect(preview.stdout).toMatchInlineSnapshot(`
    "UNIT		FROM	TO
    web@1.service	m1	m2
    web@2.service	m1	m3

    MACHINE	UNITS	MEMORY
    m1	4 → 2	3G → 1G of 16G
    m2	0 → 1	0 → 1G of 16G
    m3	0 → 1	0 → 1G of 16G
    "
  `)
  const counts = new Set<number>()
  world.meanwhile = () =>
    counts.add(
      running(world)
        .flat()
        .filter((unit) => unit.startsWith('web@')).length,
    )
  expect(await type(world, 'rebalance --yes')).toMatchObject({
    exit: 0,
    stdout: expect.stringContaining('moved to m3'),
  })
  await advance(world, 10_000)
  expect([Math.min(...counts), Math.max(...counts)]).toEqual([3, 4])
  expect(running(world)).toEqual([['db.service', 'web@3.service'], ['web@1.service'], ['web@2.service']])
  expect(await eventsOf(world, 'web@1')).toMatch(/moved from m1 to m2: rebalance/)
  expect((await type(world, 'rebalance --yes')).stdout).toMatch(/^Nothing to move/)
  expect((await type(world, 'status')).stdout).not.toContain('rebalance')
})

it('the leader finishes a rebalance without the client, also after a failover', async () => {
  const world = await crowdedOnFirst({ 'shop/web@.service': web(3) })
  const { stdout } = await type(world, 'rebalance --yes --no-block --output json')
  expect(JSON.parse(stdout)).toMatchObject({
    outcome: 'under-way',
    isLimited: false,
    moves: [{ to: second }, { to: third }],
  })
  await expect(world.cluster.client.startRebalance(JSON.parse(stdout))).rejects.toMatchObject({
    answer: { status: 409 },
  })
  const leader = world.cluster.machine((await world.cluster.client.engine()).machineId ?? '')
  await world.cluster.wait(leader.stopForRestart())
  await leader.start({ engineDisabled: true })
  await world.cluster.settle()
  expect(running(world).map(({ length }) => length)).toEqual([1, 1, 1])
})

it('a move waits until the one before it has made room', async () => {
  const sizes = { large: 45, x: 50, small: 30, y: 25 }
  const world = await worldWith(
    Object.fromEntries(
      Object.entries(sizes).map(([name, size]) => [`${name}.service`, service('', `Memory=${size}G`)]),
    ),
  )
  for (const machine of [first, second]) await resize(world, machine, 100)
  for (const line of ['cordon m2 m3', 'start large x', 'uncordon m2', 'start small y']) await type(world, line)
  expect(await type(world, 'rebalance --yes')).toMatchObject({ exit: 0 })
  expect(running(world)).toEqual([['x.service', 'y.service'], ['large.service', 'small.service'], []])
})

it('a spare leaves the destination free, so a single instance with a fixed port moves without a gap', async () => {
  const world = await crowdedOnFirst({
    'shop/web@.service': service('', 'Replicas=1', 'Port=80', 'DrainSec=0'),
    'shop/db.service': service('StateDirectory=db'),
  })
  const layouts: (readonly (readonly string[])[])[] = []
  world.meanwhile = () => layouts.push(running(world))
  expect(await type(world, 'rebalance --yes')).toMatchObject({
    exit: 0,
    stdout: expect.stringContaining('moved to m2'),
  })
  expect(layouts).toContainEqual([['db.service', 'web@1.service'], [], ['web@2.service']])
})

it('companions move together, and a oneshot that runs stays', async () => {
  const world = await crowdedOnFirst({
    'shop/a.service': service(''),
    'shop/side.service': service('', 'MachineOf=a.service'),
    ...Object.fromEntries(['p', 'q'].map((name) => [`shop/${name}.service`, service('', 'Sticky=yes')])),
  })
  world.files.set('job.service', '[Service]\nType=oneshot\nExecStart=/bin/sleep 1000\n')
  world.cluster.machine(first).systemd.slowStart('job.service')
  for (const line of ['cordon m2 m3', 'start --no-block job']) await type(world, line)
  await advance(world)
  await type(world, 'uncordon m2 m3')
  const { moves } = JSON.parse((await type(world, 'rebalance --yes --output json')).stdout)
  expect(moves).toEqual([
    { unit: 'a.service', from: first, to: second, outcome: 'moved' },
    { unit: 'side.service', from: first, to: second, movesWith: 'a.service', outcome: 'moved' },
  ])
})

it('a move that no longer fits is dropped, with an event', async () => {
  const world = await crowdedOnFirst({ 'shop/web@.service': web(3) })
  await type(world, 'rebalance --yes --no-block')
  await resize(world, third, 0.5)
  const watched = await type(world, 'rebalance --yes')
  expect(watched).toMatchObject({ exit: 1, stderr: expect.stringContaining('web@2.service has not moved to m3') })
  await advance(world, 5000)
  expect((await typeRemedy(world, watched.stderr)).stdout).toContain('rebalance: no move to m3')
})

it('status and why name a move that waits, and how to cancel it', async () => {
  const world = await crowdedOnFirst({ 'shop/web@.service': web(3) })
  await type(world, 'rebalance --yes --no-block')
  expect((await type(world, 'why web@2')).stdout).toMatch(/a rebalance will move it to m3.*--cancel/s)
  const { stdout } = await type(world, 'status')
  expect(await typeRemedy(world, /a rebalance has .*/.exec(stdout)?.[0] ?? '')).toMatchObject({ exit: 0 })
  await world.cluster.settle()
  expect(running(world)[0]).toContain('web@2.service')
  expect(running(world).flat()).toHaveLength(3)
})

it('a plan that is out of date is refused whole', async () => {
  const world = await crowdedOnFirst({ 'shop/web@.service': web(3) })
  const { client } = world.cluster
  const { moves } = await client.planRebalance({ maxMoves: 5 })
  await loseMachine(world, third)
  await expect(client.startRebalance({ moves })).rejects.toMatchObject({ answer: { status: 409 } })
  expect((await client.listSteps()).requests).toEqual([])
})

it('an apply that takes over units adds their needs and restarts nothing, even on an overcommitted machine', async () => {
  const limits = 'MemoryMax=12G\nCPUQuota=50%'
  const world = await worldWith({ 'shop/web@.service': service(limits) })
  for (const index of [1, 2, 3, 4])
    expect(await type(world, `start shop/web@${index}.service`)).toMatchObject({ exit: 0 })
  const invocations = async () => (await world.cluster.client.listStates({})).map(({ report }) => report?.invocation)
  const before = await invocations()
  world.files.set('shop/web@.service', service(limits, 'Replicas=4'))
  expect(await type(world, 'apply --yes shop/')).toMatchObject({ exit: 0 })
  expect(await invocations()).toEqual(before)
  expect((await type(world, 'list-machines --fields name,memory,cpu,resources')).stdout).toMatchInlineSnapshot(`
    "NAME		MEMORY	CPU		RESOURCES
    m1.example.org	24G/16G	100%/400%	-
    m2.example.org	12G/16G	50%/400%	-
    m3.example.org	12G/16G	50%/400%	-
    "
  `)
  const status = await type(world, 'status')
  expect(status).toMatchObject({
    exit: 1,
    stdout: expect.stringContaining('m1 is overcommitted: its units need memory 24G of 16G'),
  })
  await resize(world, second, 32)
  expect(await typeRemedy(world, status.stdout, ' --yes')).toMatchObject({ exit: 0 })
  expect(await type(world, 'status')).toMatchObject({ exit: 0 })
})

it('apply refuses an instance that is too large, whether it is new or has grown', async () => {
  const large = service('MemoryMax=16594M')
  const world = await worldWith({ 'shop/a.service': large })
  const refusal = { exit: 1, stderr: expect.stringMatching(/would fit on no machine.*210 MB short/s) }
  expect(await type(world, 'apply --yes shop/')).toMatchObject(refusal)
  world.files.set('shop/a.service', service('MemoryMax=1G'))
  expect(await type(world, 'apply --yes shop/')).toMatchObject({ exit: 0 })
  world.files.set('shop/a.service', large)
  expect(await type(world, 'apply --yes shop/')).toMatchObject(refusal)
  world.files.set('all/b.service', service('MemoryMax=20G', 'Global=true'))
  expect(await type(world, 'apply --yes all/')).toMatchObject({
    exit: 1,
    stderr: expect.stringContaining('machines has 16G'),
  })
})

it('why gives the missing amount, what-if tries a machine of a size, and a reload places the unit', async () => {
  const world = await worldWith({ 'a.service': service('', 'Memory=16594M') })
  await type(world, 'start --no-block a')
  await advance(world)
  expect((await type(world, 'why a')).stdout).toContain('210 MB short')
  const places = async (...args: string[]) =>
    (await fleetctlIn(world, ['what-if', ...args, '--output', 'plain'])).stdout.includes('move\ta.service')
  expect(await places('add-machine')).toBe(false)
  expect(await places('add-machine', '--resources', 'memory=32G')).toBe(true)
  expect(await places('all', 'add +memory=32G')).toBe(true)
  expect(await type(world, 'what-if add-machine --resources memory=lots')).toMatchObject({
    stderr: expect.stringContaining('such as memory=2G'),
  })
  const add = [{ id: 'new', capacity: { memory: 32 * gibibyte } }]
  expect(await world.cluster.client.whatIf({ add })).toMatchObject({ placed: ['a.service'] })
  await resize(world, second, 32)
  await advance(world, 5000)
  expect(world.cluster.runsOn('a.service')).toEqual([1])
})
