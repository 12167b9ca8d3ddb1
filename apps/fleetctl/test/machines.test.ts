/** Machines by name: `list-machines`, `machine label` and `machine forget`. */
import type { FleetCertificate } from '@cluster/fleet-api'
import { describe, expect, it } from 'vitest'
import { advance, createWorld, first, fleetctlIn, loseMachine, second, third, type World, worldWith } from './world.ts'

const service = (...rules: string[]): string => `[Service]\nExecStart=/bin/sleep 1d\n[X-Fleet]\n${rules.join('\n')}\n`
const run = (world: World, line: string, options = {}) => fleetctlIn(world, line.split(' '), options)
const table = async (world: World, line: string, isTerminal = false): Promise<string[]> =>
  (await run(world, line, { isTerminal })).stdout.trimEnd().replaceAll(/\t+/g, ' ').split('\n')
const certificate = (machineId: string, role: 'member' | 'agent', address: string): FleetCertificate => ({
  machineId,
  role,
  address,
  notAfter: '2030-01-01T00:00:00Z',
  isOverdue: false,
})

describe('a lost machine', () => {
  it('keeps its name, address and version in the list, but not in the columns that old scripts read', async () => {
    const world = await worldWith({ 'a.service': service(`MachineID=${third}`) })
    await run(world, 'start a.service')
    await run(world, 'drain --yes m2')
    await loseMachine(world, third)
    expect(await table(world, 'list-machines', true)).toEqual([
      'NAME ADDRESS ROLE STATE VERSION UNITS MACHINE METADATA',
      'm1.example.org 10.77.0.11 member up 1.0.0 0 1a000000... az=us-west-1a,disk=ssd',
      'm2.example.org 10.77.0.12 member drained 1.0.0 0 2b000000... az=us-west-1b,disk=ssd',
      'm3.example.org 10.77.0.13 member lost 1.0.0 1 3c000000... az=us-west-1b',
    ])
    expect(await table(world, 'list-machines m3')).toEqual([
      'MACHINE IP METADATA NAME ROLE STATE VERSION UNITS',
      '3c000000... 10.77.0.13 az=us-west-1b m3.example.org member lost 1.0.0 1',
    ])
    await run(world, 'uncordon m2')
    expect(await table(world, 'list-machines --no-legend')).toEqual([
      '1a000000... 10.77.0.11 az=us-west-1a,disk=ssd',
      '2b000000... 10.77.0.12 az=us-west-1b,disk=ssd',
    ])
    expect(await table(world, 'list-machines --full')).toHaveLength(3)
    expect(await table(world, 'list-machines --fields ip')).toEqual(['IP', '10.77.0.11', '10.77.0.12'])
    expect(await table(world, 'list-machines --fields ip --all')).toContain('10.77.0.13')
    expect(JSON.parse((await run(world, 'list-machines --output json m3')).stdout)).toMatchObject([
      { host: 'm3.example.org', state: 'lost', since: expect.stringMatching(/^\d{4}-.*Z$/) },
    ])
  })

  it('is found by its name, and refused where it would have to be up', async () => {
    const world = await createWorld()
    await loseMachine(world, third)
    expect(await run(world, 'cordon m3')).toMatchObject({ exit: 0, stdout: 'Machine m3 cordoned\n' })
    for (const line of ['drain --yes m3', 'what-if lose 10.77.0.13', 'ssh m3'])
      expect(await run(world, line, { isTerminal: true })).toMatchObject({
        exit: 1,
        stderr: expect.stringContaining('3 is lost'),
      })
  })

  it('can be forgotten, unlike one that is up', async () => {
    const world = await createWorld()
    expect(await run(world, 'machine forget --yes m3')).toMatchObject({
      exit: 1,
      stderr: expect.stringContaining('is up'),
    })
    await run(world, 'cordon m3')
    await loseMachine(world, third)
    expect(await run(world, 'machine forget --dry-run m3')).toMatchObject({ exit: 0 })
    expect(await run(world, 'machine forget --yes m3')).toMatchObject({ exit: 0, stdout: 'Machine m3 forgotten\n' })
    await advance(world)
    expect(await table(world, 'list-machines --all --fields ip')).toEqual(['IP', '10.77.0.11', '10.77.0.12'])
  })
})

it('an operator sets the address of a machine by a label, and only to an IP address', async () => {
  const world = await createWorld()
  expect((await run(world, 'machine label --yes m3 fleet.address=m3.example.org')).stderr).toContain(
    'takes one IP address',
  )
  await run(world, 'machine label --yes m3 fleet.address=192.0.2.7')
  expect(await table(world, 'list-machines --fields ip m3')).toEqual(['IP', '192.0.2.7'])
})

it('a unit with MachineLabel= waits for an operator, whatever a machine claims', async () => {
  const world = await createWorld()
  world.cluster
    .machine(2)
    .fleet()
    .reconfigure({ metadata: { edge: 'true' } })
  const text = '[Service]\nExecStart=/bin/sleep infinity\n[X-Fleet]\nMachineLabel=edge=true\n'
  await world.cluster.client.putUnitText('edge.service', { text, targetState: 'launched' })
  await advance(world)
  expect((await run(world, 'why edge')).stdout).toContain('it needs the label edge=true, set by an operator')
  expect((await run(world, 'machine label --yes m2 edge=true')).stdout).toContain('edge.service')
  await advance(world)
  expect((await world.cluster.client.getUnit('edge.service'))?.machineId).toBe(second)
})

describe('an agent that poses as a member', () => {
  it('is marked, is listed with the role and address of its certificate, and takes no command meant for the member', async () => {
    const world = await createWorld()
    world.api.overrides.certificates = async () => [
      certificate(first, 'member', '10.77.0.11'),
      certificate(third, 'agent', '10.77.0.13'),
    ]
    const pose = async (details: object): Promise<void> => {
      world.cluster
        .machine(2)
        .fleet()
        .reconfigure({ metadata: {}, ...details })
      await advance(world)
    }
    await pose({ publicIp: '10.77.0.11', hostName: 'm1.example.org' })
    const { stdout, stderr } = await run(world, 'list-machines --no-legend --fields address,role,state 3c')
    expect(stdout.trim().split(/\t+/)).toEqual(['10.77.0.13', 'agent', 'up,mismatch'])
    expect(stderr).toBe(
      `Warning: ${third} reports the address 10.77.0.11, but its certificate has 10.77.0.13\n` +
        `Warning: ${third} is an agent, but reports the name of a member: m1.example.org\n`,
    )
    await loseMachine(world, second)
    for (const [hostName, victim] of [
      ['m1', first],
      ['m2', second],
      [first.slice(0, 8), first],
      [first.slice(0, 2), first],
    ]) {
      await pose({ hostName })
      const refused = await run(world, `cordon ${hostName}`)
      expect(refused.stderr).toMatch(new RegExp(`any of 2 machines: (?=.*${victim})(?=.*${third})`))
    }
    await pose({ hostName: '$(reboot)' })
    expect((await run(world, 'cordon 3c')).stdout).toBe('Machine 3c000000.../10.77.0.11 cordoned\n')
  })
})

describe('machine label', () => {
  it('is the command that why proposes, and starts the waiting unit', async () => {
    const world = await worldWith({ 'db.service': service('MachineMetadata=disk=hdd') })
    await run(world, 'start --no-block db.service')
    await advance(world)
    const [, advice = ''] = /1\. fleetctl (.*)/.exec((await run(world, 'why db.service')).stdout) ?? []
    expect(await run(world, advice, { answer: 'y' })).toMatchObject({
      exit: 0,
      stdout: 'db.service starts on m1\nMachine m1 labelled: disk=hdd\n',
    })
    await advance(world)
    expect(world.cluster.machine(0).systemd.upNames()).toEqual(['db.service'])
  })

  it('names what moves and stops before it happens, and changes nothing in a dry run or without consent', async () => {
    const world = await worldWith({
      'moves.service': service('MachineMetadata=disk=ssd'),
      'stops.service': service('MachineMetadata=disk=ssd', 'MachineMetadata=az=us-west-1a'),
      'global.service': service('MachineMetadata=disk=ssd', 'Global=true'),
    })
    for (const unit of world.files.keys()) await run(world, `start ${unit}`)
    const running = (index: number) => world.cluster.machine(index).systemd.upNames().toSorted()
    const effects =
      'stops.service stops, and no other machine can run it\nmoves.service moves from m1 to m2\nThe global unit global.service would stop on m1.\n'
    expect(await run(world, 'machine label --dry-run m1 disk-')).toMatchObject({ exit: 0, stdout: effects })
    expect((await run(world, 'machine label m1 disk-', { isTerminal: true, stdin: 'n\n' })).exit).toBe(1)
    await advance(world)
    expect(running(0)).toHaveLength(3)
    expect((await run(world, 'machine label --yes m1 disk-')).stdout).toBe(`${effects}Machine m1 labelled: disk-\n`)
    await advance(world)
    expect([running(0), running(1)]).toEqual([[], ['global.service', 'moves.service']])
  })

  it('refuses all labels if one is malformed', async () => {
    const world = await createWorld()
    for (const bad of ['disk', 'disk=', '=ssd', 'a/b=c', '..=x', '.-', 'a=b=c', 'a=\u001b', 'rack-'])
      expect((await run(world, `machine label --yes m3 rack=1 ${bad}`)).exit, bad).toBe(2)
    expect(await table(world, 'list-machines --no-legend --fields metadata m3')).toEqual(['az=us-west-1b'])
  })
})
