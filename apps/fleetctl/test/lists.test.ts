import type { FleetUnitState } from '@cluster/fleet-api'
import { describe, expect, it } from 'vitest'
import { readOnlyRunningWorld, runningWorld, service } from './running-world.ts'
import { advance, createWorld, first, fleetctlIn, readOnlyWorld, type World, worldWith } from './world.ts'

const list = async (world: World, ...argv: string[]) => {
  const { exit, stdout, stderr } = await fleetctlIn(world, [argv[0] ?? '', '--no-legend', '--fields', ...argv.slice(1)])
  return { exit, stderr, lines: stdout.split('\n').slice(0, -1) }
}

/** a and db.service run on m1, b on m2, c on m3; broken fails on m2, waiting is nowhere, everywhere is global. */
async function mixedWorld(): Promise<World> {
  const running = await runningWorld()
  running.files.set('broken.service', '[Service]\nExecStart=/nonexistent/program\n[X-Fleet]\nMachineOf=b.service\n')
  running.files.set('waiting.service', service('[X-Fleet]', 'MachineMetadata=disk=none'))
  running.files.set('everywhere.service', service('[X-Fleet]', 'Global=true'))
  for (const name of ['broken', 'waiting', 'everywhere']) await fleetctlIn(running, ['start', '--no-block', name])
  await advance(running)
  return running
}

const readOnlyMixedWorld = readOnlyWorld(mixedWorld)

describe('--watch', () => {
  it('shows a list again each time that it has changed', async () => {
    const running = await mixedWorld()
    const destroyAtMs = running.cluster.clock.nowMs() + 2000
    running.meanwhile = () =>
      running.cluster.clock.nowMs() >= destroyAtMs && running.cluster.client.deleteUnit('waiting.service')
    const { exit, stdout } = await fleetctlIn(
      running,
      ['list-unit-files', '--watch', '--no-legend', '--fields=unit', 'waiting', 'a'],
      {
        interruptAfterMs: 6000,
      },
    )
    expect(exit).toBe(130)
    expect(stdout).toBe('a.service\nwaiting.service\n\na.service\n')
  })

  it.each(['--state', '--fields'])('ends at once for a mistake in %s', async (flag) => {
    const { exit, stderr } = await fleetctlIn(await readOnlyMixedWorld(), ['list-units', '--watch', flag, 'nosuch'])
    expect([exit, stderr]).toEqual([2, expect.stringContaining('nosuch')])
  })
})

describe('list-units shows what is asked for', () => {
  it.each([
    [['a'], ['a.service']],
    [
      ['a', 'c.service'],
      ['a.service', 'c.service'],
    ],
    [['?.service'], ['a.service', 'b.service', 'c.service']],
    [
      ['*b*', 'a'],
      ['a.service', 'b.service', 'broken.service', 'db.service'],
    ],
    [['--state', 'failed'], ['broken.service']],
    [['--state', 'failed', 'a', 'broken'], ['broken.service']],
    [
      ['--machine', 'm2'],
      ['b.service', 'broken.service', 'everywhere.service'],
    ],
    [
      ['--machine', 'm2', '--machine', '3c', '?.service'],
      ['b.service', 'c.service'],
    ],
    [
      ['--machine=10.77.0.12', '--state=running,exited', '*'],
      ['b.service', 'everywhere.service'],
    ],
    [['nothing-*'], []],
  ])('%j', async (argv, lines) =>
    expect(await list(await readOnlyMixedWorld(), 'list-units', 'unit', ...argv)).toEqual({
      exit: 0,
      stderr: '',
      lines,
    }),
  )

  it.each([
    [['xyz'], 1, 'No machine has xyz.service\n'],
    [['dbb'], 1, 'No machine has dbb.service\nDid you mean db.service?\n'],
    [['borken', 'a'], 1, 'No machine has borken.service\nDid you mean broken.service?\n'],
    [['broken.servce'], 1, 'No machine has broken.servce.service\nDid you mean broken.service?\n'],
    [
      ['--machine', 'm2.exampel.org'],
      1,
      'Cannot list: there is no machine m2.exampel.org; did you mean m2.example.org?\n',
    ],
    [
      ['--state', 'faild'],
      2,
      'Error: --state is "faild": not a unit state\nDid you mean failed? See "fleetctl list-units --help"\n',
    ],
  ])('and says of %j what is wrong', async (argv, exit, stderr) =>
    expect(await list(await readOnlyMixedWorld(), 'list-units', 'unit', ...argv)).toMatchObject({ exit, stderr }),
  )
})

describe('list-units tells why a unit is in trouble', () => {
  const troubled = async (): Promise<World> => {
    const running = await readOnlyRunningWorld()
    const reason = {
      kind: 'exited' as const,
      text: 'it ended with code 7',
      line: 'line 2: ExecStart=/bin/web',
      hint: 'read its log',
    }
    const isTroubled = ({ name }: FleetUnitState): boolean => name === 'a.service'
    running.api.overrides.listStates = async (query) =>
      (await running.cluster.client.listStates(query)).map((state) =>
        isTroubled(state) ? { ...state, report: { reason } } : state,
      )
    return running
  }

  it('below the table, because scripts rely on its columns', async () => {
    const { stdout, stderr } = await fleetctlIn(await troubled(), ['list-units', 'a', 'b'])
    expect(stdout).toBe(
      'UNIT\t\tMACHINE\t\t\tACTIVE\tSUB\n' +
        'a.service\t1a000000.../10.77.0.11\tactive\trunning\n' +
        'b.service\t2b000000.../10.77.0.12\tactive\trunning\n',
    )
    expect(stderr).toBe('\na.service on m1: it ended with code 7\n  line 2: ExecStart=/bin/web\n  read its log\n')
  })

  it('once for all machines of a global unit', async () => {
    const world = await createWorld()
    world.files.set('g.service', '[Service]\nExecStart=/bin/dies\n[X-Fleet]\nGlobal=true\n')
    await fleetctlIn(world, ['start', 'g'])
    expect((await fleetctlIn(world, ['list-units', 'g'])).stderr).toBe(
      '\ng.service on m1 and 2 more machines: /bin/dies exited with status 7\n' + '  line 2: ExecStart=/bin/dies\n',
    )
  })

  it('as a column, and as JSON', async () => {
    const { lines } = await list(await troubled(), 'list-units', 'unit,reason', 'a', 'b')
    expect(lines).toEqual(['a.service\tit ended with code 7', 'b.service\t-'])
    const { stdout, stderr } = await fleetctlIn(await troubled(), ['list-units', '--output=json', 'a'])
    expect(JSON.parse(stdout)).toMatchObject([{ unit: 'a.service', reason: { kind: 'exited' } }])
    expect(stderr).toBe('')
  })
})

const withGlobalUnloaded = readOnlyWorld(async () => {
  const running = await mixedWorld()
  await fleetctlIn(running, ['unload', 'everywhere'])
  return running
})

it.each([
  [
    ['--state', 'inactive'],
    ['everywhere.service', 'waiting.service'],
  ],
  [
    ['--state=launched', '--machine=m1'],
    ['a.service', 'db.service'],
  ],
  [
    ['waiting', 'd*'],
    ['db.service', 'waiting.service'],
  ],
])('list-unit-files %j', async (argv, lines) => {
  const running = await withGlobalUnloaded()
  expect(await list(running, 'list-unit-files', 'unit', ...argv)).toMatchObject({ exit: 0, lines })
})

it('list-unit-files names a unit that is not there', async () =>
  expect(await list(await readOnlyMixedWorld(), 'list-unit-files', 'unit', 'wating')).toEqual({
    exit: 1,
    stderr: 'wating.service is not in the cluster\nDid you mean waiting.service?\n',
    lines: [],
  }))

describe('list-machines shows what is asked for', () => {
  it.each([
    [[], ['10.77.0.11', '10.77.0.12', '10.77.0.13']],
    [
      ['m1', '3c'],
      ['10.77.0.11', '10.77.0.13'],
    ],
    [['m[12]'], ['10.77.0.11', '10.77.0.12']],
    [['10.77.0.1[23]'], ['10.77.0.12', '10.77.0.13']],
    [
      ['--metadata', 'disk'],
      ['10.77.0.11', '10.77.0.12'],
    ],
    [['--metadata', 'disk=ssd', '--metadata=az=us-west-1b'], ['10.77.0.12']],
  ])('%j', async (argv, lines) =>
    expect(await list(await readOnlyRunningWorld(), 'list-machines', 'ip', ...argv)).toEqual({
      exit: 0,
      stderr: '',
      lines,
    }),
  )

  it('and names a machine that is not there', async () =>
    expect(await list(await readOnlyRunningWorld(), 'list-machines', 'ip', 'm1', 'xx')).toMatchObject({
      exit: 1,
      lines: ['10.77.0.11'],
      stderr: expect.stringContaining('there is no machine xx'),
    }))
})

it.each([first, '1a', '1a000000', '1a000000...', '1a000000.../10.77.0.11', '10.77.0.11', 'm1', 'M1.example.org'])(
  'a machine is known as %s, and shown in one way',
  async (name) => {
    const running = await worldWith({ 'a.service': service() })
    await fleetctlIn(running, ['load', 'a'])
    const shown = 'm1'
    expect((await fleetctlIn(running, ['cordon', name])).stdout).toBe(`Machine ${shown} cordoned\n`)
    expect((await fleetctlIn(running, ['why', 'a', '--machine', name])).stdout).toContain(shown)
    expect((await fleetctlIn(running, ['what-if', 'drain', name])).stdout).toContain(`What if ${shown} is drained?`)
    expect((await fleetctlIn(running, ['drain', '--yes', name])).stdout).toContain(`Draining ${shown}`)
  },
)

it.each([['why', 'a'], ['what-if', 'lose', 'm1'], ['drain', '--yes', 'm1'], ['list-units'], ['brake']])(
  '%s %s names no machine by its 32 digits',
  async (...argv) => {
    const running = await (argv[0] === 'drain' ? runningWorld() : readOnlyRunningWorld())
    running.api.overrides.brake = async () => ({
      kind: 'held',
      lostMachines: [first],
      wouldMove: 3,
      moved: 0,
      allowed: 1,
      placedUnits: 4,
      sinceMs: 0,
      text: `3 units stay on ${first}`,
      released: [],
    })
    const { stdout, stderr } = await fleetctlIn(running, argv)
    expect(stdout + stderr).toMatch(argv[0] === 'list-units' ? '1a000000...' : /\bm1\b/)
    expect(stdout + stderr).not.toMatch(/[\da-f]{32}/)
  },
)
