import { once } from 'node:events'
import { chmodSync, existsSync, mkdirSync, renameSync, rmSync, statSync, symlinkSync } from 'node:fs'
import type { BackupSet } from '@cluster/rollout'
import { createWorld } from '@cluster/testing/support/backup-world'
import { assert, expect, it, onTestFinished, vi } from 'vitest'

vi.mock('node:fs', { spy: true })

const copy = '/var/lib/db/.fleet-copy'
const state = (name: string, excludes: string[] = []) => ({ place: { kind: 'state', name }, excludes }) as const

/** A database whose files are torn while it runs, and whose command copies it whole. */
function createDatabase(files: Readonly<Record<string, string>> = {}, changes: Partial<BackupSet> = {}) {
  const world = createWorld({ mode: 'live', commands: [{ unit: 'db.service', command: 'dump' }], ...changes })
  const home = world.machine('node1', { '/var/lib/db/a.db': 'torn', '/var/lib/db/a.db-wal': 'log', ...files })
  const dump = (): number => {
    home.write({ [`${copy}/a.db`]: 'consistent' })
    return 0
  }
  home.units.programs.set('dump', dump)
  return { ...world, home, dump, other: world.machine('node2') }
}

it('a restore gives the copy and no live file of its place, and the other places as they were', async () => {
  const { home, other } = createDatabase({ '/var/lib/pages/a': 'page' }, { places: [state('db'), state('pages')] })
  chmodSync(home.path('/var/lib/db'), 0o750)
  expect((await home.backup()).failure).toBeUndefined()
  expect(home.units.events).toEqual(['exec db.service'])
  expect([copy, '/var/lib/pages/.fleet-copy'].map(home.path).filter(existsSync)).toEqual([])
  await other.restore()
  expect([other.read('/var/lib/db'), other.read('/var/lib/pages')]).toEqual([{ 'a.db': 'consistent' }, { a: 'page' }])
  expect(statSync(other.path('/var/lib/db')).mode & 0o777).toBe(0o750)
})

it('a move brings the stopped files, and not the copy that a killed backup has left', async () => {
  const { home, other, repository } = createDatabase({ [`${copy}/a.db`]: 'old' })
  repository.exists = true
  const live = await home.task({ action: 'live' })
  assert(live.snapshot)
  home.write({ '/var/lib/db/a.db': 'last row' })
  await home.task({ action: 'final', snapshot: live.snapshot })
  await other.restore()
  expect([other.read('/var/lib/db'), home.units.events]).toEqual([{ 'a.db': 'last row', 'a.db-wal': 'log' }, []])
})

it('a command that writes nothing fails the backup, also beside the copy of an earlier one', async () => {
  const { home, repository } = createDatabase({ [`${copy}/a.db`]: 'old' })
  home.units.programs.set('dump', () => 0)
  expect((await home.backup()).failure?.text).toContain('has written nothing into .fleet-copy of state:db')
  expect(repository.snapshots).toEqual([])
})

it('a failed command fails the backup with its last line, and its copy is deleted', async () => {
  const { home, dump, repository } = createDatabase()
  home.units.programs.set('dump', (print) => {
    print('disk full')
    print('cleaning up')
    return dump() + 3
  })
  expect((await home.backup()).failure?.text).toBe(
    'BackupCommand= of db.service has ended with status 3: disk full; cleaning up',
  )
  expect([repository.snapshots, existsSync(home.path(copy))]).toEqual([[], false])
})

it('a command that hangs is ended after BackupPauseSec=', async () => {
  const { home, time, set } = createDatabase()
  home.units.programs.set('dump', async (_, signal) => {
    const aborted = once(signal, 'abort')
    await time.advance(set.pauseMs)
    await aborted
    return 143
  })
  expect((await home.backup()).failure?.text).toContain('has not ended within BackupPauseSec=300')
})

it('a copy that lacks data of its place fails the backup, unless that data is excluded', async () => {
  const files = { '/var/lib/db/uploads/a': 'page', '/var/lib/db/key': 'secret' }
  expect((await createDatabase(files).home.backup()).failure).toMatchObject({
    text: expect.stringContaining('lacks key, uploads'),
    hint: expect.stringContaining('BackupExclude=state:db/key'),
  })
  const { home } = createDatabase(files, { places: [state('db', ['key', 'uploads'])] })
  expect((await home.backup()).failure).toBeUndefined()
})

it.each([
  ...['a-wal', 'a-shm', 'a-journal', 'a.pid', 'a.opts', 'a.lock'].map((name) => [name, true] as const),
  ...['a.log', 'a-wal.db', '.hidden', 'a.lock/inner'].map((name) => [name, false] as const),
])('a copy may lack %s: %s', async (name, isAllowed) => {
  const { failure } = await createDatabase({ [`/var/lib/db/${name}`]: 'text' }).home.backup()
  expect(failure?.text).toEqual(isAllowed ? undefined : expect.stringContaining('lacks'))
})

it.each([
  ['a directory', (path: string) => mkdirSync(path)],
  ['a symbolic link', (path: string) => symlinkSync('a.db', path)],
])('a copy may not lack %s, even one with the name of a lock file', async (_, create) => {
  const { home } = createDatabase()
  create(home.path('/var/lib/db/a.lock'))
  expect((await home.backup()).failure?.text).toContain('lacks a.lock')
})

it('the commands of a set run one after another, and the failure of a later one fails the backup', async () => {
  const commands = [
    { unit: 'db.service', command: 'dump' },
    { unit: 'web.service', command: 'missing' },
  ]
  const { home, repository } = createDatabase({}, { commands })
  expect((await home.backup()).failure?.text).toContain('BackupCommand= of web.service')
  expect([home.units.events, repository.snapshots]).toEqual([['exec db.service', 'exec web.service'], []])
})

it('a copy that has only the directories of its place fails the backup', async () => {
  const { home } = createDatabase({ '/var/lib/pg/15/rows': 'rows' }, { places: [state('pg')] })
  home.units.programs.set('dump', () => {
    home.write({ '/var/lib/pg/.fleet-copy/15/': '' })
    return 0
  })
  expect((await home.backup()).failure?.text).toContain('has only empty directories')
})

it('the command waits until the unit is ready', async () => {
  const { home } = createDatabase()
  expect((await home.backup({ starting: ['db.service'] })).failure?.kind).toBe('not-ready')
  expect(home.units.events).toEqual([])
})

it('the files of a stopped unit are saved as they are, and it stays stopped', async () => {
  const { home, other } = createDatabase({ '/var/lib/db/a.db': 'at rest' })
  home.units.set('db.service', { activeState: 'inactive' })
  expect((await home.backup()).failure).toBeUndefined()
  await other.restore()
  expect([other.read('/var/lib/db'), home.units.events]).toEqual([{ 'a.db': 'at rest', 'a.db-wal': 'log' }, []])
})

it('a stopped unit that is started during the backup is not stopped again, and makes its copy', async () => {
  const { home, other, repository } = createDatabase()
  home.units.set('db.service', { activeState: 'inactive' })
  repository.before = (operation) => operation === 'save' && home.units.set('db.service', { activeState: 'active' })
  expect((await home.backup()).failure).toBeUndefined()
  await other.restore()
  expect([other.read('/var/lib/db'), home.units.events]).toEqual([{ 'a.db': 'consistent' }, ['exec db.service']])
})

it('a stopped unit fails the backup while another one writes the data', async () => {
  const units = ['db.service', 'web.service']
  const { home } = createDatabase({}, { units, writers: units })
  home.units.set('db.service', { activeState: 'inactive' })
  expect((await home.backup()).failure?.hint).toContain('fleetctl start db.service')
  expect(home.units.events).toEqual([])
})

it('a link in place of the copy is neither saved nor followed', async () => {
  const { home, repository } = createDatabase({ '/etc/private/a.db': 'key' })
  const plantLink = (): number => {
    rmSync(home.path(copy), { recursive: true, force: true })
    symlinkSync(home.path('/etc/private'), home.path(copy))
    return 0
  }
  plantLink()
  home.units.programs.set('dump', plantLink)
  expect((await home.backup()).failure?.text).toContain('so it is not followed')
  expect([repository.snapshots, home.read('/etc/private')]).toEqual([[], { 'a.db': 'key' }])
})

it("a directory of root's that the unit renames to the copy does not become the unit's", async () => {
  const { home } = createDatabase({ '/var/lib/db/private/key': 'of root' })
  const real = await vi.importActual<typeof import('node:fs')>('node:fs')
  vi.mocked(mkdirSync).mockImplementation((path, options) => {
    const made = real.mkdirSync(path, options)
    if (String(path).endsWith('/.fleet-copy')) renameSync(home.path('/var/lib/db/private'), home.path(copy))
    return made
  })
  onTestFinished(() => void vi.mocked(mkdirSync).mockReset())
  expect((await home.backup()).failure?.text).toContain('.fleet-copy was replaced')
  expect(home.units.events).toEqual([])
})
