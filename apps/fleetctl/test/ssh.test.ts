import { expect, it } from 'vitest'
import { parseTunnel } from '../src/machines/ssh.ts'
import { readOnlyRunningWorld, runningWorld, service } from './running-world.ts'
import { fleetctlIn, readOnlyWorld } from './world.ts'

const asks = [
  ...['ssh', '-T', '-o', 'ConnectTimeout=10', '-o', 'StrictHostKeyChecking=ask', '-o', 'HashKnownHosts=no'],
  ...['-o', 'UserKnownHostsFile="/home/core/.fleetctl/known_hosts" "/home/core/.ssh/known_hosts"'],
]

it.each([
  [
    ['2b', 'sudo', 'reboot'],
    ['sudo', 'reboot'],
  ],
  [
    ['10.77.0.12', 'ls', '-d', '/'],
    ['ls', '-d', '/'],
  ],
  [
    ['m2', 'sh', '-c', '"exit 7"'],
    ['sh', '-c', '"exit 7"'],
  ],
  [['b', 'hostname'], ['hostname']],
  [
    ['b.service', '--', 'ls', '--', 'x'],
    ['ls', '--', 'x'],
  ],
  [['--machine', '2b', 'hostname'], ['hostname']],
  [
    ['-m', '2b', 'ls', '-l'],
    ['ls', '-l'],
  ],
  [
    ['-u', 'b', 'ls', '-l'],
    ['ls', '-l'],
  ],
  [['--unit=b'], []],
])('ssh %j runs the command on the machine, by the ssh of this computer', async (words, command) => {
  const world = await readOnlyRunningWorld()
  await fleetctlIn(world, ['ssh', ...words])
  expect(world.programs).toEqual([[...asks, '-l', 'core', '--', '10.77.0.12', ...command]])
})

it("ssh exits with the command's code, and with 255 when the connection fails", async () => {
  const world = await readOnlyRunningWorld()
  world.runProgram = () => 7
  expect((await fleetctlIn(world, ['ssh', 'm2', 'exit', '7'])).exit).toBe(7)
  // The code of a shell is that of its last command.
  expect((await fleetctlIn(world, ['ssh', 'm2'])).exit).toBe(0)
  world.runProgram = () => 255
  expect((await fleetctlIn(world, ['ssh', 'm2'])).exit).toBe(255)
  world.runProgram = () => undefined
  expect(await fleetctlIn(world, ['ssh', 'm2', 'true'])).toMatchObject({
    exit: 255,
    stderr: expect.stringContaining('Install openssh-client'),
  })
})

it('takes the flags of the original, and goes through the machine that --tunnel names', async () => {
  const world = await readOnlyRunningWorld()
  const flags = ['--ssh-username=root', '--strict-host-key-checking=false', '--tunnel=far.example.org:2022']
  await fleetctlIn(world, [...flags, 'ssh', '-A', '--ssh-port=2222', 'm2', 'true'])
  const unchecked = 'StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null -o LogLevel=ERROR'
  expect(world.programs.map((words) => words.join(' '))).toEqual([
    `ssh -T -o ConnectTimeout=10 -o ${unchecked} ` +
      `-o ProxyCommand=ssh -W '[%h]:%p' -o ConnectTimeout=10 -o ${unchecked} -p 2022 -l root -- far.example.org ` +
      '-A -p 2222 -l root -- 10.77.0.12 true',
  ])
})

/** i is inactive, g is global, and 1a has the name of a machine. */
const withOddUnits = readOnlyWorld(async () => {
  const world = await runningWorld()
  world.files.set('i.service', service())
  world.files.set('1a.service', service())
  world.files.set('g.service', service('[X-Fleet]', 'Global=true'))
  await fleetctlIn(world, ['submit', 'i', 'g'])
  await fleetctlIn(world, ['start', '1a'])
  return world
})

it.each([
  [[], 'Unable to proceed: one machine or unit must be provided\n'],
  [['--unit', 'b', '--machine', '2b', 'x'], 'Both machine and unit flags provided, please specify only one.\n'],
  [['zz', 'x'], 'Unable to proceed: could not find matching unit or machine\n'],
  [['--machine', 'zz', 'x'], 'Unable to proceed: machine does not exist\n'],
  [['--unit', 'zz', 'x'], 'Unable to proceed: unit does not exist\n'],
  [['--machine', '', 'hostname'], 'Unable to proceed: could not find matching unit or machine\n'],
  [['i.service', 'x'], 'Unable to proceed: could not find matching unit or machine\n'],
  [['--unit', 'i.service', 'x'], 'Could not determine address of machine.\n'],
  [['--unit', 'g.service', 'x'], 'Unable to proceed: global units unsupported\n'],
  [
    ['1a', 'x'],
    'Unable to proceed: ambiguous argument, both machine and unit found for `1a`.\n' +
      'Please use flag `-m` or `-u` to refine the search\n',
  ],
])('ssh %j is refused as the original does, and nothing runs', async (words, stderr) => {
  const world = await withOddUnits()
  expect(await fleetctlIn(world, ['ssh', ...words])).toMatchObject({ exit: 1, stdout: '', stderr })
  expect(world.programs).toEqual([])
})

it.each([
  ['far', 'far', 22],
  ['far:2022', 'far', 2022],
  ['fd00::12', 'fd00::12', 22],
  ['[fd00::12]:2022', 'fd00::12', 2022],
])('--tunnel=%s is %s, port %i', (tunnel, address, port) => expect(parseTunnel(tunnel)).toEqual({ address, port }))

it('logs in to the machine of --tunnel as the user that it names', async () => {
  const world = await readOnlyRunningWorld()
  await fleetctlIn(world, ['--tunnel=ann@far:2022', 'ssh', 'm2', 'true'])
  expect(world.programs[0]?.join(' ')).toContain('-p 2022 -l ann -- far -l core -- 10.77.0.12')
})

it('suggests machines and units on a terminal', async () => {
  const world = await readOnlyRunningWorld()
  const told = async (name: string) => (await fleetctlIn(world, ['ssh', name, 'x'], { isTerminal: true })).stderr
  expect(await told('m2.exmaple.org')).toContain('did you mean m2.example.org')
  expect(await told('db2')).toContain('these are up: m1, m2')
})

it.each(["x'$(reboot)'", 'root@10.77.0.11'])('does not give ssh the published address %s', async (ip) => {
  const world = await readOnlyRunningWorld()
  world.api.overrides.listKnownMachines = async () => [
    ...(await world.cluster.client.listKnownMachines()),
    { id: '4d'.repeat(16), primaryIp: ip, metadata: {}, state: 'up', units: 0 },
  ]
  const { exit, stderr } = await fleetctlIn(world, ['ssh', '-m', '4d', 'true'])
  expect([exit, stderr, world.programs]).toEqual([1, expect.stringContaining('publishes no address'), []])
})
