/** The life of an application on each of the four stores, with three real fleetd and units as plain processes. */
import { spawnSync } from 'node:child_process'
import { createHash, randomBytes } from 'node:crypto'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { kvdCommand, soloTimeoutFlags, startServer } from '@cluster/conformance/server-process'
import { etcdSkipReason, startEtcd } from '@cluster/testing/support/etcd'
import { startEtcd3 } from '@cluster/testing/support/etcd3'
import { describe, expect, it, onTestFinished } from 'vitest'
import { runOrThrow } from '../src/command.ts'
import {
  bringUpLocal,
  fleetctlEnvironment,
  type LocalCluster,
  type LocalMachine,
  makeLocalFolder,
  takeDownLocal,
} from '../src/local-cluster.ts'
import { silentProgress } from '../src/progress.ts'
import { until } from '../src/until.ts'
import { fleetdOf, programs, root, runBlock } from './store-guide.ts'

const reason = process.platform === 'linux' ? etcdSkipReason() : 'units run as processes only on Linux'
if (reason !== undefined) console.warn(`left out: applications on all stores, ${reason}`)

const patient = { timeoutMs: 120_000, everyMs: 500 }

function makeFolder(): string {
  const folder = makeLocalFolder()
  onTestFinished(() => takeDownLocal(folder))
  return folder
}

async function startKvd(folder = join(makeFolder(), 'kvd'), flags: readonly string[] = []) {
  const kvd = await startServer({ command: kvdCommand(root), folder, flags: [...soloTimeoutFlags, ...flags] })
  onTestFinished(() => kvd.stop())
  return kvd.clientUrl
}

async function startEtcdV2(): Promise<string> {
  const etcd = await startEtcd()
  onTestFinished(() => etcd.close())
  return `v2+${etcd.url}`
}

async function startEtcdV3(): Promise<string> {
  const etcd = await startEtcd3()
  onTestFinished(async () => await etcd[Symbol.asyncDispose]())
  return etcd.urls.join()
}

/** A cluster, and the folder of an application whose unit notes the hash of the file that it has received. */
async function startCluster(storeUrl: string | undefined) {
  const folder = makeFolder()
  const cluster = await bringUpLocal(folder, { ...programs, storeUrl }, silentProgress, new AbortController().signal)
  const [first] = cluster.machines
  if (first === undefined) throw new Error('no machine')
  const pipeTo = (input: string, ...words: readonly string[]): Promise<string> =>
    runOrThrow(process.execPath, [programs.fleetctl, ...words], {
      env: fleetctlEnvironment(cluster, first),
      cwd: folder,
      input,
    })
  const fleetctl = (...words: readonly string[]): Promise<string> => pipeTo('', ...words)
  const unit = `[Service]
ExecStartPre=/bin/sh -c 'sha256sum < \${FLEET_FILES}/data.bin > ${folder}/received'
ExecStart=/bin/sleep infinity

[X-Fleet]
File=data.bin
MinReadySec=1
`
  mkdirSync(join(folder, 'shop'))
  writeFileSync(join(folder, 'shop/web.service'), unit)
  const received = (): string => readFileSync(join(folder, 'received'), 'utf8').slice(0, 64)
  /** Applies a file of the largest size, and returns its hash. */
  const applyNewFile = async (): Promise<string> => {
    const bytes = randomBytes(1024 * 1024)
    writeFileSync(join(folder, 'shop/data.bin'), bytes, { mode: 0o644 })
    await fleetctl('apply', '--yes', 'shop/')
    const hash = createHash('sha256').update(bytes).digest('hex')
    expect(received()).toBe(hash)
    return hash
  }
  return { cluster, folder, fleetctl, pipeTo, received, applyNewFile }
}

const switchStore = ({ folder }: LocalCluster, machine: LocalMachine, url: string) =>
  runBlock('machine', {
    NEW: url,
    CONFIG: join(machine.folder, 'fleet.conf'),
    FLEETD_PID: fleetdOf(machine),
    CLUSTER_DEMO: folder,
    CLUSTER_DEMO_MACHINE: machine.folder,
  })

describe.skipIf(reason !== undefined)('an application with a binary file of 1 MiB', () => {
  it.each([
    ['the store inside fleetd', async () => undefined],
    ['kvd', () => startKvd()],
    ['etcd v2', startEtcdV2],
    ['etcd v3', startEtcdV3],
  ])('is applied, updated, rolled back and destroyed on %s', async (_, startStore) => {
    const { fleetctl, received, applyNewFile } = await startCluster(await startStore())
    const first = await applyNewFile()
    await applyNewFile()
    await fleetctl('rollback', '--yes', 'shop/')
    expect(received()).toBe(first)
    await until(() => fleetctl('events', 'shop/'), {
      ...patient,
      what: 'the event of the rollback',
      is: (text) => text.includes('revision 3'),
    })
    await fleetctl('destroy', '--yes', 'shop/')
    expect(await fleetctl('list-unit-files', '--no-legend')).toBe('')
  })

  it('keeps its history, files and events when the cluster moves to another store', async () => {
    const stores = { OLD: await startKvd(), NEW: await startEtcdV3() }
    const { cluster, fleetctl, received, applyNewFile } = await startCluster(stores.OLD)
    const first = await applyNewFile()
    await applyNewFile()
    await runBlock('copy', stores)
    await runBlock('switch', stores)
    for (const machine of cluster.machines) await switchStore(cluster, machine, stores.NEW)
    await until(() => runBlock('finish', stores), {
      ...patient,
      what: 'all machines in the new store',
      is: (text) => text.startsWith('finished'),
    })
    expect(await fleetctl('events', 'shop/')).toContain('revision 1')
    await fleetctl('rollback', '--yes', 'shop/')
    expect(received()).toBe(first)
  })

  it('can be rolled back after kvd is restored from a backup', async () => {
    const [data, backup] = [makeFolder(), makeFolder()]
    const shop = await startCluster(await startKvd(data))
    const first = await shop.applyNewFile()
    await shop.applyNewFile()
    const kvctl = join(root, 'apps/kvctl/dist/kvctl.cjs')
    await runOrThrow(process.execPath, [
      kvctl,
      'backup',
      '--data-dir',
      join(data, 'n0.data'),
      '--backup-dir',
      join(backup, 'n0.data'),
    ])
    const restored = await startKvd(backup, ['--force-new-cluster'])
    for (const machine of shop.cluster.machines) await switchStore(shop.cluster, machine, restored)
    await until(() => shop.fleetctl('history', 'shop/'), { ...patient, what: 'the history', is: () => true })
    await shop.fleetctl('rollback', '--yes', 'shop/')
    expect(shop.received()).toBe(first)
  })
})

it.skipIf(reason !== undefined).each([
  ['the store inside fleetd', async () => undefined],
  ['etcd v3', startEtcdV3],
])(
  'a unit without systemd gets four secrets of 64 KiB as credentials, and no file has them, on %s',
  async (_, startStore) => {
    const { folder, fleetctl, pipeTo, received } = await startCluster(await startStore())
    const values = ['a', 'b', 'c', 'd'].map((name) => ({ name, value: randomBytes(32 * 1024).toString('hex') }))
    await fleetctl('secret', 'init')
    for (const { name, value } of values) await pipeTo(value, 'secret', 'set', '--yes', `shop/${name}`)
    const check = `ExecStartPre=/bin/sh -c 'cd $$CREDENTIALS_DIRECTORY; cat a b c d | sha256sum > ${folder}/received'`
    const unit = `[Service]\n${check}\nExecStart=/bin/sleep infinity\n[X-Fleet]\nSecret=a b c d\nMinReadySec=1\n`
    writeFileSync(join(folder, 'shop/web.service'), unit)
    await fleetctl('apply', '--yes', 'shop/')
    expect(received()).toBe(
      createHash('sha256')
        .update(values.map(({ value }) => value).join(''))
        .digest('hex'),
    )
    const patterns = values.flatMap(({ value }) => ['-e', value.slice(0, 40)])
    expect(spawnSync('grep', ['-rlaF', '-D', 'skip', ...patterns, folder], { encoding: 'utf8' }).stdout).toBe('')
  },
)
