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
  ['leads to a place that is left out', setOf(`${plain}\nReadWritePaths=/var/fast`, 'BackupExclude=/var/fast')],
  ['means a path of a container', setOf('ExecStart=/usr/bin/podman run -v /var/lib/db:/data db')],
])('a link that %s is saved as a link', async (_, set) => {
  const { home, link } = openHome(set)
  link('/var/fast')
  expect((await home.backup()).failure).toBeUndefined()
})
