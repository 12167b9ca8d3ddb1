/** `data remove` on real files. */
import { execFileSync } from 'node:child_process'
import { existsSync, symlinkSync, utimesSync } from 'node:fs'
import type { CopyTask, InventoryEntry } from '@cluster/rollout'
import { createWorld, type Machine } from '@cluster/testing/support/backup-world'
import type { DataPlace } from '@cluster/unit-file/internal'
import { expect, it } from 'vitest'
import { runCopyTask } from '../src/index.ts'

const state = (name: string): DataPlace => ({ kind: 'state', name })
const path = (path: string): DataPlace => ({ kind: 'path', path })
const volume: DataPlace = { kind: 'volume', name: 'db', engine: 'docker', client: 'docker' }

/** Asks for the deletion of all that the machine lists for an entry, and of `more`. Gives what stays. */
async function removeAll(
  machine: Machine,
  entry: InventoryEntry,
  used: readonly DataPlace[] = [],
  more: readonly string[] = [],
) {
  const task: CopyTask = {
    entries: [entry],
    inUse: used.map((place) => ({ unit: 'other.service', place })),
    remove: [],
  }
  const { copies } = await runCopyTask(machine.context(), task)
  return (await runCopyTask(machine.context(), { ...task, remove: [...copies.map((copy) => copy.path), ...more] }))
    .copies
}

it('lists a place and what restores have set aside, with their sizes, and deletes only the paths that are named', async () => {
  const names = ['db', 'db.before-restore', 'db.before-restore.1', 'db.before-restore-mine', 'db2']
  const machine = createWorld().machine(
    'm1',
    Object.fromEntries(names.map((name) => [`/var/lib/${name}/rows`, 'x'.repeat(9000)])),
  )
  const task = { entries: [{ place: state('db') }], inUse: [], remove: ['/var/lib/db.before-restore', '/var/lib/db2'] }
  const { copies } = await runCopyTask(machine.context(), task)
  expect(copies.map(({ path, bytes = 0 }) => [path, bytes >= 9000])).toEqual([
    ['/var/lib/db.before-restore.1', true],
    ['/var/lib/db', true],
  ])
  expect(await removeAll(machine, { place: state('db') })).toEqual([])
  expect(Object.keys(machine.read('/var/lib')).sort()).toEqual(['db.before-restore-mine/rows', 'db2/rows'])
})

it.each([
  ['the same place', state('db')],
  ['a directory inside it', state('db/uploads')],
  ["root's link to it", path('/srv/link')],
])('keeps a place of which a unit uses %s, but not what a restore has set aside', async (_, used) => {
  const machine = createWorld().machine('m1', {
    '/var/lib/db/uploads/a': '',
    '/var/lib/db.before-restore/a': '',
    '/srv/': '',
  })
  symlinkSync(machine.path('/var/lib/db'), machine.path('/srv/link'))
  expect(await removeAll(machine, { place: state('db') }, [used])).toMatchObject([{ usedBy: ['other.service'] }])
  expect(Object.keys(machine.read('/var/lib'))).toEqual(['db/uploads/a'])
})

it.each<[string, DataPlace, readonly string[]]>([
  ['the directory above', state('shop'), ['db', 'db.before-restore']],
  ['the directory above, as a path', path('/var/lib/shop'), ['db', 'db.before-restore']],
  ['a link to the directory above', path('/srv/link'), ['db', 'db.before-restore']],
  ['the place, as a path', path('/var/lib/shop/db'), ['db']],
  ['a directory in the place', state('shop/db/inner'), ['db']],
  ['a directory in what was set aside', state('shop/db.before-restore/inner'), ['db.before-restore']],
  ['a shorter name', state('shop/d'), []],
  ['a longer name', state('shop/db2'), []],
])('keeps exactly the copies that overlap the data of a unit that uses %s', async (_, used, kept) => {
  const machine = createWorld().machine('m1', {
    '/var/lib/shop/db/inner/a': '',
    '/var/lib/shop/db.before-restore/inner/a': '',
    '/var/lib/shop/d/': '',
    '/var/lib/shop/db2/': '',
    '/srv/': '',
  })
  symlinkSync(machine.path('/var/lib/shop'), machine.path('/srv/link'))
  await removeAll(machine, { place: state('shop/db') }, [used])
  const left = ['db', 'db.before-restore'].filter((name) => existsSync(machine.path(`/var/lib/shop/${name}/inner/a`)))
  expect(left).toEqual(kept)
})

it('keeps what a restore has set aside while a unit uses that', async () => {
  const machine = createWorld().machine('m1', { '/var/lib/db.before-restore/a': '' })
  await removeAll(machine, { place: state('db') }, [state('db.before-restore')])
  expect(machine.read('/var/lib')).toEqual({ 'db.before-restore/a': '' })
})

it.each<[string, InventoryEntry, RegExp]>([
  ['/home', { place: path('/home') }, /operating system/],
  ['/etc/ssh', { place: path('/etc/ssh') }, /operating system/],
  ...[
    '/root',
    '/srv',
    '/opt',
    '/mnt',
    '/home/ann',
    '/home/ann/.ssh',
    '/usr/local/pgsql',
    '/var/lib/fleet',
    '/var/lib/fleet/files',
    '/var/lib/fleet/files/shop.state',
    '/var/lib/fleet/files/.set.staging/data',
    `/var/lib/fleet/files/${'a'.repeat(64)}/data`,
    '/var/lib/kvd/data',
    '/var/lib/systemd',
    ...['/media', '/snap', '/root/.ssh', '/var/lib/private'],
    ...['backups', 'cache', 'local', 'mail', 'opt', 'spool', 'tmp'].map((name) => `/var/${name}`),
    ...['apt', 'rpm', 'machines', 'snapd', 'docker', 'containerd', 'containers', 'flannel', 'etcd'].map(
      (name) => `/var/lib/${name}/data`,
    ),
  ].map((directory): [string, InventoryEntry, RegExp] => [directory, { place: path(directory) }, /operating system/]),
  ['/var/lib/films', { place: state('films'), isForeign: true }, /before any unit used it/],
  ['/var/lib/dpkg', { place: state('dpkg') }, /operating system/],
  ['/srv/films', { place: path('/srv/films'), isForeign: true }, /before any unit used it/],
  ['/srv/nfs/a', { place: path('/srv/nfs/a') }, /network file system/],
  ['/srv/outer', { place: path('/srv/outer') }, /mounted inside/],
  ['/srv/bound', { place: volume }, /only mounts/],
])('keeps %s, which a unit only names', async (directory, entry, obstacle) => {
  const machine = createWorld().machine('m1', { [`${directory}/file`]: '' })
  machine.mount('/srv/nfs', 'nfs4')
  machine.mount('/srv/outer/disk')
  machine.volumes.set('db', { kind: 'directory', path: machine.path('/srv/bound') })
  expect(await removeAll(machine, entry)).toMatchObject([{ obstacle: expect.stringMatching(obstacle) }])
  expect(machine.read(directory)).toEqual({ file: '' })
})

it.each(['shop', 'shop/data'])('deletes the data of a relative mount, in /var/lib/fleet/files/%s', async (name) => {
  const directory = `/var/lib/fleet/files/${name}`
  const machine = createWorld().machine('m1', { [`${directory}/rows`]: '', [`${directory}.before-restore/rows`]: '' })
  expect(await removeAll(machine, { place: path(directory) })).toEqual([])
  expect([directory, `${directory}.before-restore`].filter((each) => existsSync(machine.path(each)))).toEqual([])
})

it('keeps what a restore has set aside of a path that had files before', async () => {
  const machine = createWorld().machine('m1', { '/srv/up.before-restore/theirs': '' })
  await removeAll(machine, { place: path('/srv/up'), isForeign: true })
  expect(machine.read('/srv')).toEqual({ 'up.before-restore/theirs': '' })
})

it.each([
  ['is on a network file system', '/srv', 'nfs4'],
  ['has a disk mounted inside it', '/srv/up.before-restore/disk', 'ext4'],
])('keeps what a restore has set aside if that %s', async (_, mount, type) => {
  const machine = createWorld().machine('m1', { '/srv/up.before-restore/disk/rows': '' })
  machine.mount(mount, type)
  await removeAll(machine, { place: path('/srv/up') })
  expect(machine.read('/srv')).toEqual({ 'up.before-restore/disk/rows': '' })
})

it('follows no link in a place or beside it', async () => {
  const machine = createWorld().machine('m1', { '/var/lib/db/': '', '/srv/other/file': '' })
  for (const link of ['/var/lib/db/link', '/var/lib/db.before-restore'])
    symlinkSync(machine.path('/srv/other'), machine.path(link))
  expect(await removeAll(machine, { place: state('db') })).toEqual([])
  expect([existsSync(machine.path('/var/lib/db')), machine.read('/srv')]).toEqual([false, { 'other/file': '' }])
})

it.each([
  ['is deleted too', { entries: [{ place: path('/srv/app') }] }],
  ['a unit uses', { inUse: [{ unit: 'web.service', place: path('/srv/app') }] }],
  ['the request does not name', { others: [path('/srv/app')] }],
])('follows no link that the root of a container can have made in a place which %s', async (_, outer) => {
  const machine = createWorld().machine('m1', { '/srv/app/': '', '/var/lib/victim/rows': 'rows' })
  symlinkSync(machine.path('/var/lib/victim'), machine.path('/srv/app/uploads'))
  const { entries, ...known } = { entries: [], inUse: [], ...outer }
  const task = { ...known, entries: [{ place: path('/srv/app/uploads') }, ...entries], remove: ['/var/lib/victim'] }
  const { copies } = await runCopyTask(machine.context(), task)
  expect(machine.read('/var/lib')).toEqual({ 'victim/rows': 'rows' })
  expect(copies[0]).toMatchObject({ path: '/srv/app/uploads', obstacle: expect.stringContaining('is a link') })
})

it("deletes a place behind root's link to another disk", async () => {
  const machine = createWorld().machine('m1', { '/mnt/disk/db/rows': '' })
  symlinkSync(machine.path('/mnt/disk/db'), machine.path('/var/lib/db'))
  expect([await removeAll(machine, { place: state('db') }), machine.read('/mnt')]).toEqual([[], {}])
})

it('lists the other places although one has directories too deep to measure', async () => {
  const machine = createWorld().machine('m1', { '/var/lib/deep/': '', '/var/lib/db/rows': '' })
  const cwd = machine.path('/var/lib/deep')
  execFileSync('mkdir', ['-p', 'd/'.repeat(8000)], { cwd })
  const task = { entries: [{ place: state('deep') }, { place: state('db') }], inUse: [], remove: [] }
  const listing = runCopyTask(machine.context(), task).finally(() => execFileSync('rm', ['-r', 'd'], { cwd }))
  expect((await listing).copies.map(({ bytes }) => typeof bytes)).toEqual(['undefined', 'number'])
})

it('empties a mount point, and deletes a volume and the directory of a dynamic user', async () => {
  const files = { '/srv/db/rows': '', '/srv/db/.fleet.before-restore/rows': '', '/var/lib/private/db/rows': '' }
  const machine = createWorld().machine('m1', files)
  machine.mount('/srv/db')
  machine.write({ [`${machine.addVolume('db')}/rows`]: '' })
  for (const place of [path('/srv/db'), state('db'), volume]) expect(await removeAll(machine, { place })).toEqual([])
  expect([machine.read('/'), existsSync(machine.path('/srv/db')), machine.volumes.size]).toEqual([{}, true, 0])
})

it('gives the time of the last write in a copy, and ignores a time in the future', async () => {
  const machine = createWorld().machine('m1', { '/var/lib/db/rows': 'x', '/var/lib/db/future': 'x' })
  const context = machine.context()
  const now = Math.floor(context.clock.nowMs() / 1000)
  for (const [name, seconds] of Object.entries({ '': now - 60, rows: now - 5, future: now + 60 }))
    utimesSync(`${context.host.root}/var/lib/db/${name}`, seconds, seconds)
  const { copies } = await runCopyTask(context, { entries: [{ place: state('db') }], inUse: [], remove: [] })
  expect(copies).toMatchObject([{ modifiedAtMs: (now - 5) * 1000 }])
})
