/** A home whose fleetd is silent may still run its units. Every way to start their data elsewhere tries its address. */
import { createKeyspace, prepareRestoredRegistry } from '@cluster/fleet'
import { createFleetOps } from '@cluster/fleet-ops/internal'
import { createLogNetwork } from '@cluster/testing/internal'
import { expect, it } from 'vitest'
import { type BackupWorld, database, openBackupWorld } from './backup-world.ts'
import { registryPrefix } from './faulty-cluster.ts'
import { advance, first, second, third } from './world.ts'

const place = 'state:shop'

/** The database runs on m2 with `rows 2`, and has a backup of `rows 1`. `host` is what the address of m2 answers. */
async function openShop({ text = `${database}Port=5432\n`, isAgent = false, storeGeneration = (): number => 0 } = {}) {
  const host = { isOn: true, open: [5432], tried: new Set<string>() }
  const probePort = async ({ address, port }: { address: string; port: number }) => {
    host.tried.add(`${address}:${port}`)
    return !host.isOn ? 'none' : host.open.includes(port) ? 'accepted' : 'reset'
  }
  const network = createLogNetwork(3, (index) => shop.cluster.machine(index))
  const shop: BackupWorld = await openBackupWorld([
    { ports: { ...network.portsOf(0), probePort } },
    { ports: { ...network.portsOf(1), storeGeneration }, ...(isAgent && { config: { agentView: 'slice' } }) },
    { ports: { ...network.portsOf(2), probePort } },
  ])
  const { world, cluster, succeed } = shop
  const home = cluster.machine(1)
  world.files.set('shop/db.service', text)
  home.backups.disk.set(place, 'rows 1')
  for (const machineId of [first, third]) await cluster.client.cordon({ machineId, drain: false })
  await succeed('apply --yes shop/')
  for (const machineId of [first, third]) await cluster.client.uncordon(machineId)
  home.backups.disk.set(place, 'rows 2')
  const served = () =>
    cluster.machines.flatMap(({ systemd, backups }, index) =>
      systemd.runtimeOf('db.service')?.activeState === 'active' ? `m${index + 1}: ${backups.disk.get(place)}` : [],
    )
  const silence = () => home.kill().then(() => advance(world, 40_000))
  const troubles = async () => JSON.parse((await shop.run('status --json')).output).troubles
  return { ...shop, host, home, served, silence, troubles }
}

it('no way to start the data elsewhere passes while the old instance answers', async () => {
  const { cluster, run, silence, served } = await openShop()
  await silence()
  const status = (await run('status')).output
  expect(status).toContain('its data is on m2, which counts as lost, but may still run it')
  for (const line of ['data restore --yes db', 'data restore --dry-run db m3', 'move --yes --leave-data db m3'])
    expect(await run(line)).toMatchObject({
      exit: 1,
      output: expect.stringMatching(/still runs on m2.* port 5432 .*\n.*on m2: systemctl start fleetd/),
    })
  const refusals = [{ kind: 'home-answers', machine: second, port: 5432 }]
  const ops = createFleetOps(cluster.client, { clock: cluster.clock })
  await expect(cluster.wait(ops.restore('db'))).rejects.toMatchObject({ refusals })
  await expect(
    cluster.wait(cluster.client.requestStep('db.service', { kind: 'move', leavesData: true })),
  ).rejects.toMatchObject({ answer: { refusals } })
  expect(served()).toEqual(['m2: rows 2'])
})

it.each([
  [
    'a published port',
    `${database.replace('/bin/serve', '/usr/bin/podman run -p 8101:80 example.org/db:1')}`,
    /port 8101/,
  ],
  ['an automatic port', `${database}Port=auto\n`, /port \d{5}/],
  ['no port', database, /may still run on m2.*the machine answers/],
])('a unit with %s is found on its silent home', async (_title, text, expected) => {
  const { run, silence, host, home } = await openShop({ text })
  host.open = [8101, ...Object.values(home.systemd.runtimeOf('db.service')?.ports ?? {})]
  await silence()
  expect(await run('data restore --yes db')).toMatchObject({ exit: 1, output: expect.stringMatching(expected) })
})

it('a machine that was forgotten is still tried at its last address', async () => {
  const { world, run, succeed, silence } = await openShop()
  await silence()
  await succeed('machine forget --yes m2')
  await advance(world, 5000)
  for (const line of ['data restore --yes db', 'move --yes --leave-data db'])
    expect(await run(line)).toMatchObject({ exit: 1, output: expect.stringContaining('port 5432') })
})

it('without an answer, the previews say that the machine must be off', async () => {
  const { succeed, silence, host, served, home } = await openShop()
  await silence()
  await home.powerOff()
  host.isOn = false
  for (const line of ['move --dry-run --leave-data db', 'data restore --yes db m3'])
    expect(await succeed(line)).toContain(
      'm2 sends no heartbeats, and its address gives no answer; make sure that it is powered off',
    )
  expect(served()).toEqual(['m3: rows 1'])
  expect(new Set(Array.from(host.tried, (each) => each.split(':')[0])).size).toBe(1)
})

it.each(['', ' m3'])('"data restore db%s" tries a home that still counted as up when it was typed', async (machine) => {
  const { run, home, served } = await openShop()
  await home.kill()
  const { exit, output } = await run(`data restore --yes db${machine}`)
  expect([exit, output]).toEqual([1, expect.stringMatching(/has stopped responding.*still runs on m2/s)])
  expect(served()).toEqual(['m2: rows 2'])
})

it('a restore chooses another machine if the home is lost between its preview and its start', async () => {
  const { world, cluster, succeed, home, host, served } = await openShop()
  world.api.overrides.startTransfer = async (...args) => {
    const preview = await cluster.client.startTransfer(...args)
    world.api.overrides = {}
    host.isOn = false
    await home.powerOff()
    await advance(world, 40_000)
    return preview
  }
  expect(await succeed('data restore --yes db')).toContain('choosing another machine')
  expect(served()).toEqual([expect.stringMatching(/m[13]: rows 1/)])
})

it.each([false, true])(
  'a former home that has run after a restore is a problem until a copy is chosen (slice: %s)',
  async (isAgent) => {
    const { world, succeed, run, silence, host, home, served, troubles } = await openShop({ isAgent })
    await silence()
    host.isOn = false
    await succeed('data restore --yes db m3')
    await home.start()
    await advance(world, 10_000)
    expect(served()).toEqual(['m3: rows 1'])
    expect(await troubles()).toMatchObject([{ code: 'diverged', about: 'db.service', formerHome: second }])
    expect(await run('status shop/')).toMatchObject({ exit: 1, output: expect.stringContaining('two copies') })
    expect(await run('data remove --yes db')).toMatchObject({
      exit: 1,
      output: expect.stringContaining('name its machine'),
    })
    await succeed(`${/fleetctl (move .*)/.exec((await run('status')).output)?.[1]} --yes`)
    await advance(world, 5000)
    expect([served(), await troubles()]).toEqual([['m2: rows 2'], []])
    expect(await succeed('data list')).toContain('no unit uses /var/lib/shop on m3')
  },
)

it('a second copy is a problem until its last data directory is removed, also if the unit has others by now', async () => {
  const withData = (names: string) => database.replace('StateDirectory=shop', `StateDirectory=${names}`)
  const { world, succeed, silence, host, home, troubles } = await openShop({ text: withData('shop logs') })
  home.backups.disk.set('state:logs', 'lines')
  await succeed('data backup db')
  await silence()
  host.isOn = false
  await succeed('data restore --yes db m3')
  await home.start()
  world.files.set('shop/db.service', withData('other'))
  await succeed('apply --yes --force shop/')
  await advance(world, 10_000)
  await succeed('data remove --yes state:shop m2')
  expect(await troubles()).toMatchObject([{ code: 'diverged' }])
  await succeed('data remove --yes state:logs m2')
  expect(await troubles()).toEqual([])
})

it('the name of an application does not stand for the units of its backups', async () => {
  const { succeed } = await openShop()
  expect(await succeed('data restore --dry-run shop/')).toContain('db.service gets snapshot')
})

it('after a cluster restore, a restore takes the snapshot that was made after the backup of the cluster', async () => {
  const { cluster, run, succeed, silence, host, home, served, backup } = await openShop()
  const keyspace = createKeyspace(registryPrefix)
  const key = keyspace.backup('fleet-backup-db.service')
  const saved = await cluster.store.get(key)
  const { snapshot } = JSON.parse(await succeed('data backup --json db'))
  await silence()
  await home.powerOff()
  host.isOn = false
  await cluster.store.put(key, saved?.value ?? '')
  await prepareRestoredRegistry(cluster.store, keyspace, cluster.clock.nowMs(), new AbortController().signal)
  expect((await run('status')).output).toMatch(/restore its newest backup.*fleetctl data restore db.service\n/s)
  expect(await succeed('data list --snapshots db')).toContain('may have newer snapshots')
  await succeed('data restore --yes db m3')
  expect([served(), (await backup())?.latest?.id]).toEqual([['m3: rows 2'], snapshot.id])
  expect(await succeed('data list')).not.toContain('may have newer snapshots')
})

type Shop = Awaited<ReturnType<typeof openShop>>

/** The shop, with a backup of the cluster from the time when the database ran on m2. */
async function openShopWithClusterBackup(isAgent: boolean, beforeBackup?: (shop: Shop) => Promise<unknown>) {
  let generation = 1
  const shop = await openShop({ isAgent, storeGeneration: () => generation })
  await beforeBackup?.(shop)
  const { store, machines, clock } = shop.cluster
  const readLasting = async () =>
    (await store.range(registryPrefix)).entries.filter(({ ttlSeconds }) => ttlSeconds === undefined)
  const keyspace = createKeyspace(registryPrefix)
  const saved = await readLasting()
  const state = await store.get(keyspace.unitState('db.service', second))
  async function restoreCluster(): Promise<void> {
    for (const { kv } of machines) kv.setUnavailable(true)
    await clock.advance(1000)
    for (const { key } of await readLasting()) await store.delete(key)
    for (const { key, value } of saved) await store.put(key, value)
    if (state !== undefined) await store.put(state.key, state.value, { ttlSeconds: 30 })
    await prepareRestoredRegistry(store, keyspace, clock.nowMs(), new AbortController().signal)
    generation += 1
    for (const { kv } of machines) kv.setUnavailable(false)
  }
  return { ...shop, restoreCluster }
}

it.each([false, true])(
  'after a cluster restore, a unit that has moved since the backup waits until a copy is chosen (slice: %s)',
  async (isAgent) => {
    const { world, run, succeed, cluster, home, served, troubles, restoreCluster } =
      await openShopWithClusterBackup(isAgent)
    await succeed('move --yes --with-data db m3')
    cluster.machine(2).backups.disk.set(place, 'rows 3')
    await restoreCluster()
    for (let step = 0; step < 40; step++) {
      await advance(world, 500)
      expect(home.systemd.runtimeOf('db.service')).toBeUndefined()
    }
    expect(await troubles()).toContainEqual(expect.objectContaining({ code: 'apart-from-data', about: 'db.service' }))
    expect(await succeed('data list db')).toContain('/var/lib/shop on m3')
    await run('data remove --yes db')
    expect(cluster.machines.map(({ backups }) => backups.disk.get(place))).toEqual([undefined, 'rows 2', 'rows 3'])
    await succeed(`move --yes --leave-data db ${isAgent ? 'm2' : 'm3'}`)
    await advance(world, 10_000)
    expect(served()).toEqual([isAgent ? 'm2: rows 2' : 'm3: rows 3'])
  },
)

it('after a cluster restore, the copy of a machine whose fleetd has started without a store is listed', async () => {
  const { world, succeed, cluster, restoreCluster } = await openShopWithClusterBackup(true)
  await succeed('move --yes --with-data db m3')
  await cluster.machine(2).kill()
  cluster.machine(2).kv.setUnavailable(true)
  const starting = cluster.machine(2).start()
  await advance(world, 9000)
  await restoreCluster()
  await cluster.wait(starting)
  await advance(world, 20_000)
  expect(await succeed('data list db')).toContain('/var/lib/shop on m3')
})

it.each<[after: string, open: () => Promise<Shop>]>([
  [
    'a restore on another machine',
    async () => {
      const shop = await openShop()
      await shop.succeed('data restore --yes db m3')
      return shop
    },
  ],
  [
    'a move with its data',
    async () => {
      const shop = await openShop()
      await shop.succeed('move --yes --with-data db m3')
      return shop
    },
  ],
  [
    'a cluster restore that undoes the return of its unit',
    async () => {
      const shop = await openShopWithClusterBackup(true, ({ succeed }) => succeed('move --yes --with-data db m3'))
      await shop.succeed('move --yes --with-data db m2')
      await shop.restoreCluster()
      await advance(shop.world, 20_000)
      await shop.succeed('move --yes --leave-data db m3')
      return shop
    },
  ],
])('after %s, data remove deletes the copy on the former home only if that machine is named', async (_after, open) => {
  const { run, succeed, home } = await open()
  const { output } = await run('data remove --yes db')
  expect(home.backups.disk.get(place)).toBe('rows 2')
  await succeed(`${/name its machine: fleetctl (.*)/.exec(output)?.[1]} --yes`)
  expect(home.backups.disk.get(place)).toBeUndefined()
})

it('after a cluster restore, a home that still has its unit needs no command', async () => {
  const { world, succeed, served, restoreCluster } = await openShopWithClusterBackup(true)
  await restoreCluster()
  await advance(world, 40_000)
  expect(served()).toEqual(['m2: rows 2'])
  // The home is confirmed, so a unit that is not loaded there no longer counts as moved.
  for (const line of ['unload db', 'start db']) await succeed(line)
  expect(served()).toEqual(['m2: rows 2'])
})

it.each([
  ['has moved', 'm3', 'm3: rows 3'],
  ['has stayed', 'm2', 'm2: rows 2'],
])(
  'after a cluster restore, a home that has rebooted starts nothing until a copy is chosen, if its unit %s',
  async (_title, machine, expected) => {
    const { world, succeed, run, cluster, home, served, restoreCluster } = await openShopWithClusterBackup(true)
    if (machine !== 'm2') await succeed(`move --yes --with-data db ${machine}`)
    cluster.machine(2).backups.disk.set(place, 'rows 3')
    await home.powerOff().then(home.forget)
    await restoreCluster()
    await home.start()
    await advance(world, 20_000)
    expect(served()).toEqual([])
    expect(await succeed('data list db')).toContain('m2 (replaced)')
    expect(await succeed('data restore --dry-run db m2')).not.toMatch(/sends no heartbeats|is left behind/)
    const status = (await run('status')).output
    const remedy = /copies are left.*current data.*"fleetctl (move [^"]*)".*data restore/s.exec(status)?.[1] ?? ''
    await succeed(`${remedy.replace('MACHINE', machine)} --yes`)
    await advance(world, 10_000)
    expect(served()).toEqual([expected])
  },
)

it('after a cluster restore, a unit that was unloaded in the backup does not start on its former home', async () => {
  const { world, succeed, run, served, restoreCluster } = await openShopWithClusterBackup(true, (shop) =>
    shop.succeed('unload db'),
  )
  for (const line of ['start db', 'move --yes --with-data db m3']) await succeed(line)
  await restoreCluster()
  await advance(world, 10_000)
  await run('start --no-block db')
  await advance(world, 20_000)
  expect(served()).toEqual([])
  await succeed('move --yes --leave-data db m3')
  await advance(world, 10_000)
  expect(served()).toEqual(['m3: rows 2'])
})

it('a cluster restore does not repeat a restore of data that was under way at its backup', async () => {
  const begin = ({ home, run }: Shop) => {
    home.backups.faults.set('stage', 'hang')
    return run('data restore --yes --timeout 2s db')
  }
  const { world, home, served, restoreCluster } = await openShopWithClusterBackup(true, begin)
  home.backups.faults.clear()
  await advance(world, 20_000)
  expect(served()).toEqual(['m2: rows 1'])
  home.backups.disk.set(place, 'rows 3')
  await restoreCluster()
  await advance(world, 40_000)
  expect(served()).toEqual(['m2: rows 3'])
})

it('a backup of the copy that the operator has given up does not count for the chosen one', async () => {
  const { world, succeed, silence, host, home, backup } = await openShop()
  const before = (await backup())?.latest
  await silence()
  host.isOn = false
  for (const line of ['data restore --yes db m3', 'data backup db', 'data verify db']) await succeed(line)
  await home.powerOff()
  home.forget()
  await home.start()
  await advance(world, 10_000)
  await succeed('move --yes --leave-data db m2')
  await advance(world, 10_000)
  const { latest, verified } = (await backup()) ?? {}
  expect([latest?.id, verified?.snapshot.id]).toEqual([before?.id, before?.id])
})

it.each([
  ['was off', false, []],
  ['served during a forced restore', true, [{ code: 'diverged' }]],
])('after its boot, a former home that %s is reported accordingly', async (_title, isOn, expected) => {
  const { world, cluster, succeed, silence, host, home, troubles } = await openShop()
  await silence()
  home.backups.modifiedAtMs.set(place, cluster.clock.nowMs())
  host.isOn = isOn
  await succeed('data restore --yes --force db m3')
  await home.powerOff()
  await home.start()
  await advance(world, 10_000)
  expect(await troubles()).toMatchObject(expected)
})

it.each([false, true])(
  'writes after the restore are found on the disk of a former home that has rebooted (slice: %s)',
  async (isAgent) => {
    const { world, cluster, succeed, silence, host, home, troubles } = await openShop({ isAgent })
    await silence()
    host.isOn = false
    await succeed('data restore --yes db m3')
    home.backups.modifiedAtMs.set(place, cluster.clock.nowMs())
    await home.powerOff()
    await home.start()
    await advance(world, 10_000)
    expect(await troubles()).toMatchObject([{ code: 'diverged', formerHome: second }])
  },
)
