/** `start --replace` and `restart` of several instances of one service. */
import { describe, expect, it } from 'vitest'
import { advance, first, fleetctlIn, machines, second, type World, worldWith } from './world.ts'

const version = (name: string, ...fleet: string[]): string =>
  `[Service]\nExecStart=/bin/${name}\nRestart=always\n${fleet.length === 0 ? '' : `[X-Fleet]\n${fleet.join('\n')}\n`}`

const run = (world: World, line: string, options = {}) => fleetctlIn(world, line.split(' '), options)
const instances = 'web@1 web@2 web@3'

/**
 * Three instances that run `v1`. A run of `/bin/bad` crashes after three seconds, as does every run while `isCrashing`.
 * `starts` has the time and the machine of each new run that is no restart by systemd.
 */
async function threeInstances(file: string, ...fleet: string[]) {
  const world = await worldWith({ [file]: version('v1', ...fleet) })
  const { clock, machine } = world.cluster
  await run(world, `start ${file === 'web@.service' ? instances : file}`)
  await advance(world, 6000)
  const sinceMs = new Map<string, number>()
  const seen = { starts: [] as { atMs: number; id: string }[], isCrashing: false }
  world.meanwhile = () => {
    for (const { id, systemd } of world.cluster.machines) {
      for (const unit of systemd.upNames()) {
        const { invocationId, restarts } = systemd.runtimeOf(unit) ?? {}
        const key = `${id} ${invocationId}`
        if (!sinceMs.has(key) && restarts === undefined) seen.starts.push({ atMs: clock.nowMs(), id })
        if (!sinceMs.has(key)) sinceMs.set(key, clock.nowMs())
        const isBad = systemd.textOf(unit)?.includes('/bin/bad') || (seen.isCrashing && id === first)
        if (isBad && clock.nowMs() - (sinceMs.get(key) ?? 0) >= 3000) systemd.crash(unit)
      }
    }
  }
  await advance(world, 0)
  seen.starts.length = 0
  const versions = () =>
    machines.map(({ id }) => {
      const { upNames, textOf } = machine(id).systemd
      return upNames()
        .flatMap((unit) => /\/bin\/(\w+)/.exec(textOf(unit) ?? '')?.[1] ?? [])
        .join()
    })
  const gapsMs = () => seen.starts.slice(1).map(({ atMs }, at) => atMs - (seen.starts[at]?.atMs ?? 0))
  return { world, seen, versions, gapsMs }
}

describe.each([
  ['instances', 'web@.service', instances, []],
  ['a global unit', 'edge.service', 'edge', ['Global=true']],
])('%s', (_, file, names, fleet) => {
  it('are replaced one at a time, each ready for five seconds before the next', async () => {
    const { world, versions, gapsMs } = await threeInstances(file, ...fleet)
    world.files.set(file, version('v2', ...fleet))
    expect(await run(world, `start --replace ${names}`)).toMatchObject({ exit: 0 })
    await advance(world)
    expect([versions(), gapsMs().map((ms) => ms >= 5000)]).toEqual([
      ['v2', 'v2', 'v2'],
      [true, true],
    ])
    expect((await run(world, `cat ${names.split(' ').at(-1)}`)).stdout).toContain('/bin/v2')
    expect((await world.cluster.store.range('/')).entries.filter(({ key }) => key.includes('/text-'))).toEqual([])
  })

  it('a version that dies after three seconds reaches one instance, also in a retry, and the way back works', async () => {
    const { world, versions, seen } = await threeInstances(file, ...fleet)
    world.files.set(file, version('bad', ...fleet))
    const { exit, stderr } = await run(world, `start --replace ${names}`)
    expect([exit, versions()]).toEqual([1, ['bad', 'v1', 'v1']])
    expect(stderr).toContain('it did not stay ready for 5 s')
    expect(stderr).toMatch(/^Not replaced: (web@2.service web@3.service|edge.service on the remaining machines).$/m)
    expect([(await run(world, `start --replace ${names}`)).exit, versions()]).toEqual([1, ['bad', 'v1', 'v1']])
    world.files.set(file, version('v1', ...fleet))
    expect(await run(world, `start --replace ${names}`)).toMatchObject({ exit: 0 })
    expect(versions()).toEqual(['v1', 'v1', 'v1'])
    expect(seen.starts.filter(({ id }) => id !== first)).toEqual([])
  })

  it('after Ctrl-C the leader goes on, and the same command follows it again', async () => {
    const { world, versions, seen } = await threeInstances(file, ...fleet, 'MinReadySec=1')
    world.files.set(file, version('v2', ...fleet, 'MinReadySec=1'))
    const interrupted = await run(world, `start --replace ${names}`, { interruptAfterMs: 1000 })
    expect(interrupted).toMatchObject({ exit: 130, stderr: expect.stringContaining('Your request stands') })
    await advance(world, 500)
    expect(versions()).toEqual(['v2', 'v2', 'v1'])
    expect([(await run(world, `start --replace ${names}`)).exit, versions()]).toEqual([0, ['v2', 'v2', 'v2']])
    expect(seen.starts).toHaveLength(3)
  })

  it('are replaced at once with --no-block, and without a restart if only settings change', async () => {
    const { world, versions, seen } = await threeInstances(file, ...fleet, 'MinReadySec=5')
    world.files.set(file, version('v1', ...fleet, 'MinReadySec=9'))
    expect((await run(world, `start --replace ${names}`)).elapsedMs).toBeLessThan(5000)
    expect(seen.starts).toEqual([])
    world.files.set(file, version('v2', ...fleet))
    await run(world, `start --replace --no-block ${names}`)
    await advance(world)
    expect(versions()).toEqual(['v2', 'v2', 'v2'])
  })

  it.each([[[]], [['MaxUnavailable=1']]])(
    'restart with %j waits between them, and stops at a crash',
    async (budget) => {
      const { world, seen, gapsMs } = await threeInstances(file, ...fleet, ...budget)
      expect(await run(world, `restart ${names}`)).toMatchObject({ exit: 0 })
      expect(gapsMs().map((ms) => ms >= 5000)).toEqual([true, true])
      await advance(world, 6000)
      seen.starts.length = 0
      const { meanwhile } = world
      world.meanwhile = () => {
        seen.isCrashing = seen.starts.length > 0
        return meanwhile?.()
      }
      const { exit, stderr } = await run(world, `restart ${names}`)
      expect([exit, seen.starts.map(({ id }) => id)]).toEqual([1, [first]])
      expect(stderr).toMatch(
        /Not restarted: web@2.service web@3.service|Not restarted: edge.service on the remaining machines/,
      )
    },
  )
})

it('restart waits while another instance uses up the budget; a single restart and --force do not', async () => {
  const { world, seen } = await threeInstances('web@.service', 'MaxUnavailable=1')
  const { systemd } = world.cluster.machine(second)
  systemd.failNextStart('web@2.service')
  systemd.crash('web@2.service')
  await advance(world)
  const waited = await run(world, 'restart --block-attempts 3 web@1 web@3')
  expect([waited.exit, seen.starts]).toEqual([1, []])
  expect(waited.stderr).toMatch(/web@1.service waits: .*web@2.*\n.*--force/)
  await advance(world, 15_000)
  expect((await run(world, 'events web@')).stdout).toMatch(/its next step waits: .*web@2/)
  expect((await run(world, 'restart --force web@1 web@3')).exit).toBe(0)
  expect(await run(world, 'restart web@3')).toMatchObject({ exit: 0 })
  // The broken instance is restarted first, wherever it is named.
  seen.starts.length = 0
  expect([(await run(world, `restart ${instances}`)).exit, seen.starts[0]?.id]).toEqual([0, second])
})

it('restart of two instances leaves the running one alone while the machine of the other is lost', async () => {
  const { world, seen } = await threeInstances('web@.service', 'MaxUnavailable=1', 'Conflicts=web@*.service')
  await world.cluster.powerOff(second)
  await advance(world, 40_000)
  expect((await run(world, 'restart --yes --block-attempts 3 web@[12]')).stderr).toMatch(/web@1.service waits: /)
  expect(seen.starts).toEqual([])
})

it('start --replace waits while another instance uses up the budget, also with --no-block, but not with --force', async () => {
  const { world, versions } = await threeInstances('web@.service', 'MaxUnavailable=1')
  const { systemd } = world.cluster.machine(second)
  systemd.failNextStart('web@2.service')
  systemd.crash('web@2.service')
  await advance(world)
  world.files.set('web@.service', version('v2', 'MaxUnavailable=1', 'MinReadySec=1'))
  expect(await run(world, 'start --replace --no-block web@1')).toMatchObject({ exit: 0 })
  const waited = await run(world, 'start --replace --block-attempts 1 web@1 web@3')
  expect(waited).toMatchObject({ exit: 1, stderr: expect.stringMatching(/waits: .*web@2.*\n.*--force/) })
  expect(versions()).toEqual(['v1', '', 'v1'])
  expect((await run(world, 'why web@1')).stdout).toMatch(/requested replacement is not done yet.*web@2/s)
  expect(await run(world, 'start --replace --force web@1 web@3')).toMatchObject({ exit: 0 })
  expect(versions()).toEqual(['v2', '', 'v2'])
})

it('status calls an instance that stops for its replacement work in progress', async () => {
  const { world } = await threeInstances('web@.service', 'MaxUnavailable=1', 'DrainSec=5')
  world.files.set('web@.service', version('v2', 'MaxUnavailable=1', 'DrainSec=5'))
  await run(world, 'start --replace --no-block web@1')
  await advance(world)
  expect(await run(world, 'status')).toMatchObject({ exit: 0, stdout: expect.stringMatching(/in progress/i) })
})

it('a global unit leaves a machine that its new text excludes', async () => {
  const { world, versions } = await threeInstances('edge.service', 'Global=true')
  world.files.set('edge.service', version('v2', 'Global=true', 'MachineMetadata=disk=ssd', 'MinReadySec=0'))
  expect([(await run(world, 'start --replace edge')).exit, versions()]).toEqual([0, ['v2', 'v2', '']])
})
