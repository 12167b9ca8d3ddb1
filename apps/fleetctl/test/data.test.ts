/** What an operator sees of backups, restores and moves with data. transfers.test.ts has the cluster's side. */
import { createFleetOps } from '@cluster/fleet-ops/internal'
import { killedWriterFailure } from '@cluster/rollout'
import { expect, it } from 'vitest'
import { type BackupWorld, database, openBackupWorld, serviceText } from './backup-world.ts'
import { type FleetctlOptions, fleetctlWith } from './run-fleetctl.ts'
import { expectNoChangeUnconfirmed } from './unconfirmed.ts'
import { advance, first, fleetctlIn, second, third, worldAround } from './world.ts'

const job = 'fleet-backup-db.service'
const place = 'state:shop'
const broken = { kind: 'wrong-password', text: 'the password is wrong', hint: 'correct restic.env' } as const

/** The database runs on m2 with `rows 2`, and has a backup of `rows 1`. */
async function openShop(text = database, files: Record<string, string> = {}) {
  const shop = await openBackupWorld()
  const { world, cluster, succeed } = shop
  for (const [name, content] of Object.entries({ ...files, 'db.service': text }))
    world.files.set(`shop/${name}`, content)
  const [disk, faults] = [cluster.machine(1).backups.disk, cluster.machine(1).backups.faults]
  disk.set(place, 'rows 1')
  for (const machineId of [first, third]) await cluster.client.cordon({ machineId, drain: false })
  const applied = await succeed('apply --yes shop/')
  for (const machineId of [first, third]) await cluster.client.uncordon(machineId)
  disk.set(place, 'rows 2')
  return { ...shop, applied, disk, faults }
}

/** The data of the database on each machine that runs it. */
const served = ({ cluster }: BackupWorld) =>
  cluster.runsOn('db.service').map((index) => `m${index + 1}: ${cluster.machine(index).backups.disk.get(place)}`)

/** The arguments of the last command in a text that begins with these words. */
const commandIn = (text: string, words: string): string =>
  [...text.matchAll(new RegExp(`fleetctl (${words}[^"\\n]*)`, 'g'))].at(-1)?.[1] ?? `no "${words}" in: ${text}`

it.each(['db', 'wiki'])(
  "the cluster's first Backup= makes a backup if it is added to %s.service later",
  async (name) => {
    const { world, cluster, succeed } = await openBackupWorld()
    for (const index of [0, 1, 2]) cluster.machine(index).backups.disk.set(place, 'rows')
    world.files.delete('shop/db.service')
    for (const text of [serviceText('StateDirectory=shop'), serviceText('StateDirectory=shop', 'Backup=daily')]) {
      world.files.set(`shop/${name}.service`, text)
      await succeed('apply --yes shop/')
    }
    expect(await succeed(`data backup ${name}`)).toContain('is backed up')
  },
)

it('apply makes the first backup, and data list shows all data, with or without one', async () => {
  const text = `${database.replace('StateDirectory=shop', 'StateDirectory=shop media')}BackupExclude=state:media\n`
  const shop = await openShop(text, { 'cache.service': serviceText('StateDirectory=cache') })
  const { succeed, run, applied, cluster } = shop
  expect(applied).toMatchInlineSnapshot(`
    "shop: new application
      + cache.service  add
                       sticky: stays on the machine where it first starts (StateDirectory=cache)
      + db.service     add
                       sticky: stays on the machine where it first starts (StateDirectory=shop media)
                       backed up (daily), with any units that are tied to it; the units pause for a moment each time
                       the backup leaves out state:media

    cache.service on m2: ready with revision 1
    db.service on m2: waits, so that it does not start without its data: its repository is being searched for earlier backups
    db.service on m2: ready with revision 1
    shop: revision 1 is done; 4 of 4 ready; the cluster watches it for crashes until it has been up for five minutes
    db.service is backed up: snapshot 00000001 (6B)
      left out: state:media
    "
  `)
  expect(await succeed('data list')).toMatchInlineSnapshot(`
    "DATA		MACHINE	UNITS		BACKUP		SIZE	VERIFIED
    state:cache	m2	cache.service	none		-	-
    state:media	m2	db.service	excluded	-	-
    state:shop	m2	db.service	0 s ago		6B	unverified
    db.service: its backup cannot be verified, because no other machine that is up and not cordoned may run it
    "
  `)
  expect(JSON.parse(await succeed('data list --json db'))).toMatchObject([
    { name: 'state:media', isExcluded: true },
    { name: place, machine: second, application: 'shop', units: ['db.service'], backup: { latest: { bytes: 6 } } },
  ])
  await succeed('apply --yes shop/')
  expect(cluster.machine(1).backups.repository).toHaveLength(1)
  expect(await run('data backup cache')).toMatchObject({ exit: 1, output: expect.stringContaining('add Backup=daily') })
  expect(await succeed('move --with-data --dry-run db m3')).toMatchInlineSnapshot(`
    "db.service moves from m2 to m3, with state:shop
      the unit keeps running during a first backup, and is then down while the last changes are saved and all data is restored (6B at the last backup)
      not moved, because the backup leaves it out: state:media
      the data on m2 stays there, as a copy that no unit uses
    Nothing done: this is a dry run
    "
  `)
})

it('a directory that is added to a set has no backup until apply has made one', async () => {
  const { world, succeed, run, faults } = await openShop()
  await succeed('data verify db')
  world.files.set('shop/db.service', database.replace('StateDirectory=shop', 'StateDirectory=shop media'))
  faults.set('backup', broken)
  expect(await run('apply --yes shop/')).toMatchObject({ exit: 1, output: expect.stringContaining(broken.text) })
  expect(await succeed('data list')).toMatch(/state:media.*none yet\s+-\s+-\nstate:shop.* ago\s+6B.* ago\n/)
  expect((await run('status shop/')).output).toContain('state:media has no backup yet')
  expect((await run('what-if lose m2')).output).toMatch(/newest backup of db.service is .* and lacks state:media\./)
  expect(await succeed('data restore --dry-run db m3')).toMatch(
    /replaces state:shop on .*\n.*starts without .*state:media/,
  )
  faults.clear()
  await succeed('apply --yes shop/')
  expect(await succeed('data list')).toMatch(/state:media.* ago\s+6B\s+unverified\n/)
})

it('a first backup that fails makes apply fail, although the application runs', async () => {
  const { cluster, run, succeed } = await openBackupWorld()
  for (const { backups } of cluster.machines) backups.faults.set('backup', broken)
  const { exit, output } = await run('apply --yes shop/')
  expect([exit, cluster.runsOn('db.service').length]).toEqual([1, 1])
  expect(output).toMatch(/password is wrong\n +correct restic.env\n +to try again: .*\nshop is deployed and runs/)
  const again = await run('apply --yes --json shop/')
  expect(JSON.parse(again.output.slice(0, again.output.lastIndexOf('}') + 1))).toMatchObject({
    outcome: 'backup-failed',
    backups: [{ failure: broken }],
  })
  const ops = createFleetOps(cluster.client, { clock: cluster.clock })
  await expect(cluster.wait(ops.apply('shop', { 'db.service': database }))).rejects.toMatchObject({
    code: 'fleet-ops/backup-failed',
  })
  for (const { backups } of cluster.machines) backups.faults.clear()
  expect(await succeed(commandIn(output, 'data'))).toContain('db.service is backed up')
})

it('a backup whose stop has killed the unit counts, and the kill is reported until a backup stops it cleanly', async () => {
  const { cluster, run, succeed, backup } = await openBackupWorld()
  let failure: object | undefined = killedWriterFailure('db.service')
  for (const { backups } of cluster.machines) {
    const { readResult } = backups.jobs
    const withKill: typeof readResult = async (name) => Object.assign({}, await readResult(name), { failure })
    Object.assign(backups.jobs, { readResult: withKill })
  }
  const reported = (exit: number, text: string) => ({ exit, output: expect.stringMatching(text) })
  const kill = 'but db.service did not stop within TimeoutStopSec='
  expect(await run('apply --yes shop/')).toEqual(reported(1, 'runs, but its backup has killed a unit'))
  expect(await run('data backup db')).toEqual(reported(1, `is saved as snapshot 00000002, ${kill}`))
  expect((await backup())?.latest?.id).toMatch(/^00000002/)
  expect(await run('status')).toEqual(reported(1, `db.service is backed up, ${kill}`))
  expect(await run('data list')).toEqual(reported(0, `the last backup is saved, ${kill}`))
  failure = undefined
  await succeed('data backup db')
  await succeed('status')
})

it('a service of a backup that fails is one problem, and holds up neither the revision nor a new password', async () => {
  const { world, cluster, run, succeed } = await openBackupWorld()
  for (const { systemd } of cluster.machines) systemd.slowStart(job)
  world.meanwhile = () => {
    for (const { systemd } of cluster.machines)
      if (systemd.runtimeOf(job)?.activeState === 'activating') systemd.crash(job)
  }
  expect(await run('apply --yes shop/')).toMatchObject({ exit: 1, output: expect.stringContaining(`${job}: `) })
  expect(JSON.parse((await run('status --json')).output).troubles).toMatchObject([{ code: 'backup-failed' }])
  expect(await run('status shop/')).toMatchObject({
    exit: 1,
    output: expect.stringContaining('data backup db.service'),
  })
  world.meanwhile = undefined
  for (const { systemd } of cluster.machines) systemd.finishStart(job)
  await succeed('secret set --yes shop/restic.env', 'RESTIC_REPOSITORY=/mnt/backup\nRESTIC_PASSWORD=the-right-one\n')
  await succeed('apply --yes shop/')
  await succeed('status')
})

it('data backup does not take a run that began before it for its own', async () => {
  const { world, cluster, disk, succeed, backup } = await openShop()
  const { systemd, backups } = cluster.machine(1)
  systemd.slowStart(job)
  systemd.elapse('fleet-backup-db.timer')
  await advance(world)
  let rounds = 0
  world.meanwhile = () => {
    if (++rounds % 3 === 0 && systemd.runtimeOf(job)?.activeState === 'activating') systemd.finishStart(job)
  }
  disk.set(place, 'rows 3')
  const { snapshot } = JSON.parse(await succeed('data backup --json db'))
  expect(backups.repository).toHaveLength(3)
  expect([snapshot.id, (await backup())?.latest?.id]).toEqual([backups.repository[2]?.id, snapshot.id])
})

it('a restore takes the snapshot that it has shown, and revives a unit that has failed at its home', async () => {
  const shop = await openShop(database.replace('Restart=always', ''))
  const { world, cluster, succeed, run, disk, backup, until } = shop
  const { systemd } = cluster.machine(1)
  const shown = (await backup())?.latest?.id
  systemd.crash('db.service', { kind: 'exited', status: 1 })
  expect(await run('data restore db')).toMatchObject({ exit: 1, output: expect.stringContaining('--yes') })
  const { startTransfer } = cluster.client
  world.api.overrides = {
    async startTransfer(unit, request) {
      const reply = await startTransfer(unit, request)
      if (request.isDryRun) systemd.elapse('fleet-backup-db.timer')
      await until(async () => (await backup())?.latest?.id !== shown)
      return reply
    },
  }
  const { exit, stdout, stderr } = await fleetctlIn(world, ['data', 'restore', 'db'], {
    isTerminal: true,
    stdin: 'y\n',
  })
  expect([exit, ...served(shop)], stdout + stderr).toEqual([0, 'm2: rows 1'])
  expect(stdout).toMatchInlineSnapshot(`
    "db.service gets snapshot 00000001 (0 s old, 6B) on m2
      the unit will not have any data that was written after that snapshot
      replaces state:shop on m2; data that is there now is set aside, not deleted
    db.service is restored on m2 from snapshot 00000001 (2 s old, 6B)
      earlier copies of the data are kept; see: fleetctl data list
    "
  `)
  expect(disk.get(`${place}.before-restore`)).toBe('rows 2')
  expect(await succeed('data list')).toMatch(/no unit uses \/var\/lib\/shop.before-restore.* on m2/)
  const [, newest = ''] = /^db.service\s+(\w{8})/m.exec(await succeed('data list --snapshots shop/')) ?? []
  await succeed(`data restore --yes --snapshot ${newest} db m3`)
  expect(served(shop)).toEqual(['m3: rows 2'])
})

it('a restore names the migration that it may undo, with a command that runs it again', async () => {
  const { world, cluster, succeed } = await openShop()
  world.files.set('shop/migrate.service', serviceText('Type=oneshot', 'StartAfter=db.service'))
  world.files.set('shop/build.service', '[Service]\nType=oneshot\nExecStart=/usr/bin/podman build --tag a /src\n')
  await succeed('apply --yes shop/')
  const runs = () => cluster.machines.map(({ systemd }) => systemd.runtimeOf('migrate.service')?.invocationId)
  const before = runs()
  const output = await succeed('data restore --yes db')
  expect([output.match(/migrate.service does not run again/g)?.length, runs()]).toEqual([2, before])
  expect(output).not.toContain('build.service does not run again')
  await succeed(commandIn(output, 'start'))
  expect(runs()).not.toEqual(before)
})

it('no command for data changes anything unless it is confirmed, or in a dry run', async () => {
  const { world, cluster, succeed, run, faults } = await openShop()
  const type = (line: string, options?: FleetctlOptions) =>
    fleetctlIn(world, line.split(' '), { startMs: cluster.clock.nowMs(), ...options })
  // A preview may wait for a machine, and renewals go on meanwhile.
  const read = async () => (await cluster.store.range('/')).entries.filter(({ ttlSeconds }) => ttlSeconds === undefined)
  await advance(world, 10_000)
  for (const line of [
    'data restore db',
    'data restore --force db m3',
    'move --with-data db m3',
    'move --leave-data db m3',
    'drain --with-data m2',
    'destroy --data --have-backup-password shop/',
  ])
    await expectNoChangeUnconfirmed(line, type, read)

  const [before, invocations] = [await read(), () => cluster.client.listStates({})]
  const states = await invocations()
  for (const line of ['data backup db', 'data verify db']) await succeed(`${line} --dry-run`)
  await advance(world, 100)
  expect([await read(), await invocations()]).toEqual([before, states])

  faults.set('live', 'hang')
  await run('move --with-data --yes --timeout 2 db m3')
  await expectNoChangeUnconfirmed('data cancel db', type, read)
})

it('a move with data goes on without its command, can be canceled, and fails if the unit does not get ready', async () => {
  const shop = await openShop()
  const { world, cluster, succeed, run, faults } = shop
  faults.set('live', 'hang')
  const timedOut = await run('move --with-data --yes --timeout 2 db m3')
  expect(timedOut).toMatchObject({ exit: 1, output: expect.stringContaining('it continues') })
  expect(await succeed('data list')).toContain('db.service: move to m3: copying the data while the units run')
  expect(await succeed('data cancel --dry-run db')).toContain('Ends the move')
  expect(await succeed('data cancel --yes db')).toContain('canceled')

  faults.set('live', broken)
  const failed = await run('move --with-data --yes db m3')
  expect([failed.exit, ...served(shop)]).toEqual([1, 'm2: rows 2'])
  faults.clear()
  await succeed(`${commandIn(failed.output, 'move')} --yes`)
  expect(served(shop)).toEqual(['m3: rows 2'])
  expect(await succeed('data list')).toContain('no unit uses /var/lib/shop on m2')

  world.meanwhile = () => {
    for (const index of cluster.runsOn('db.service').filter((index) => index === 0))
      cluster.machine(index).systemd.crash('db.service', { kind: 'exited', status: 1 })
  }
  const crashing = await run('move --with-data --yes db m1')
  expect(crashing).toMatchObject({ exit: 1, output: expect.stringContaining('it stays on m3') })
})

it('an application whose only unit is stopped is stopped, although its backups go on', async () => {
  const { succeed } = await openShop()
  await succeed('stop --yes db')
  expect(await succeed('list-apps')).toContain('stopped')
})

it('drain offers to move the data, and does that with --with-data', async () => {
  const shop = await openShop()
  const { run, succeed } = shop
  const { exit, output } = await run('drain --yes m2')
  expect([exit, commandIn(output, 'move')]).toEqual([1, 'move db.service --with-data'])
  expect(await succeed(`${commandIn(output, 'drain --with')} --yes`)).toMatchInlineSnapshot(`
    "Draining m2

    Every unit that has a machine would still have one.

    db.service, fleet-backup-db.service, fleet-backup-db.timer may move to another machine than shown, because the machine is chosen when the move begins.

    3 units move:
      FROM	TO	UNIT
      m2	m1	db.service
      m2	m1	fleet-backup-db.service
      m2	m1	fleet-backup-db.timer

      MACHINE	UNITS BEFORE	AFTER
      m1		0		3
      m2		3		0

    Before: 3 units on 3 machines, at most 3 (m2)
    After:  3 units on 3 machines, at most 3 (m1)

    These units move with their data, and are down while the last changes are backed up and all data is restored:
      db.service: state:shop

    db.service has moved to m1 with its data
      earlier copies of the data are kept; see: fleetctl data list
    3 units moved off m2.
    db.service: move to m1: copying the data while the units run
    db.service: move to m1: checking the new machine
    db.service: move to m1: stopping the units, then copying the last changes
    db.service: move to m1: putting the data in place, once the units have stopped
    db.service: move to m1: waiting until the units are ready
    "
  `)
  expect(served(shop)).toEqual([expect.stringMatching(/m[13]: rows 2/)])
})

it('apply offers to move the data of a unit that no longer fits its home', async () => {
  const shop = await openShop()
  const { world, run, succeed } = shop
  world.files.set('shop/db.service', `${database}MachineMetadata=az=us-west-1a\n`)
  const { output } = await run('apply --yes shop/')
  await succeed(`${/fleetctl (move [^;]* --with-data)/.exec(output)?.[1] ?? output} --yes`)
  await succeed('apply --yes shop/')
  expect(served(shop)).toEqual(['m1: rows 2'])
})

it('apply --restore ends with the failure of its restore, and its remedy brings the application up', async () => {
  const { repository } = (await openShop()).cluster.machine(0).backups
  const shop = await openBackupWorld([{ repository }, { repository }, { repository }])
  const { cluster, run, succeed } = shop
  for (const { backups } of cluster.machines) backups.faults.set('stage', broken)
  const { exit, output } = await run('apply --yes --restore shop/')
  expect(exit).toBe(1)
  expect(output).toMatchInlineSnapshot(`
    "shop: new application
      + db.service  add
                    sticky: stays on the machine where it first starts (StateDirectory=shop)
                    backed up (daily), with any units that are tied to it; the units pause for a moment each time

    New units with Backup= get their newest snapshots. Data that their machines still have is set aside, even if it is newer.

    db.service on m1: waits until its data is restored
    db.service: restore on m1: fetching the snapshot
    db.service on m1: waits for its data, because the restore has failed: the password is wrong
    shop: revision 1 waits for data
      the restore of db.service has failed: the password is wrong
      the unit has no complete data, and stays stopped
      correct restic.env
      to try again (with the newest snapshot, unless you add --snapshot ID): fleetctl data restore db.service
    "
  `)
  for (const { backups } of cluster.machines) backups.faults.clear()
  await succeed(`${commandIn(output, 'data restore')} --yes`)
  await succeed('apply --yes --restore shop/')
  expect(served(shop)).toEqual([expect.stringContaining('rows 1')])
})

it('no command deletes the password of the backups without --have-backup-password', async () => {
  const { run, succeed } = await openShop()
  for (const name of ['a/a-first', 'a/restic.env']) await succeed(`secret set ${name}`, 'KEY=value')
  const lines = [
    'destroy --yes shop/',
    'destroy --dry-run shop',
    'secret remove --yes a/restic.env',
    'destroy --yes a/',
  ]
  for (const line of lines)
    expect(await run(line), line).toMatchObject({ exit: 1, output: expect.stringContaining('--have-backup-password') })
  expect(await succeed('secret list')).toContain('a/a-first')
  for (const name of ['a/', 'shop/']) await succeed(`destroy --yes --have-backup-password ${name}`)
  expect((await run('apply --yes shop/')).output).toMatch(/db.service:\d+: error: Backup= needs.*RESTIC_PASSWORD/s)
})

it('a move with data has no default timeout, and its pause is no problem', async () => {
  const shop = await openShop(database.replace('PauseSec=30', 'PauseSec=600'))
  const { world, cluster, succeed, run, until, backup } = shop
  const { faults } = cluster.machine(2).backups
  expect(commandIn((await run('move --yes db m3')).output, 'move db.service m3 --with')).toBe(
    'move db.service m3 --with-data',
  )
  faults.set('install', 'hang')
  // Only fleetctl's own clock runs fast, because five minutes of a cluster would cost seconds.
  const options = { passTime: () => advance(world, 20), interruptAfterMs: 310_000 }
  const { exit, stderr } = await fleetctlWith(world, ['move', '--with-data', '--yes', 'db', 'm3'], options)
  expect([exit, commandIn(stderr, 'data')]).toEqual([130, 'data cancel db.service'])
  await until(async () => (await backup())?.transfer?.phase === 'install')
  await advance(world, 26_000)
  expect(await succeed('status')).toContain('in progress: db.service: move to m3: putting the data in place')
  expect(await succeed('status shop/')).toMatch(/db.service: its newest backup is \d+ s old, and .*; move to m3/)
  faults.clear()
  await until(() => served(shop).join() === 'm3: rows 2')
})

it('status, what-if, why and machine forget name the backup of a machine that is lost', async () => {
  const shop = await openShop(database, { 'cache.service': serviceText('StateDirectory=cache') })
  const { world, cluster, succeed, run } = shop
  expect((await run('status db')).output).toMatch(/db.service: its newest backup is \d+ s old/)
  expect((await run('what-if lose m2')).output.replaceAll(/\s+/g, ' ')).toMatch(
    /cache.service has no backup, the newest backup of db.service is \d+ s old/,
  )
  await cluster.powerOff(1)
  await advance(world, 30_000)
  const { output } = await run('status --json')
  expect(JSON.parse(output).troubles.map(({ about }: { about: string }) => about)).toEqual([
    second,
    'cache.service',
    'db.service',
  ])
  expect(await succeed('why db')).toMatch(/fleetctl data restore db.service.*\n.*--leave-data/)
  const forgotten = await succeed('machine forget --yes m2')
  expect(commandIn(forgotten, 'move')).toBe('move cache.service --leave-data')
  await succeed(`${commandIn(forgotten, 'data')} --yes`)
  expect(served(shop)).toEqual([expect.stringContaining('rows 1')])
})

it.each(['fleetctl', 'a program'])('%s restores on another machine if the home has only just died', async (caller) => {
  const shop = await openShop()
  const { cluster, succeed } = shop
  await cluster.powerOff(1)
  if (caller === 'fleetctl')
    expect(await succeed('data restore --yes db')).toContain('m2 has stopped responding; choosing another')
  else await cluster.wait(createFleetOps(cluster.client, { clock: cluster.clock }).restore('db'))
  expect(served(shop)).toEqual([expect.stringMatching(/m[13]: rows 1/)])
})

it('a restore on a named machine that has only just died fails, and its remedy takes another', async () => {
  const shop = await openShop()
  await shop.cluster.powerOff(1)
  const { exit, output } = await shop.run('data restore --yes db m2')
  expect([exit, output]).toEqual([1, expect.stringContaining('the machine with its data was lost')])
  await shop.succeed(`${commandIn(output, 'data restore')} --yes`)
  expect(served(shop)).toEqual([expect.stringMatching(/m[13]: rows 1/)])
})

it('a unit that starts after the pause of its backup is no problem, although its first probes fail', async () => {
  const { world, cluster, succeed, run } = await openShop(`${database}HealthCheck=exec /bin/ready\n`)
  const { systemd, failCheck } = cluster.machine(1)
  systemd.slowStart(job)
  systemd.elapse('fleet-backup-db.timer')
  cluster.machine(1).backups.begunPauses.add(job)
  const resume = systemd.pause(['db.service'], () => undefined)
  await advance(world, 1000)
  failCheck('db.service', 'the database is starting up')
  resume()
  await advance(world, 3000)
  expect(await succeed('status')).toContain('in progress: db.service: backup')
  systemd.finishStart(job)
  await advance(world, 1000)
  expect(await succeed('status')).toContain('in progress: db.service: backup')
  await advance(world, 25_000)
  expect(await run('status')).toMatchObject({ exit: 1, output: expect.stringContaining('starting up') })
})

it('a unit that is down while its backup runs is paused only from the moment when the backup says so', async () => {
  const { world, cluster } = await openShop()
  const { systemd, backups } = cluster.machine(1)
  const reason = async () => (await cluster.client.getState('db.service'))?.report?.reason?.kind
  systemd.slowStart(job)
  systemd.elapse('fleet-backup-db.timer')
  const startAgain = systemd.pause(['db.service'], () => undefined)
  await advance(world, 5000)
  expect(await reason()).toBe('stopped')
  startAgain()
  await advance(world, 3000)
  backups.begunPauses.add(job)
  systemd.pause(['db.service'], () => undefined)
  await advance(world, 3000)
  expect(await reason()).toBe('paused')
  // The agent may learn that the unit starts again only after the run has written its result.
  backups.begunPauses.delete(job)
  systemd.elapse('fleet-backup-db.timer')
  await advance(world, 3000)
  expect(await reason()).toBe('paused')
})

it('a restore waits for the pause of a backup that the new home makes up for at once', async () => {
  const shop = await openShop(database.replace('BackupPauseSec=30', 'BackupPauseSec=300'))
  const { world, cluster, succeed } = shop
  await cluster.powerOff(1)
  await advance(world, 30_000)
  const { systemd, backups } = cluster.machine(2)
  systemd.slowStart(job)
  world.meanwhile = () => {
    if (served(shop).length === 0 || backups.begunPauses.has(job)) return
    systemd.elapse('fleet-backup-db.timer')
    backups.begunPauses.add(job)
    // Longer than any ReadyTimeoutSec= of the set, and within BackupPauseSec=.
    void cluster.clock.sleep(140_000).then(systemd.pause(['db.service'], () => undefined))
  }
  await succeed('data restore --yes db m3')
  expect([backups.begunPauses.has(job), served(shop)]).toEqual([true, [expect.stringContaining('m3: rows')]])
})

it.each(['move --with-data db m3', 'data restore db'])(
  '"%s" names a job on another machine that needs the unit, and waits for it even if the unit is not ready',
  async (line) => {
    const shop = await openShop(`${database}HealthCheck=exec /bin/ready\n`)
    const { world, cluster, succeed, backup, until } = shop
    world.files.set('shop/sum.service', serviceText('Type=oneshot', `StartAfter=db.service\nMachineID=${first}`))
    world.files.set('shop/sum.timer', '[Timer]\nOnCalendar=daily\n')
    await succeed('apply --yes shop/')
    const { systemd } = cluster.machine(0)
    // No unit of the set serves then, so only the job calls for a step.
    await succeed('stop --yes fleet-backup-db.timer')
    systemd.slowStart('sum.service')
    systemd.elapse('sum.timer')
    cluster.machine(1).failCheck('db.service', 'too many connections')
    await until(async () => (await cluster.client.getState('db.service'))?.report?.health?.status === 'failing')
    expect(await succeed(`${line} --dry-run`)).toContain('The job sum.service is running on m1. The change waits')
    await shop.run(`${line} --yes --timeout 15`)
    expect((await backup())?.transfer?.phase).toBe('admission')
    systemd.refuse('sum.timer')
    systemd.activate('sum.timer')
    systemd.finishStart('sum.service')
    await advance(world, 5000)
    expect((await backup())?.transfer?.phase, 'while the timer cannot be stopped').toBe('admission')
    systemd.allow('sum.timer')
    await until(async () => (await backup())?.transfer?.phase === 'done')
  },
)

it('the data commands say that an application is being destroyed, and how to get it back', async () => {
  const shop = await openShop()
  const { world, cluster, run, succeed, until } = shop
  const { systemd } = cluster.machine(1)
  systemd.slowStop('db.service')
  await cluster.client.destroyApplication('shop', { hasBackupPassword: true })
  await advance(world, 3000)
  for (const line of ['data backup db', 'data restore --yes db', 'data cancel --yes db', 'move --with-data --yes db'])
    expect(await run(line), line).toMatchObject({ exit: 1, output: expect.stringContaining('shop is being destroyed') })
  systemd.finishStop('db.service')
  await until(async () => (await cluster.client.listApplications()).length === 0)
  await succeed('secret set --yes shop/restic.env', 'RESTIC_REPOSITORY=/mnt/backup\nRESTIC_PASSWORD=sesame-sesame\n')
  await succeed('apply --yes --restore shop/')
  expect(served(shop)).toEqual([expect.stringContaining('rows 1')])
})

it('a program backs up, moves and restores data', async () => {
  const shop = await openShop()
  const { cluster, disk } = shop
  const { wait, clock, client } = cluster
  const ops = createFleetOps(client, { clock })
  const saved = await wait(ops.backUp('db'))
  disk.set(place, 'rows 3')
  await expect(wait(ops.moveWithData('db', { to: second }))).rejects.toMatchObject({ code: 'fleet-ops/refused' })
  await wait(ops.moveWithData('db', { to: third }))
  expect([served(shop), await ops.listData()]).toMatchObject([['m3: rows 3'], [{ name: place, machine: third }]])
  await wait(ops.restore('db', { snapshot: saved.id }))
  expect(served(shop)).toEqual(['m3: rows 2'])
  cluster.machine(2).backups.faults.set('live', broken)
  await expect(wait(ops.drain([third], { movesData: true }))).rejects.toMatchObject({
    code: 'fleet-ops/transfer-failed',
  })
})

it('machine revoke names the snapshots of that machine, and not those of another home', async () => {
  const { cluster, succeed } = await openShop()
  await succeed('move --yes --with-data db m3')
  await succeed('data backup db')
  async function revoke(machineId: string): Promise<string | undefined> {
    const certificates = [
      { machineId, role: 'agent', notAfter: '2030-01-01', isOverdue: false, hasCurrentCrl: true } as const,
    ]
    const world = worldAround(cluster, {
      ...cluster.client,
      authority: async () => ({ fingerprint: '', isRotating: false, revoking: [], certificates }),
      revokeMachine: async () => 'done',
    })
    const { stderr } = await fleetctlIn(world, ['machine', 'revoke', '--yes', '--timeout', '1', machineId])
    return /they may be forged.*\n {2}db\.service: (.*)/.exec(stderr)?.[1]
  }
  expect([await revoke(first), await revoke(second), await revoke(third)]).toEqual([
    undefined,
    '00000003 00000001',
    '00000004',
  ])
})
