/** Units whose data is gone, and the deletion of data that no unit uses. */
import { createFleetOps } from '@cluster/fleet-ops/internal'
import { createLogNetwork } from '@cluster/testing/internal'
import { createSessions } from '@cluster/testing/support/stream-cluster'
import { describe, expect, it, vi } from 'vitest'
import { type BackupWorld, database, openBackupWorld, serviceText } from './backup-world.ts'
import { expectNoChangeUnconfirmed } from './unconfirmed.ts'
import { advance, first, fleetctlIn, second, third } from './world.ts'

const place = 'state:shop'
const unsaved = serviceText('Restart=always\nStateDirectory=shop')

/** The application runs on m2, and each of `places` has had files there for a while. */
async function openShop(files: Record<string, string> = {}, places = [place]) {
  const network = createLogNetwork(3, (index) => shop.cluster.machine(index))
  const { openSession } = createSessions()
  const portsOf = (index: number, { streamPorts, ...ports } = network.portsOf(index) ?? {}) => ({
    ports: { ...ports, streamPorts: streamPorts && { ...streamPorts, openSession } },
  })
  const shop: BackupWorld = await openBackupWorld([0, 1, 2].map((index) => portsOf(index)))
  const { world, cluster, succeed } = shop
  for (const [name, text] of Object.entries(files)) world.files.set(`shop/${name}`, text)
  for (const machineId of [first, third]) await cluster.client.cordon({ machineId, drain: false })
  await succeed('apply --yes shop/')
  for (const machineId of [first, third]) await cluster.client.uncordon(machineId)
  const home = cluster.machine(1)
  for (const name of places) home.systemd.disk.set(name, 'rows')
  await advance(world, 8000)
  return { ...shop, home, disk: home.systemd.disk }
}

type Shop = Awaited<ReturnType<typeof openShop>>

async function reboot({ cluster, world }: Shop): Promise<void> {
  await cluster.powerOff(1)
  cluster.machine(1).forget()
  await cluster.powerOn(1)
  await advance(world, 20_000)
}

const commandIn = (text: string, words: string): string =>
  new RegExp(`fleetctl (${words}[^"\\n;]*)`).exec(text)?.[1] ?? `no "${words}" in: ${text}`

describe('a place that has had files', () => {
  it.each<[string, (shop: Shop) => unknown]>([
    ['a boot with new disks', reboot],
    ['fleetctl restart', ({ run }) => run('restart db')],
    ['Restart=', ({ home }) => home.systemd.crash('db.service')],
    ['the end of a pause', ({ home }) => home.systemd.pause(['db.service'], () => undefined)()],
    [
      'Restart= while fleetd is down',
      async ({ home }) => {
        await home.kill()
        home.systemd.crash('db.service')
        await home.start()
      },
    ],
    [
      'an update',
      ({ world, run }) => {
        world.files.set('shop/db.service', unsaved.replace('/bin/serve', '/bin/serve 2'))
        return run('apply --yes shop/')
      },
    ],
  ])('does not start empty at %s, and status says so', async (_, start) => {
    const shop = await openShop({ 'db.service': unsaved })
    shop.disk.clear()
    await start(shop)
    await advance(shop.world, 10_000)
    expect(shop.cluster.runsOn('db.service')).toEqual([])
    expect(await shop.run('status')).toMatchObject({
      exit: 1,
      output: expect.stringContaining('state:shop (/var/lib/shop) had files before, and is now missing or empty'),
    })
  })

  it.each([
    ['path:/srv/shop', serviceText('ReadWritePaths=/srv/shop')],
    ['path:/srv/films', serviceText('', `CreateHostPath=/srv/films\nMachineID=${second}`)],
    ['volume:shop', serviceText('').replace('/bin/serve', '/usr/bin/podman run -v shop:/data localhost/db')],
  ])('is also %s, and starts again when its files are back', async (name, text) => {
    const { disk, run, succeed } = await openShop({ 'db.service': text }, [name])
    disk.clear()
    expect(await run('restart db')).toMatchObject({ exit: 1, output: expect.stringContaining('had files before') })
    const { output } = await run('status')
    disk.set(name, 'rows')
    await succeed(commandIn(output, 'restart'))
    await succeed('status')
  })

  it('comes back by the restore that status offers, and no empty backup is made meanwhile', async () => {
    const shop = await openShop()
    await shop.succeed('data backup db')
    shop.disk.clear()
    await reboot(shop)
    const { output } = await shop.run('status')
    expect(output).toContain('to start it empty: fleetctl move db.service m2 --leave-data')
    await shop.succeed(`${commandIn(output, 'data restore')} --yes`)
    expect([shop.cluster.runsOn('db.service'), shop.disk.get(place)]).toEqual([[1], 'rows'])
    await shop.succeed('data backup db')
    await shop.succeed('status')
  })

  it.each(['data backup db', 'move --yes --with-data db m3'])(
    'fails %s when it is empty, although no snapshot has its files',
    async (line) => {
      const { disk, run, home } = await openShop()
      disk.clear()
      expect(await run(line)).toMatchObject({
        exit: 1,
        output: expect.stringContaining('had files before, and is empty'),
      })
      expect(home.backups.repository).toHaveLength(1)
    },
  )

  it('starts empty by the command that status offers, which holds only once', async () => {
    const shop = await openShop({ 'db.service': unsaved })
    const { disk, run, succeed, cluster, world } = shop
    disk.clear()
    await reboot(shop)
    const remedy = commandIn((await run('status')).output, 'move')
    expect(await succeed(`${remedy} --dry-run`)).toContain('although that machine lacks some or all of their data')
    expect(cluster.runsOn('db.service')).toEqual([])
    await succeed(`${remedy} --yes`)
    expect(cluster.runsOn('db.service')).toEqual([1])
    await succeed('status')
    disk.set(place, 'new rows')
    await advance(world, 5000)
    disk.clear()
    expect((await run('restart db')).exit).toBe(1)
  })

  it("keeps a timer's job from running, until the data is given up", async () => {
    const timer = '[Timer]\nOnCalendar=daily\n'
    const files = { 'db.service': serviceText('Type=oneshot\nStateDirectory=shop'), 'db.timer': timer }
    const { home, disk, run, succeed, world } = await openShop(files)
    const runJob = async () => {
      const before = home.systemd.runtimeOf('db.service')?.invocationId
      home.systemd.elapse('db.timer')
      await advance(world, 5000)
      return home.systemd.runtimeOf('db.service')?.invocationId !== before
    }
    expect(await runJob()).toBe(true)
    disk.clear()
    expect(await runJob()).toBe(false)
    await succeed(`${commandIn((await run('status')).output, 'move')} --yes`)
    expect(await runJob()).toBe(true)
  })

  it('is still expected after destroy and apply', async () => {
    const { disk, run, succeed, cluster } = await openShop({ 'db.service': unsaved })
    await succeed('destroy --yes --have-backup-password shop/')
    disk.clear()
    expect((await run('apply --yes shop/')).exit).toBe(1)
    expect(cluster.runsOn('db.service')).toEqual([])
  })

  it.each<[string, string, string?]>([
    ['with Sticky=no', serviceText('StateDirectory=spool', `Sticky=no\nMachineID=${second}`)],
    ['if BackupExclude= names it', `${database.replace('=shop', '=shop spool')}BackupExclude=state:spool\n`],
    ['if a boot empties it', serviceText('', `CreateHostPath=/tmp/spool\nMachineID=${second}`), 'path:/tmp/spool'],
  ])('may be empty %s', async (_, text, spool = 'state:spool') => {
    const { disk, succeed } = await openShop({ 'db.service': text }, [place, spool])
    disk.delete(spool)
    await succeed('restart db')
  })
})

describe('a command of "fleetctl run"', () => {
  it.each(['move --yes --with-data db m3', 'data restore --yes db'])('fails %s until it has ended', async (line) => {
    const [shop, stop] = [await openShop(), new AbortController()]
    const request = { command: ['sleep'], isTask: true, onOutput: () => undefined }
    shop.cluster.client.exec('db.service', request, stop.signal).catch(() => undefined)
    await vi.dynamicImportSettled()
    await advance(shop.world, 1000)
    expect(await shop.run(line)).toMatchObject({
      exit: 1,
      output: expect.stringContaining('"fleetctl run db.service"'),
    })
    stop.abort()
    await advance(shop.world, 1000)
    await shop.succeed(line)
  })

  it('is refused during a move', async () => {
    const shop = await openShop()
    shop.home.backups.faults.set('live', 'hang')
    await shop.run('move --yes --with-data --timeout 5s db m3')
    expect((await shop.run('run db cat')).output).toContain('is being moved or restored')
  })

  it('is refused while a failed restore has left the data half replaced', async () => {
    const shop = await openShop()
    shop.home.backups.faults.set('install', { kind: 'failed', text: 'the disk has failed' })
    await shop.run('data restore --yes db')
    expect((await shop.run('run db cat')).output).toContain('the restore has failed')
  })
})

describe('data remove', () => {
  /** The database has moved from m2 to m3, and was restored there. */
  async function openMovedShop() {
    const shop = await openShop()
    await shop.succeed('move --yes --with-data db m3')
    await shop.succeed('data restore --yes db')
    const disks = () => shop.cluster.machines.map(({ systemd }) => [...systemd.disk.keys()].sort())
    return { ...shop, disks }
  }

  it('deletes the copies of a move and a restore after a preview, and never the data in use', async () => {
    const { world, succeed, run, disks, backup } = await openMovedShop()
    expect(await succeed('data list')).toMatchInlineSnapshot(`
      "DATA		MACHINE	UNITS		BACKUP	SIZE	VERIFIED
      state:shop	m3	db.service	5 s ago	4B	5 s ago
      shop/: no unit uses /var/lib/shop on m2 (4B, state:shop of db.service)
      shop/: no unit uses /var/lib/shop.before-restore on m3 (4B, state:shop of db.service before a restore)
      "
    `)
    expect(await succeed('data remove --dry-run db')).toMatchInlineSnapshot(`
      "Keeps /var/lib/shop on m2 (4B, state:shop of db.service): it is on a former home, and may have files that the present home lacks; to delete it, name its machine: fleetctl data remove db.service m2
      Deletes /var/lib/shop.before-restore on m3 (4B, state:shop of db.service before a restore)
      Nothing done: this is a dry run
      "
    `)
    for (const line of ['data remove db', 'data remove db m2', 'data remove shop/', 'data remove state:shop'])
      await expectNoChangeUnconfirmed(line, (typed, options) => fleetctlIn(world, typed.split(' '), options), disks)
    expect(disks()).toEqual([[], [place], [place, `${place}.before-restore`]])
    await succeed('data remove --yes db m2')
    expect(disks()).toEqual([[], [], [place, `${place}.before-restore`]])
    await succeed('data remove --yes shop/')
    expect([disks(), (await backup())?.copies]).toEqual([[[], [], [place]], []])
    expect(await succeed('data remove --yes state:shop')).toContain('has no unused copy')
    expect((await run('data remove --yes nothing')).exit).toBe(1)
  })

  it('keeps what a restore has set aside on a former home, until its machine is named', async () => {
    const { succeed, run, disks } = await openMovedShop()
    await succeed('move --yes --with-data db m2')
    await run('data remove --yes db')
    expect(disks()).toEqual([[], [place], [place, `${place}.before-restore`]])
    await succeed('data remove --yes db m3')
    expect(disks()).toEqual([[], [place], []])
  })

  it('keeps a copy that has come into use since the preview, or that the caller only names', async () => {
    const { succeed, cluster, disks } = await openMovedShop()
    await succeed('move --yes --leave-data db m2')
    await succeed('unload db')
    const copies = ['/var/lib/shop', '/etc'].map((path) => ({ data: place, path }))
    expect(await cluster.wait(cluster.client.removeDataCopies({ machineId: second, copies }))).toMatchObject([
      { path: '/var/lib/shop', usedBy: ['db.service'] },
    ])
    expect(disks()[1]).toEqual([place])
  })

  it.each([
    ['/var/lib/shop/media', 'state:shop/media', place],
    ['state:media', 'state:media', 'state:media'],
  ])('keeps what BackupExclude=%s has left behind, until its machine is named', async (word, name, kept) => {
    const text = `${database.replace('=shop', '=shop media')}BackupExclude=${word}\n`
    const { world, disk, run, succeed } = await openShop({ 'db.service': text }, [place, 'state:media'])
    expect(await succeed('move --dry-run --with-data db m3')).toContain(`the backup leaves it out: ${name}`)
    await succeed('move --yes --with-data db m3')
    expect((await run('data remove --yes db')).output).toContain(`the only copy of ${name}`)
    expect([...disk.keys()]).toContain(kept)
    world.files.set('shop/db.service', text.replace(/BackupExclude=.*\n/, ''))
    await succeed('apply --yes shop/')
    await run('data remove --yes db')
    expect([...disk.keys()]).toContain(kept)
    await succeed('data remove --yes db m2')
    expect(disk.size).toBe(0)
  })

  it('keeps a copy that was never moved until its machine is named, and then warns in the preview', async () => {
    const { disk, run, succeed } = await openShop({ 'db.service': unsaved })
    await succeed('move --yes --leave-data db m3')
    expect((await run('data remove --yes db')).output).toContain('name its machine')
    expect(await succeed('data remove --dry-run db m2')).toMatch(/^Deletes .*, although it is on a former home/)
    expect([...disk.keys()]).toEqual([place])
    await succeed('data remove --yes db m2')
    expect(disk.size).toBe(0)
  })

  it.each(['move --yes --with-data db m3', 'data restore --yes db m3'])(
    'keeps the files that a path had on the machine before "%s"',
    async (line) => {
      const [text, path] = [database.replace('StateDirectory=shop', 'ReadWritePaths=/srv/up'), 'path:/srv/up']
      const { cluster, disk, run, succeed } = await openShop({ 'db.service': text }, [path])
      const target = cluster.machine(2).systemd.disk.set(path, 'theirs')
      await succeed('data backup db')
      await succeed(line)
      expect((await run('data remove --yes db')).output).toContain('it had files before any unit used it')
      await run('data remove --yes db m2')
      expect([disk.size, target.get(`${path}.before-restore`)]).toEqual([0, 'theirs'])
    },
  )

  type MovedShop = Awaited<ReturnType<typeof openMovedShop>>

  it.each<[string, (shop: MovedShop) => Promise<unknown>]>([
    ['the machine with its data does not answer', ({ cluster }) => cluster.powerOff(2)],
    [
      'its data is missing',
      ({ cluster, run }) => {
        cluster.machine(2).systemd.disk.delete(place)
        return run('restart db')
      },
    ],
    [
      'its data is being moved or restored',
      ({ cluster, run }) => {
        cluster.machine(2).backups.faults.set('install', 'hang')
        return run('data restore --yes --timeout 5s db')
      },
    ],
    [
      'its restore has failed',
      ({ cluster, run }) => {
        cluster.machine(2).backups.faults.set('install', { kind: 'failed', text: 'the disk has failed' })
        return run('data restore --yes db')
      },
    ],
  ])('keeps all copies of a unit while %s, because one may be the only good one', async (reason, damage) => {
    const shop = await openMovedShop()
    const { cluster, run, disks } = shop
    await damage(shop)
    await advance(shop.world, 20_000)
    const before = disks()
    expect(await run('data remove --yes shop/')).toMatchObject({ exit: 1, output: expect.stringContaining(reason) })
    // As after a preview from before the damage.
    const copies = [{ data: place, path: '/var/lib/shop' }]
    await cluster.wait(cluster.client.removeDataCopies({ machineId: second, copies }))
    expect(disks()).toEqual(before)
  })

  it.each([
    ['reads it', 'BindReadOnlyPaths=/var/lib/shop/uploads'],
    ['names it in a variable', 'Environment=DATA=/var/lib/shop'],
    [
      'has data that only the machine can name',
      `EnvironmentFile=/etc/shop\nExecStartPre=/usr/bin/podman run -v \${DATA}:/data localhost/db`,
    ],
  ])('keeps a former place of a unit that %s', async (_, lines) => {
    const { world, disk, run, succeed } = await openShop({ 'db.service': unsaved })
    world.files.set('shop/db.service', serviceText(lines, `MachineID=${second}`))
    await succeed('apply --yes shop/')
    await run('data remove --yes shop/')
    expect([...disk.keys()]).toEqual([place])
  })

  it.each(['-v photos:/d:ro', '--mount type=volume,source=photos,target=/d,readonly'])(
    'keeps a volume that a unit of another application mounts with %s',
    async (mount) => {
      const container = (flags: string) =>
        serviceText(`ExecStartPre=/usr/bin/podman run ${flags} localhost/db`, `MachineID=${second}`)
      const files = { 'db.service': container('-v photos:/d') }
      const { world, disk, run, succeed } = await openShop(files, ['volume:photos'])
      world.files.set('blog/blog.service', container(mount))
      await succeed('apply --yes blog/')
      const { output } = await run('destroy --yes --data --have-backup-password shop/')
      expect([[...disk.keys()], output]).toEqual([['volume:photos'], expect.stringContaining('blog.service')])
    },
  )

  it('keeps the place to which a failing update goes back', async () => {
    const { world, disk, run, succeed } = await openShop({ 'db.service': unsaved })
    world.files.set('shop/db.service', unsaved.replace('=shop', '=shop2'))
    await succeed('apply --yes shop/')
    expect((await run('data remove --yes shop/')).output).toContain('may still be rolled back')
    await advance(world, 310_000)
    await succeed('data remove --yes shop/')
    expect(disk.has(place)).toBe(false)
  })

  it('keeps a place around the data that another application has left', async () => {
    const inner = 'state:shop/blog'
    const { world, disk, run, succeed } = await openShop({ 'db.service': unsaved })
    await succeed('destroy --yes --have-backup-password shop/')
    world.files.set('blog/blog.service', serviceText('StateDirectory=shop/blog', `MachineID=${second}`))
    await succeed('apply --yes blog/')
    disk.set(inner, 'posts')
    await advance(world, 8000)
    await succeed('destroy --yes blog/')
    expect(await run('data remove --yes shop/')).toMatchObject({ exit: 1, output: expect.stringContaining('blog/') })
    await succeed('data remove --yes blog/')
    await succeed('data remove --yes shop/')
    expect([...disk.keys()]).toEqual([])
  })

  it('is not blocked by a unit that mounts the whole machine', async () => {
    const { world, succeed, disks } = await openMovedShop()
    world.files.set('metrics/node.service', serviceText('', 'Global=true\nCreateHostPath=/var/lib'))
    await succeed('apply --yes metrics/')
    await succeed('data remove --yes db m2')
    expect(disks()[1]).toEqual([])
  })

  it('holds back a move to the place that it deletes, and no unit with other data', async () => {
    const { cluster, world, home, run, succeed, disk } = await openMovedShop()
    home.backups.faults.set('remove', 'hang')
    const copies = [{ data: place, path: '/var/lib/shop' }]
    const removal = cluster.client.removeDataCopies({ machineId: second, copies })
    await advance(world, 1000)
    world.files.set('blog/blog.service', serviceText('StateDirectory=blog', `MachineID=${second}`))
    await succeed('apply --yes --timeout 15s blog/')
    await run('move --yes --with-data --timeout 20s db m2')
    home.backups.faults.clear()
    await cluster.wait(removal)
    await advance(world, 30_000)
    expect([cluster.runsOn('db.service'), disk.get(place)]).toEqual([[1], 'rows'])
  })

  it('names a copy on a machine that does not answer, and fails', async () => {
    const { run, cluster, world } = await openMovedShop()
    await cluster.powerOff(1)
    await advance(world, 30_000)
    expect(await run('data remove --yes db m2')).toMatchObject({
      exit: 1,
      output: expect.stringMatching(/Keeps \/var\/lib\/shop on m2 .*does not answer/),
    })
  })

  it('finds the data of a destroyed application, and then frees its home', async () => {
    const { succeed, disks, cluster } = await openMovedShop()
    await succeed('destroy --yes --have-backup-password shop/')
    expect(await succeed('data list shop/')).toContain('shop/: no unit uses /var/lib/shop on m3 (4B')
    const ops = createFleetOps(cluster.client, { clock: cluster.clock })
    expect(await cluster.wait(ops.listUnusedData('shop'))).toHaveLength(3)
    expect(await cluster.wait(ops.removeData('shop/'))).toHaveLength(3)
    expect([disks(), await cluster.client.listHomes()]).toMatchObject([[[], [], []], { homes: [] }])
  })

  it('is part of destroy --data, which keeps a path that was there before', async () => {
    const shop = await openShop({ 'db.service': unsaved })
    const { world, disk, run, succeed } = shop
    disk.set('path:/srv/films', 'reel')
    world.files.set('shop/db.service', unsaved.replace('Restart', 'ReadWritePaths=/srv/films\nRestart'))
    await succeed('apply --yes shop/')
    expect((await run('destroy --data db')).exit).toBe(2)
    expect(await succeed('destroy --dry-run --data --have-backup-password shop/')).toMatchInlineSnapshot(`
      "Destroys db.service
      Deletes the history of shop: 2 revisions
      Deletes the secret shop/restic.env
      Deletes /var/lib/shop on m2 (4B, state:shop of db.service)
      Keeps /srv/films on m2 (4B, path:/srv/films of db.service): it had files before any unit used it
      Nothing done: this is a dry run
      "
    `)
    expect((await run('destroy --yes --data --have-backup-password shop/')).exit).toBe(1)
    expect([...disk.keys()]).toEqual(['path:/srv/films'])
    disk.clear()
    await succeed('data remove --yes shop/')
    expect(await succeed('data list')).not.toContain('no unit uses')
  })

  it('is an option of destroy in the SDK', async () => {
    const { cluster, disks } = await openMovedShop()
    const ops = createFleetOps(cluster.client, { clock: cluster.clock })
    await cluster.wait(ops.destroy('shop/', { removesData: true, hasBackupPassword: true }))
    expect(disks()).toEqual([[], [], []])
  })
})

describe('a new application', () => {
  /** The cluster has nothing of the application but its secret, and the repository has `rows`. */
  async function openWithSnapshots() {
    const shop = await openShop()
    await shop.succeed('data backup db')
    await shop.succeed('destroy --yes --data --have-backup-password shop/')
    await shop.succeed(
      'secret set --yes shop/restic.env',
      'RESTIC_REPOSITORY=/mnt/backup\nRESTIC_PASSWORD=sesame-sesame\n',
    )
    const served = () => shop.cluster.runsOn('db.service').map((at) => shop.cluster.machine(at).systemd.disk.get(place))
    return { ...shop, served }
  }

  it.each([
    ['apply --restore', () => 'apply --restore shop/', ['rows']],
    ['data restore', (output: string) => commandIn(output, 'data restore'), ['rows']],
    ['move --leave-data', (output: string) => commandIn(output, 'move'), [undefined]],
  ])('does not start empty beside its snapshots, until %s', async (_, remedyIn, data) => {
    const { run, succeed, served, world, home } = await openWithSnapshots()
    const count = home.backups.repository.length
    const applied = await run('apply --yes shop/')
    expect(applied).toMatchObject({ exit: 1, output: expect.stringMatching(/may lack its data.*apply --restore/s) })
    expect((await run('apply --yes shop/')).exit).toBe(1)
    await advance(world, 30_000)
    expect([served(), home.backups.repository.length]).toEqual([[], count])
    await succeed(`${remedyIn((await run('status')).output)} --yes`)
    await advance(world, 10_000)
    expect(served()).toEqual(data)
    await succeed('status')
  })

  it('does not start on a copy that an earlier cluster has left, also after destroy and apply', async () => {
    const { cluster, run, succeed, served, world } = await openWithSnapshots()
    for (const { systemd } of cluster.machines) systemd.disk.set(place, 'stale rows')
    expect([(await run('apply --yes shop/')).exit, served()]).toEqual([1, []])
    await advance(world, 10_000)
    await succeed('destroy --yes --have-backup-password shop/')
    await succeed('secret set --yes shop/restic.env', 'RESTIC_REPOSITORY=/mnt/backup\nRESTIC_PASSWORD=sesame-sesame\n')
    expect([(await run('apply --yes shop/')).exit, served()]).toEqual([1, []])
    await succeed('apply --yes --restore shop/')
    expect(served()).toEqual(['rows'])
  })

  it('waits for a minute for a repository that does not answer, and starts at the next apply', async () => {
    const { cluster, run, succeed } = await openBackupWorld()
    for (const { backups } of cluster.machines) backups.faults.set('survey', 'hang')
    expect(await run('apply --yes shop/')).toMatchObject({
      exit: 1,
      output: expect.stringContaining('not answered within 60 s'),
    })
    expect(cluster.runsOn('db.service')).toEqual([])
    for (const { backups } of cluster.machines) backups.faults.clear()
    expect(await succeed('apply --yes shop/')).toContain('db.service is backed up')
  })

  it('starts once Backup= is taken out', async () => {
    const { run, succeed, served, world } = await openWithSnapshots()
    await run('apply --yes shop/')
    world.files.set('shop/db.service', unsaved)
    await succeed('apply --yes --prune shop/')
    expect(served()).toHaveLength(1)
  })
})
