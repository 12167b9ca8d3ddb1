import { symlinkSync } from 'node:fs'
import { type BackupSet, readBackupSet } from '@cluster/rollout'
import { createWorld, job } from '@cluster/testing/support/backup-world'
import { readOptionsOrEmpty } from '@cluster/unit-file/internal'
import { assert, expect, it } from 'vitest'

const files = {
  '/var/lib/db/base/1': 'rows',
  '/var/lib/db/spaces/': '',
  '/var/fast/1': 'more rows',
  '/usr/local/pgsql/1': 'more rows',
  '/mnt/nfs/1': 'shared',
  ...Object.fromEntries(
    ['/usr/bin/python3', '/usr/local/lib/a', '/etc/ssl/private/key', '/var/log/db/1'].map((path) => [path, '']),
  ),
}

function setOf(service: string, fleet = ''): BackupSet {
  const options = readOptionsOrEmpty(`[Service]\n${service}\n[X-Fleet]\nBackup=daily\n${fleet}\n`)
  const set = readBackupSet('shop', job, [{ name: 'db.service', options, isLaunched: true }])
  assert(set)
  return set
}

const plain = 'ExecStart=/bin/db\nStateDirectory=db'

function openHome(set = setOf(plain)) {
  const { machine, repository } = createWorld(set)
  const home = machine('node1', files)
  home.mount('/mnt/nfs', 'nfs4')
  const link = (target: string, name = 'spaces/16384') =>
    symlinkSync(target.startsWith('/') ? home.path(target) : target, home.path(`/var/lib/db/${name}`))
  return { home, repository, link }
}

it.each(['/var/fast', '/var/fast/1', '../../../fast', '/usr/local/pgsql'])(
  'a link to the data in %s fails the backup before any unit stops',
  async (target) => {
    const { home, repository, link } = openHome()
    link(target)
    const text = expect.stringMatching(/^\/var\/lib\/db\/spaces\/16384 is a link to \/(var\/fast|usr\/local\/pgsql)/)
    expect(await home.backup()).toMatchObject({ failure: { kind: 'link-out', text } })
    expect([home.units.events, repository.snapshots]).toEqual([[], []])
  },
)

it('a link out fails a move, also if it is made after the first pass', async () => {
  const { home, repository, link } = openHome()
  repository.exists = true
  const { snapshot } = await home.task({ action: 'live' })
  assert(snapshot)
  link('/var/fast')
  expect(await home.task({ action: 'final', snapshot })).toMatchObject({ failure: { kind: 'link-out' } })
  expect(await home.task({ action: 'live' })).toMatchObject({ failure: { kind: 'link-out' } })
})

it('both remedies for a link out let the backup succeed', async () => {
  const failing = openHome()
  failing.link('/var/fast')
  const [save, exclude] = (await failing.home.backup()).failure?.hint?.match(/\w+=\S+/g) ?? []
  for (const set of [setOf(`${plain}\n${save}`), setOf(plain, exclude)]) {
    const { home, link } = openHome(set)
    link('/var/fast')
    expect((await home.backup()).failure).toBeUndefined()
  }
})

it.each([
  ...['../base', '/var/lib/db/base/1', '/nowhere', '16384', '/', '/mnt/nfs'],
  ...['/usr/bin/python3', '/usr/local/lib/a', '/etc/ssl/private/key', '/var/log/db'],
])('a link to %s is saved as a link', async (target) => {
  const { home, link } = openHome()
  link(target)
  expect((await home.backup()).failure).toBeUndefined()
})

it.each([
  ...['/opt/db', '/srv/db', '/home/db', '/var/lib/other', '/var/logs', '/usr/local/libdata'].map(
    (target) => [target, 'link-out'] as const,
  ),
  ...['/nix/store', '/snap/db', '/var/cache/db'].map((target) => [target, undefined] as const),
  ...['bin', 'sbin', 'lib64', 'libexec', 'share', 'include', 'etc'].map(
    (name) => [`/usr/local/${name}`, undefined] as const,
  ),
])('with a link to a file in %s, the first pass of a move fails with: %s', async (directory, kind) => {
  const { machine, repository } = createWorld()
  const home = machine('node1', { '/var/lib/db/rows': '', [`${directory}/file`]: '' })
  repository.exists = true
  symlinkSync(home.path(`${directory}/file`), home.path('/var/lib/db/link'))
  expect((await home.task({ action: 'live' })).failure?.kind).toBe(kind)
})

it('a link that leads to a place that is left out is saved as a link', async () => {
  const { home, link } = openHome(setOf(`${plain}\nReadWritePaths=/var/fast`, 'BackupExclude=/var/fast'))
  link('/var/fast')
  expect((await home.backup()).failure).toBeUndefined()
})

const container = (mounts: string) => setOf(`ExecStart=/usr/bin/podman run ${mounts} db`)

it.each(['-v /var/lib/db:/data', '-v /var/lib/db:/data -v /var/lib/db/uploads:/uploads'])(
  'a link out of a directory that only a container uses, with %s, fails the backup until its target is mounted',
  async (mounts) => {
    const [failing, mended] = [openHome(container(mounts)), openHome(container(`${mounts} -v /var/fast:/var/fast`))]
    for (const { link } of [failing, mended]) link('/var/fast', 'uploads')
    const hint = expect.stringContaining('mount /var/fast into the container')
    expect((await failing.home.backup()).failure).toMatchObject({ kind: 'link-out', hint })
    expect((await mended.home.backup()).failure).toBeUndefined()
  },
)

it("a link in a volume of the engine means a container's path, and is saved as a link", async () => {
  const { home } = openHome(container('-v db:/data'))
  symlinkSync(home.path('/var/fast'), home.path(`${home.addVolume('db')}/uploads`))
  expect((await home.backup()).failure).toBeUndefined()
})
