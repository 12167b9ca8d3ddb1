/** `MaxPer=` and `PlacementPriority=`, as an operator types them, against the real leader and agents. */
import { describe, expect, it } from 'vitest'
import { advance, first, fleetctlIn, loseMachine, second, type World, worldWith } from './world.ts'

const type = (world: World, line: string) => fleetctlIn(world, line.split(' '))
const service = (...fleet: string[]): string =>
  `[Service]\nExecStart=/bin/sleep\n[X-Fleet]\nMinReadySec=2\n${fleet.join('\n')}\n`
const web = (replicas: number, ...fleet: string[]): string =>
  service(`Replicas=${replicas}`, 'Port=auto', 'DrainSec=0', ...fleet)
const counts = ({ cluster }: World) => cluster.machines.map(({ systemd }) => systemd.upNames().length)

/** m1 and m2 share a rack. */
async function inRacks(files: Readonly<Record<string, string>>): Promise<World> {
  const world = await worldWith(files)
  for (const label of ['m1 rack=a', 'm2 rack=a', 'm3 rack=b'])
    expect(await type(world, `machine label --yes ${label}`)).toMatchObject({ exit: 0 })
  return world
}

it('keeps one instance per rack through an update, a drain and the loss of a machine', async () => {
  const world = await inRacks({ 'shop/web@.service': web(2, 'MaxPer=rack=1') })
  const inRackA = new Set<number>()
  world.meanwhile = () => inRackA.add((counts(world)[0] ?? 0) + (counts(world)[1] ?? 0))
  expect(await type(world, 'apply --yes shop/')).toMatchObject({ exit: 0 })
  expect(counts(world)).toEqual([1, 0, 1])
  world.files.set('shop/web@.service', web(2, 'MaxPer=rack=1').replace('sleep', 'sleep 2'))
  expect(await type(world, 'apply --yes shop/')).toMatchObject({ exit: 0 })
  expect(await type(world, 'drain --yes m1')).toMatchObject({ exit: 0 })
  expect(counts(world)).toEqual([0, 1, 1])
  expect(Math.max(...inRackA)).toBe(1)
  await type(world, 'uncordon m1')
  await loseMachine(world, second)
  await advance(world, 10_000)
  expect(world.cluster.machine(first).systemd.upNames()).toHaveLength(1)
})

it('gives the rack of a drained or lost instance to no instance that waits', async () => {
  const world = await inRacks({ 'db@.service': service('MaxPer=rack=1', 'Sticky=yes', 'MaxUnavailable=1') })
  await type(world, 'start db@2 db@3')
  await type(world, 'start --no-block db@1')
  await advance(world)
  expect((await type(world, 'why db@1')).stdout).toContain('at most 1 per rack is allowed, and rack=a has db@2.service')
  await world.cluster.client.cordon({ machineId: first, drain: true })
  await advance(world, 10_000)
  expect(counts(world)).toEqual([1, 0, 1])
  await loseMachine(world, first)
  await advance(world, 10_000)
  expect(world.cluster.runsOn('db@1.service')).toEqual([])
  expect((await type(world, 'why db@1')).stdout).toContain('rack=a has db@2.service')
})

it('apply refuses a limit that the racks cannot meet, also for instances that run', async () => {
  const world = await inRacks({ 'shop/web@.service': web(3, 'MaxPer=rack=1') })
  const refusal = { exit: 1, stderr: expect.stringMatching(/would fit on no machine.*at most 1 per rack/s) }
  expect(await type(world, 'apply --yes shop/')).toMatchObject(refusal)
  world.files.set('shop/web@.service', web(3))
  expect(await type(world, 'apply --yes shop/')).toMatchObject({ exit: 0 })
  world.files.set('shop/web@.service', web(3, 'MaxPer=rack=1'))
  expect(await type(world, 'apply --yes shop/')).toMatchObject(refusal)
})

it('status reports instances above a new limit, and its remedy moves one', async () => {
  const world = await inRacks({ 'shop/web@.service': web(2) })
  await type(world, 'apply --yes shop/')
  world.files.set('shop/web@.service', web(2, 'MaxPer=rack=1'))
  expect(await type(world, 'apply --yes shop/')).toMatchObject({ exit: 0 })
  expect(counts(world)).toEqual([1, 1, 0])
  const status = await type(world, 'status')
  expect(status).toMatchObject({ exit: 1, stdout: expect.stringContaining('web@1.service on m1 breaks its MaxPer=') })
  const remedy = [...status.stdout.matchAll(/fleetctl (.*)/g)].at(-1)?.[1]
  expect(await type(world, `${remedy} --yes`)).toMatchObject({ exit: 0 })
  expect(await type(world, 'status')).toMatchObject({ exit: 0 })
})

it('gives a freed place to the highest PlacementPriority=, as why and what-if predict, and preempts nothing', async () => {
  const large = (...fleet: string[]) => service('Memory=10G', `MachineID=${first}`, ...fleet)
  const world = await worldWith({
    'a.service': large('PlacementPriority=-1'),
    'b.service': large(),
    'c.service': large('PlacementPriority=5'),
  })
  await type(world, 'start a')
  await type(world, 'start --no-block b c')
  await advance(world)
  expect(world.cluster.machine(first).systemd.upNames()).toEqual(['a.service'])
  expect((await type(world, 'why b')).stdout).toContain('priority 0: c.service is ahead of it')
  expect(await world.cluster.client.whatIf({ remove: ['a.service'] })).toMatchObject({ placed: ['c.service'] })
  await type(world, 'destroy a')
  await advance(world)
  expect(world.cluster.machine(first).systemd.upNames()).toEqual(['c.service'])
})

it('apply gives the priority of a unit to those that share its machine', async () => {
  const follower = service('PlacementPriority=7').replace('[Service]', '[Unit]\nRequires=db.service\n[Service]')
  const world = await worldWith({ 'shop/db.service': service(), 'shop/api.service': follower })
  expect(await type(world, 'apply --yes shop/')).toMatchObject({ exit: 0 })
  expect((await type(world, 'cat db.service')).stdout).toContain('PlacementPriority=7')
})

it('places units beyond the CPU of a machine, and predicts the same', async () => {
  const world = await worldWith({ 'a.service': service('CPU=900%') })
  expect((await type(world, 'why a.service')).stdout).toContain('if started, it would run on')
  expect(await type(world, 'start a')).toMatchObject({ exit: 0 })
  expect(await type(world, 'status')).toMatchObject({ exit: 0 })
})

it('places the unit that a limited template follows within that limit', async () => {
  const side = service('Replicas=2', 'MachineOf=app@%i.service', 'MaxPer=rack=1')
  const world = await inRacks({ 'shop/app@.service': service('Replicas=2'), 'shop/side@.service': side })
  expect(await type(world, 'apply --yes shop/')).toMatchObject({ exit: 0 })
  expect(counts(world)).toEqual([2, 0, 2])
})

it('apply accepts a new limit that only the instances which it removes would exceed', async () => {
  const world = await inRacks({ 'shop/web@.service': web(3) })
  await type(world, 'machine label --yes m2 rack=b')
  await type(world, 'apply --yes shop/')
  world.files.set('shop/web@.service', web(2, 'MaxPer=rack=1'))
  expect(await type(world, 'apply --yes shop/')).toMatchObject({ exit: 0 })
})

it('apply advises moving data only to a machine that the limit allows', async () => {
  const world = await inRacks({ 'shop/db@.service': service('Replicas=2', 'Sticky=yes') })
  await type(world, 'apply --yes shop/')
  world.files.set('shop/db@.service', service('Replicas=2', 'Sticky=yes', 'MaxPer=rack=1'))
  const { stderr } = await type(world, 'apply --yes shop/')
  const move = /fleetctl (move .*--leave-data)/.exec(stderr)?.[1]
  expect(await type(world, `${move} --yes`)).toMatchObject({ exit: 0 })
  expect(await type(world, 'apply --yes shop/')).toMatchObject({ exit: 0 })
})

describe('with room for one of two units, the higher priority gets it', () => {
  const pair = (directory: string, ...fleet: string[]) => ({
    [`${directory}a.service`]: service(...fleet),
    [`${directory}z.service`]: service('PlacementPriority=100', ...fleet),
  })

  it.each([
    ['shop/', 'apply --yes --force --no-block shop/'],
    ['', 'start --no-block a z'],
  ])('when they are new: %j %s', async (directory, line) => {
    const world = await worldWith(pair(directory, 'Memory=10G', `MachineID=${first}`))
    await type(world, line)
    await advance(world, 10_000)
    expect(world.cluster.machine(first).systemd.upNames()).toEqual(['z.service'])
  })

  it.each(['drain --yes --timeout 60s m1', 'machine label --yes m1 pool-'])(
    'when they must leave: %s',
    async (line) => {
      const filler = service('Memory=8G', `MachineID=${second}`)
      const world = await worldWith({
        ...pair('shop/', 'Memory=5G', 'MachineMetadata=pool=a'),
        'filler.service': filler,
      })
      for (const step of [
        'machine label --yes m1 pool=a',
        'apply --yes shop/',
        'start filler',
        'machine label --yes m2 pool=a',
      ])
        expect(await type(world, step)).toMatchObject({ exit: 0 })
      await type(world, line)
      await advance(world, 30_000)
      expect(world.cluster.machine(second).systemd.upNames().toSorted()).toEqual(['filler.service', 'z.service'])
    },
  )
})

it('a drain keeps the only place for a higher priority whose budget holds its move up', async () => {
  const unit = (...fleet: string[]) => service('Memory=5G', 'MaxUnavailable=1', ...fleet)
  const world = await worldWith({
    'a.service': unit('MachineMetadata=pool=a'),
    'z@1.service': unit('MachineMetadata=pool=a', 'PlacementPriority=100'),
    'z@2.service': unit('MachineMetadata=pool=none'),
    'filler.service': service('Memory=8G', `MachineID=${second}`),
  })
  for (const step of ['machine label --yes m1 pool=a', 'start a z@1 filler', 'machine label --yes m2 pool=a'])
    expect(await type(world, step)).toMatchObject({ exit: 0 })
  await type(world, 'start --no-block z@2')
  await world.cluster.client.cordon({ machineId: first, drain: true })
  await advance(world, 30_000)
  expect(counts(world)).toEqual([2, 1, 0])
})
