/** The rows of "Bad days" in docs/reference/backups.md that need a cluster: the real `fleet-data` below the real agents and leader. */
import { once } from 'node:events'
import { chmodSync, existsSync, readdirSync } from 'node:fs'
import { createWorld, cutPowerInSwap, type World } from '@cluster/testing/support/backup-world'
import { expect, it, vi } from 'vitest'
import { database, openBackupWorld } from './backup-world.ts'
import { advance, first, third } from './world.ts'

vi.mock('node:fs', { spy: true })

/** The second pass of the mode `stop` starts a process, for which the cluster's clock would not wait. */
const text = `${database}BackupMode=live\n`
const rows = '/var/lib/shop/rows'

/** A cluster whose machines keep real files, and run the real program on the repository of `program`. */
async function openCluster(program: World = createWorld()) {
  /** What the address of any machine answers. */
  const network = { answer: 'none' as 'none' | 'reset' }
  const ports = { probePort: async () => network.answer }
  const shop = await openBackupWorld([{ ports }, { ports }, { ports }])
  const { cluster, world } = shop
  const { clock } = cluster
  const disks = cluster.machines.map(({ backups, systemd }, index) => {
    const disk = program.machine(`m${index + 1}`)
    for (const path of ['/bin/serve', '/bin/true', '/bin/sh', '/usr/bin/podman']) {
      disk.write({ [path]: '' })
      chmodSync(disk.path(path), 0o755)
    }
    // The fake systemd asks here whether a unit's data is there.
    backups.disk.get = (name) => {
      const directory = name.replace(/^state:/, '/var/lib/').replace(/^volume:(.*)/, '/var/lib/docker/volumes/$1/_data')
      return existsSync(disk.path(directory)) ? disk.read(directory)['rows'] : undefined
    }
    const ended = new Set<string | undefined>()
    Object.assign(backups.jobs, {
      discardStaging: disk.discardStaging,
      async readResult(job) {
        const { invocationId, activeState, wasStopped } = systemd.runtimeOf(job) ?? {}
        const orders = backups.orders.get(job)
        if (
          orders !== undefined &&
          activeState === 'inactive' &&
          invocationId &&
          !wasStopped &&
          !ended.has(invocationId)
        ) {
          ended.add(invocationId)
          await disk.backup(orders, { job, clock })
        }
        return disk.jobs.readResult(job)
      },
      async run(job, task, signal) {
        const result = await disk.task(task, { job, clock, signal })
        // A machine without power reports nothing.
        if (result.failure?.text === 'the power has failed') await once(signal, 'abort')
        signal.throwIfAborted()
        return result
      },
    } satisfies Partial<typeof backups.jobs>)
    return disk
  })
  world.files.set('shop/db.service', text)
  const diskOf = (index: number) => disks[index] ?? expect.unreachable()
  const rowsOn = (index: number, place = 'state:shop') => cluster.machine(index).backups.disk.get(place)
  /** The data of the database on each machine that runs it. */
  const served = () => cluster.runsOn('db.service').map((index) => `m${index + 1}: ${rowsOn(index)}`)
  const reach = (phase: string) => shop.until(async () => (await shop.backup())?.transfer?.phase === phase, 250)
  return { ...shop, network, program, repository: program.repository, diskOf, rowsOn, served, reach }
}

/** The database runs on m2 with `two`, and has a backup of `one`. */
async function openShop() {
  const shop = await openCluster()
  const { cluster, succeed, diskOf } = shop
  diskOf(1).write({ [rows]: 'one' })
  for (const machineId of [first, third]) await cluster.client.cordon({ machineId, drain: false })
  await succeed('apply --yes shop/')
  for (const machineId of [first, third]) await cluster.client.uncordon(machineId)
  diskOf(1).write({ [rows]: 'two' })
  return shop
}

const failed = (pattern: RegExp) => ({ exit: 1, output: expect.stringMatching(pattern) })

it('data backup fails with the cause and the remedy of the program, and the last good backup stays', async () => {
  const { repository, run, backup } = await openShop()
  const good = (await backup())?.latest
  repository.fault = 'wrong-password'
  expect(await run('data backup db')).toEqual(
    failed(/does not open the repository.*fleetctl secret set shop\/restic\.env/s),
  )
  expect([good?.bytes, good?.data, (await backup())?.latest]).toEqual([3, [expect.stringContaining('shop')], good])
})

it('only the first backup creates the repository: one that has vanished stays missing, also after a rename', async () => {
  const { repository, run, succeed, world } = await openShop()
  Object.assign(repository, { exists: false, snapshots: [] })
  expect(await run('data backup db')).toEqual(failed(/there is no repository/))
  world.files.delete('shop/db.service')
  world.files.set('shop/pg.service', text)
  await succeed('apply --yes --name shop --prune --no-block shop/')
  await advance(world, 30_000)
  expect(await run('data backup pg')).toEqual(failed(/there is no repository/))
  expect(repository.calls.filter((call) => call === 'create')).toHaveLength(1)
})

it.each(['move --yes --with-data db m3', 'data restore --yes --force db m3'])(
  'without space on the new machine, %s fails before the unit stops',
  async (line) => {
    const { cluster, diskOf, run, served } = await openShop()
    const invocation = () => cluster.machine(1).systemd.runtimeOf('db.service')?.invocationId
    const before = invocation()
    diskOf(2).disk.freeBytes = 1024 * 1024
    expect(await run(line)).toEqual(failed(/on m3, the restore needs 17 MiB/))
    expect([served(), invocation()]).toEqual([['m2: two'], before])
  },
)

it('after a power cut in the swap at the home, the unit starts only when the restore has continued', async () => {
  const { cluster, world, rowsOn, served, until, reach, diskOf } = await openShop()
  cutPowerInSwap(1)
  await cluster.client.startTransfer('db.service', { kind: 'restore' })
  await until(() => rowsOn(1) === undefined)
  await cluster.powerOff(1)
  await advance(world, 60_000)
  await cluster.powerOn(1)
  await until(() => served().length > 0, 50)
  expect(served()).toEqual(['m2: one'])
  await reach('done')
  expect(diskOf(1).read('/var/lib/shop.before-restore')).toEqual({ rows: 'two' })
})

it("a power cut of another machine fails the restore there, and the home's data stays as it was", async () => {
  const { cluster, served, reach, backup, until } = await openShop()
  cutPowerInSwap(0)
  await cluster.client.startTransfer('db.service', { kind: 'restore', to: third, isForced: true })
  await reach('install')
  await cluster.powerOff(2)
  await reach('failed')
  expect((await backup())?.transfer?.failure?.kind).toBe('machine-lost')
  await until(() => served().length > 0)
  expect(served()).toEqual(['m2: two'])
})

it.each([
  ['data cancel', 'data cancel --yes db', false],
  ['a power cut', 'data list', true],
  ['a power cut and destroy', 'destroy --yes --force --no-block --have-backup-password shop/', true],
])('the download of a restore is deleted after %s', async (_, line, isCut) => {
  const { cluster, reach, until, diskOf, succeed } = await openShop()
  const { jobs } = cluster.machine(2).backups
  const { run } = jobs
  const hang: typeof run = (job, task, signal) =>
    task.action === 'install' ? once(signal, 'abort') : run(job, task, signal)
  Object.assign(jobs, { run: hang })
  const isStaged = () => readdirSync(diskOf(2).path('/var/lib')).some((name) => name.startsWith('.fleet-restore-'))
  await cluster.client.startTransfer('db.service', { kind: 'restore', to: third, isForced: true })
  await reach('install')
  expect(isStaged()).toBe(true)
  if (isCut) await cluster.powerOff(2).then(() => reach('failed'))
  await succeed(line)
  if (isCut) await cluster.powerOn(2)
  await until(() => !isStaged())
})

it('a failed deletion of a download is tried again', async () => {
  const { cluster, world } = await openShop()
  const { jobs } = cluster.machine(2).backups
  let attempts = 0
  const failOnce = async (): Promise<void> => {
    attempts += 1
    if (attempts === 1) throw new Error('EIO: i/o error')
  }
  await cluster.powerOff(2)
  Object.assign(jobs, { discardStaging: failOnce })
  await cluster.powerOn(2)
  await advance(world, 200_000)
  expect(attempts).toBe(2)
})

it('after a failure in the swap at the home, the unit stays stopped and destroy is refused until a restore succeeds', async () => {
  const { world, run, succeed, served } = await openShop()
  cutPowerInSwap(1, 'EIO: i/o error')
  expect(await run('data restore --yes db')).toEqual(failed(/EIO.*stays stopped/s))
  await advance(world, 60_000)
  expect(served()).toEqual([])
  expect(await run('destroy --yes --have-backup-password shop/')).toEqual(failed(/fleetctl data restore db\.service/))
  await succeed('data restore --yes db')
  expect(served()).toEqual(['m2: one'])
})

it('a former home that returns starts nothing and saves nothing, and data list shows its copy', async () => {
  const { cluster, world, succeed, served, rowsOn, run } = await openShop()
  await cluster.powerOff(1)
  await advance(world, 30_000)
  await succeed('data restore --yes db m3')
  await cluster.powerOn(1)
  await advance(world, 10_000)
  const { systemd, backups } = cluster.machine(1)
  expect([served(), systemd.upNames(), backups.orders.size, rowsOn(1)]).toEqual([['m3: one'], [], 0, 'two'])
  expect((await run('data list')).output).toMatch(/m2/)
})

it('nothing is restored while a silent home answers, and the restore succeeds once it is off', async () => {
  const { cluster, world, network, run, succeed, served, rowsOn } = await openShop()
  network.answer = 'reset'
  await cluster.machine(1).kill()
  await advance(world, 40_000)
  expect([await run('data restore --yes db m3'), rowsOn(2)]).toEqual([failed(/may still run on m2/), undefined])
  await cluster.machine(1).powerOff()
  network.answer = 'none'
  expect(await succeed('data restore --yes db m3')).toContain('it is powered off')
  expect(served()).toEqual(['m3: one'])
})

it('two applications on one network are restored one by one, each with its own data', async () => {
  const { cluster, world, succeed, diskOf, rowsOn } = await openCluster()
  for (const machineId of [first, third]) await cluster.client.cordon({ machineId, drain: false })
  for (const name of ['one', 'two']) {
    const app = `{image: example.org/site:1, volumes: ["data:/data"], networks: [front], x-fleet: {Backup: daily, BackupMode: live, MinReadySec: 1}}`
    const yaml = `name: ${name}\nservices: {app: ${app}}\nvolumes: {data: {}}\nnetworks: {front: {external: true}}\n`
    world.files.set(`${name}/compose.yaml`, yaml)
    diskOf(1).write({ [`${diskOf(1).addVolume(`${name}_data`)}/rows`]: name })
    await succeed(
      `secret set --yes ${name}/restic.env`,
      'RESTIC_REPOSITORY=rest:https://backups/\nRESTIC_PASSWORD=sesame-sesame\n',
    )
    await succeed(`apply --yes ${name}/`)
  }
  for (const machineId of [first, third]) await cluster.client.uncordon(machineId)
  await cluster.machine(1).powerOff()
  await advance(world, 40_000)
  const restored = () =>
    ['one', 'two'].map((name) => [cluster.runsOn(`${name}-app.service`), rowsOn(2, `volume:${name}_data`)])
  await succeed('data restore --yes one-app m3')
  expect(restored()).toEqual([
    [[2], 'one'],
    [[], undefined],
  ])
  await succeed('data restore --yes two-app')
  expect(restored()).toEqual([
    [[2], 'one'],
    [[2], 'two'],
  ])
})

it('a new cluster starts the unit only with the data of the repository, also after its first restore has failed', async () => {
  const { program, repository } = await openShop()
  const { world, run, succeed, served } = await openCluster(program)
  repository.before = (operation) => operation === 'restore' && Promise.reject(new Error('connection lost'))
  expect(await run('apply --yes --restore shop/')).toEqual(failed(/connection lost/))
  await advance(world, 60_000)
  expect(served()).toEqual([])
  repository.before = undefined
  await succeed('data restore --yes db')
  expect(served()).toEqual([expect.stringMatching(/: one$/)])
})
