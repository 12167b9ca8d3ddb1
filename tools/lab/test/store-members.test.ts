/** The machines that keep the store together: whole fleetds come and go, by the procedures of docs/store.md. */
import { execFile } from 'node:child_process'
import { readFileSync, rmSync, symlinkSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { readMarkedBlocks } from '@cluster/testing/support/guide-blocks'
import { afterAll, beforeAll, expect, it } from 'vitest'
import {
  bringUpLocal,
  fleetctlEnvironment,
  killMachine,
  type LocalCluster,
  type LocalMachine,
  listedMachines,
  makeLocalFolder,
  peerUrlOf,
  restartMachine,
  takeDownLocal,
} from '../src/local-cluster.ts'
import { silentProgress } from '../src/progress.ts'

const apps = resolve(import.meta.dirname, '../../../apps')
const programs = {
  fleetd: join(apps, 'fleetd/dist/fleetd.cjs'),
  fleetctl: join(apps, 'fleetctl/dist/fleetctl.cjs'),
  examples: apps,
}

let folder = ''
let cluster: LocalCluster
let first: LocalMachine
let second: LocalMachine
let third: LocalMachine
beforeAll(async () => {
  folder = makeLocalFolder()
  cluster = await bringUpLocal(folder, programs, silentProgress, new AbortController().signal)
  symlinkSync(join(apps, 'kvctl/dist/kvctl.cjs'), join(folder, 'bin/kvctl'))
  const [one, two, three] = cluster.machines
  if (one === undefined || two === undefined || three === undefined) throw new Error('three machines')
  ;[first, second, third] = [one, two, three]
})
afterAll(() => takeDownLocal(folder))

const storeOf = (machine: LocalMachine): string => join(machine.folder, 'store')
const logOf = (machine: LocalMachine): string => readFileSync(join(machine.folder, 'fleetd.log'), 'utf8')

/** What a command line prints on a machine, then its exit code. `other` is `$MACHINE`. */
function type(machine: LocalMachine, line: string, other = machine): Promise<string> {
  const env = {
    ...fleetctlEnvironment(cluster, machine),
    PATH: `${folder}/bin:${process.env['PATH']}`,
    FLEETCTL_REQUEST_TIMEOUT: '60',
    MACHINE: peerUrlOf(other),
    STORE: storeOf(machine),
    BACKUP: join(folder, 'backup'),
  }
  return new Promise((settle) =>
    execFile('sh', ['-c', `exec 2>&1\n${line}\necho "exit $?"`], { env, cwd: folder }, (_, text) => settle(text)),
  )
}

const guide = readMarkedBlocks('store.md')
const unused = new Set([...guide.keys()].filter((mark) => mark.startsWith('procedure:fleetd-')))

/** Runs a procedure line by line, and plays systemctl in it. */
async function follow(name: string, machine: LocalMachine, other?: LocalMachine): Promise<string> {
  unused.delete(`procedure:fleetd-${name}`)
  let printed = ''
  for (const line of guide.get(`procedure:fleetd-${name}`)?.trim().split('\n') ?? ['false']) {
    const [program, verb] = line.split(' ')
    if (program !== 'systemctl') {
      const config = verb === 'cluster' ? ` --config ${machine.folder}/fleet.conf` : ''
      printed = await type(machine, `${line}${config}`, other)
      expect(printed).toMatch(/exit 0\n$/)
    }
    if (verb === 'stop' || verb === 'cluster') await killMachine(machine).catch(() => 'it is down already')
    if (verb === 'cluster') {
      restartMachine(cluster, machine, programs)
      // A request costs far less than the fleetctl with which the caller would poll.
      await expect.poll(() => listedMachines(machine), { interval: 250 }).not.toEqual([])
    }
  }
  return printed
}

const eventually = (machine: LocalMachine, line: string, other?: LocalMachine) =>
  expect.poll(() => type(machine, line, other), { interval: 1000 })

function returnEmpty(machine: LocalMachine, variables: Readonly<Record<string, string>>): void {
  rmSync(storeOf(machine), { recursive: true })
  restartMachine(cluster, machine, programs, variables)
}

const submit = (name: string): string =>
  `printf '[Service]\\nExecStart=/bin/true\\n' > ${name} && fleetctl submit ${name}`
const listUnits = 'fleetctl list-unit-files --no-legend --fields unit'

it('a machine that lost its disk is replaced while the others go on', async () => {
  await eventually(first, submit('early.service')).toContain('exit 0')
  await killMachine(third)
  // As the first machine of a cluster, which has never been told of the others.
  returnEmpty(third, { FLEET_PEERS: peerUrlOf(third) })
  await expect.poll(() => logOf(third)).toContain('its data directory is empty')
  await eventually(first, 'fleetctl store').toMatch(/leads.*The store tolerates no member failure/s)
  await eventually(first, 'fleetctl store remove --yes "$MACHINE"', second).toContain(
    `because ${peerUrlOf(third)} is away`,
  )
  await follow('remove', first, third)
  expect(await follow('add', first, third)).toContain('The store tolerates 1 member failure')
  await eventually(third, listUnits).toBe('early.service\nexit 0\n')
})

it('two of three are lost: the third goes on alone', async () => {
  await follow('backup', third)
  await Promise.all([first, second].map(killMachine))
  await eventually(third, 'fleetctl store').toContain('From here, the store takes no changes')
  await follow('alone', third)
  await eventually(third, submit('late.service')).toContain('exit 0')
  await eventually(third, listUnits).toBe('early.service\nlate.service\nexit 0\n')
})

it('a backup is restored on one machine, which becomes three', async () => {
  await follow('restore', third)
  // They come too early, and are a majority of their peers: they must not found a store of their own.
  for (const machine of [first, second]) returnEmpty(machine, { FLEET_STORE_JOINS: 'true' })
  await expect.poll(() => logOf(first)).toContain('waiting to join the store')
  await follow('alone', third)
  await eventually(third, 'fleetctl store').toContain('With 2 more')
  await follow('add', third, first)
  expect(await follow('add', third, second)).toContain('The store tolerates 1 member failure')
  await eventually(second, listUnits).toBe('early.service\nexit 0\n')
})

it('a machine removes itself, and the others go on', async () => {
  await follow('remove', third)
  await expect.poll(() => logOf(third)).toContain('this member has been removed from its cluster')
  await eventually(first, 'fleetctl store').toMatch(/leads.*With 1 more/s)
})

it('the guide has no other procedure for fleetd', () => expect([...unused]).toEqual([]))
