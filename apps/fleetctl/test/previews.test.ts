/** A preview, a dry run and a what-if answer say what the command then does. */
import { expect, it } from 'vitest'
import { service } from './running-world.ts'
import { advance, fleetctlIn, readOnlyWorld, type World, worldWith } from './world.ts'

const type = (world: World, line: string) => fleetctlIn(world, line.split(' '))
const fleetUnit = (...lines: string[]) => service('[X-Fleet]', 'MinReadySec=0', 'DrainSec=0', ...lines)
const web = (...lines: string[]) => fleetUnit('HealthCheck=none', ...lines)

async function succeed(world: World, ...lines: readonly string[]): Promise<World> {
  for (const line of lines) expect(await type(world, line), line).toMatchObject({ exit: 0 })
  return world
}

const files = {
  'shop/web@.service': web('Replicas=2', 'Port=auto'),
  'shop/db.service': service('StateDirectory=db'),
  'api@.service': fleetUnit(),
  'announce@.service': fleetUnit('MachineOf=api@%i.service'),
  'idle.service': fleetUnit(),
}

const deployed = readOnlyWorld(async () =>
  succeed(
    await worldWith(files),
    'apply --yes shop/',
    'scale --yes web@ 5',
    'submit api@ idle',
    'start api@1 api@2 announce@1',
  ),
)

const consequencesOf = async (world: World, question: string) =>
  JSON.parse((await type(world, `what-if --json ${question}`)).stdout).consequences

it.each(['add shop/', 'edit shop/', 'edit shop'])(
  'what-if %s counts the instances that apply would',
  async (question) => {
    const world = await deployed()
    world.files.set('shop/web@.service', web('Replicas=2', 'Port=8080'))
    expect(await consequencesOf(world, question)).toMatchObject({ isSafe: false, unplaced: { length: 2 } })
    expect(await type(world, 'apply --dry-run shop/')).toMatchObject({ exit: 1 })
    world.files.set('shop/web@.service', web('Replicas=1', 'Port=8080')).set('shop/new.service', fleetUnit())
    const { isSafe, before, after } = await consequencesOf(world, question)
    expect([isSafe, after.units - before.units]).toEqual([true, 1 - 4])
  },
)

it('what-if takes a bare name for a unit before a directory, and refuses an unrelated directory', async () => {
  const world = await deployed()
  world.files.set('idle/other.service', fleetUnit()).set('other/shop/x.service', fleetUnit())
  const { before, after } = await consequencesOf(world, 'edit idle')
  expect(after.units).toBe(before.units)
  expect(await type(world, 'what-if add other/shop/')).toMatchObject({ exit: 1 })
})

it('a pattern with a path covers the instances of a template, and warns of a changed file', async () => {
  const world = await worldWith({ 'u/api@.service': fleetUnit(), 'u/one.service': fleetUnit() })
  await succeed(world, 'start u/api@1 u/one')
  for (const path of world.files.keys()) world.files.set(path, fleetUnit('MaxUnavailable=1'))
  expect((await type(world, 'start u/o*')).stderr).toContain('u/one.service')
  const { stdout } = await type(world, 'start --replace --dry-run u/*')
  expect(stdout.match(/\S+\.service/g)).toEqual(['api@1.service', 'one.service'])
})

it('what-if says that a sticky unit would leave its data behind', async () => {
  const { leftBehind } = await consequencesOf(await deployed(), 'all move db')
  expect(leftBehind).toMatchObject([{ unit: 'db.service', isSticky: true }])
})

it.each([
  'destroy web@1',
  'destroy web@',
  'start --replace shop/db.service',
  'stop idle',
  'restart idle',
  'start api@.service',
])('the dry run of %s fails, as the command does', async (line) => {
  const world = await deployed()
  world.files.set('shop/db.service', service('Nice=1'))
  expect(await type(world, `${line} --dry-run`)).toMatchObject({ exit: 1 })
  expect(await type(world, `${line} --yes`)).toMatchObject({ exit: 1 })
})

it.each(['unload', 'destroy'])('the preview of %s names the followers that stop', async (verb) => {
  expect((await type(await deployed(), `${verb} --dry-run api@`)).stdout).toContain('announce@1.service')
})

it('start --replace asks about the instances whose text differs, and only then', async () => {
  const world = await deployed()
  await succeed(world, 'start --replace api@')
  world.files.set('api@.service', fleetUnit('MachineMetadata=disk=ssd'))
  const { exit, stdout } = await type(world, 'start --replace --json api@')
  expect([exit, JSON.parse(stdout).effects]).toMatchObject([
    1,
    [/api@1/, /api@2/].map((name) => expect.stringMatching(name)),
  ])
})

it('uncordon asks if a running unit would move to the machine', async () => {
  const world = await worldWith({ 'db.service': fleetUnit('MachineMetadata=disk=ssd', 'MaxUnavailable=1') })
  await succeed(world, 'cordon m2 m3', 'start db', 'machine label --yes m1 disk-', 'uncordon m3')
  await advance(world)
  expect(await type(world, 'uncordon m2')).toMatchObject({ exit: 1, stderr: expect.stringContaining('db.service') })
  await succeed(world, 'uncordon --yes m2')
})

it('why has the halt of an update, also for a unit that the update has not reached', async () => {
  const world = await succeed(await worldWith(files), 'apply --yes shop/')
  world.files.set('shop/db.service', service('StateDirectory=db', 'Nice=1'))
  for (const { systemd } of world.cluster.machines) systemd.failNextStart('db.service')
  await type(world, 'apply --yes shop/')
  const troublesOf = async (line: string) => JSON.parse((await type(world, `${line} --json`)).stdout).troubles
  const [halt] = await troublesOf('status')
  expect([halt.code, await troublesOf('why web@1')]).toEqual(['halted', [halt]])
  expect((await type(world, 'why web@1')).stdout).toContain('fleetctl apply --retry shop/')
})
