/** Whole fleetds on three members of a real etcd by its v3 API, while it fails: no unit stops, and each outage is logged once. */
import { spawn } from 'node:child_process'
import { closeSync, mkdirSync, openSync, readFileSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { etcdSkipReason } from '@cluster/testing/support/etcd'
import { startEtcd3 } from '@cluster/testing/support/etcd3'
import { afterEach, expect, it } from 'vitest'
import {
  type LocalMachine,
  listedMachines,
  machinesRunning,
  makeLocalFolder,
  startedAtMs,
  takeDownLocal,
} from '../src/local-cluster.ts'
import { unixRequest } from '../src/unix-http.ts'
import { until } from '../src/until.ts'

const fleetd = resolve(import.meta.dirname, '../../../apps/fleetd/dist/fleetd.cjs')

const toStop: (() => PromiseLike<void>)[] = []
afterEach(async () => {
  for (const stop of toStop.splice(0).reverse()) await stop()
})

const longTimeout = { timeoutMs: 200_000, everyMs: 100 }

type Daemon = LocalMachine & { readonly log: () => string }

/** A fleetd whose units are processes. `takeDownLocal` of the folder ends both. */
function startFleetd(cluster: string, number: number, servers: readonly string[]): Daemon {
  const name = `node${number}`
  const folder = join(cluster, name)
  const machine = {
    name,
    folder,
    address: `127.0.0.${100 + number}`,
    socket: join(folder, 'fleet.sock'),
    storeUrl: servers[0] ?? '',
    processFolder: join(folder, 'process'),
  }
  mkdirSync(folder)
  const settings = {
    etcd_servers: servers.join(),
    etcd_request_timeout: '5',
    // A busy computer must not lose a machine that is well.
    agent_ttl: '15s',
    public_ip: machine.address,
    host_name: name,
    state_dir: join(folder, 'state'),
    listen: `unix://${machine.socket}`,
    unit_manager: 'process',
    process_dir: machine.processFolder,
    process_environment: `CLUSTER_DEMO=${cluster}`,
  }
  const configuration = join(folder, 'fleet.conf')
  writeFileSync(
    configuration,
    Object.entries(settings)
      .map(([key, value]) => `${key} = "${value}"\n`)
      .join(''),
  )
  const path = join(folder, 'fleetd.log')
  const log = openSync(path, 'a')
  spawn(process.execPath, [fleetd, '--config', configuration], {
    stdio: ['ignore', log, log],
    env: { PATH: process.env['PATH'], CLUSTER_DEMO: cluster },
  }).unref()
  closeSync(log)
  return { ...machine, log: () => readFileSync(path, 'utf8') }
}

function submit({ socket }: LocalMachine, unit: string) {
  const options = [{ section: 'Service', name: 'ExecStart', value: '/bin/sleep infinity' }]
  const body = JSON.stringify({ options, desiredState: 'launched' })
  return unixRequest(socket, { method: 'PUT', path: `/fleet/v1/units/${unit}`, body, type: 'application/json' })
}

const launch = (machine: LocalMachine, unit: string) =>
  until(() => submit(machine, unit), { ...longTimeout, what: `${unit} is taken`, is: ({ status }) => status < 300 })

/** The metrics of the cluster come from the watched copy of the registry, and are absent while the watch is interrupted. */
const isWatching = async ({ socket }: LocalMachine): Promise<boolean> =>
  /^fleet_machines\{/m.test((await unixRequest(socket, { path: '/metrics' })).text)

const reason = process.platform === 'linux' ? etcdSkipReason() : 'units run as processes only on Linux'
if (reason !== undefined) console.warn(`left out: fleetd on the failure scenarios of a real etcd, ${reason}`)

it.skipIf(reason !== undefined)(
  'a member dies, then the whole etcd, then its quota is used up: units run on, and each outage is logged once',
  async () => {
    const etcd = await startEtcd3({ count: 3, flags: ['--quota-backend-bytes', '4000000'] })
    toStop.push(() => etcd[Symbol.asyncDispose]())
    const folder = makeLocalFolder()
    toStop.push(() => takeDownLocal(folder))
    const daemons = [1, 2].map((number) => startFleetd(folder, number, etcd.urls))
    const [first] = daemons
    if (first === undefined) throw new Error('no daemon')
    const isUp = (unit: string) =>
      until(() => machinesRunning(first, unit), { ...longTimeout, what: unit, is: (found) => found.length === 1 })
    const areListed = () =>
      until(() => listedMachines(first), { ...longTimeout, what: 'both machines', is: (found) => found.length === 2 })
    const starts = () => daemons.map((daemon) => startedAtMs(daemon, 'a.service'))

    await until(() => listedMachines(first), {
      ...longTimeout,
      what: 'the first machine',
      is: (found) => found.length > 0,
    })
    await areListed()
    await launch(first, 'a.service')
    await isUp('a.service')
    const before = starts()

    const [lost, ...others] = etcd.members
    await lost.kill()
    await launch(first, 'b.service')
    await isUp('b.service')

    // On a busy computer an election, too, may last long enough to be an outage. Each outage is said once.
    const [trouble, back] = ['trouble with the store; units keep running', 'the store answers again']
    const outages = () =>
      daemons.map(({ log }) =>
        log()
          .split(back)
          .map((part) => part.split(trouble).length - 1),
      )
    const untilWatching = (expected: boolean) =>
      until(() => Promise.all(daemons.map(isWatching)), {
        ...longTimeout,
        what: expected ? 'both watches run' : 'both watches are interrupted',
        is: (all) => all.every((one) => one === expected),
      })
    await untilWatching(true)
    await Promise.all(others.map((member) => member.kill()))
    // The warning may be from a request during the election. Only an interrupted watch logs the end of an outage.
    await untilWatching(false)
    const during = await until(outages, {
      ...longTimeout,
      what: trouble,
      is: (all) => all.every((own) => own.at(-1) !== 0),
    })
    await Promise.all(etcd.members.map((member) => member.start('kept')))
    await until(outages, {
      ...longTimeout,
      what: back,
      is: (all) => all.every(({ length }, at) => length > (during[at]?.length ?? 0)),
    })
    await areListed()
    expect(outages().map((own) => Math.max(...own))).toEqual([1, 1])

    const value = Buffer.alloc(1_000_000, 'x').toString('base64')
    const fill = async (): Promise<void> => {
      for (let count = 0; ; count++)
        await etcd.admin('/kv/put', { key: Buffer.from(`/fill/${count}`).toString('base64'), value })
    }
    // This lease measures more than a machine's time to live on etcd's own clock.
    await etcd.admin('/lease/grant', { ID: 1, TTL: 20 })
    await expect(fill()).rejects.toThrow('database space exceeded')
    // An idle cluster writes nothing, so only a change meets the quota.
    expect((await submit(first, 'c.service')).status).toBe(500)
    await until(first.log, { ...longTimeout, what: 'the remedy', is: (log) => log.includes('etcdctl alarm disarm') })
    await until(() => etcd.admin('/lease/timetolive', { ID: 1 }), {
      ...longTimeout,
      what: 'the lease has expired',
      is: (lease) => lease['TTL'] === '-1',
    })
    await areListed()
    expect(starts()).toEqual(before)
  },
)
