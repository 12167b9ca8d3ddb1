/** Forged snapshots, and units that shape their own directories. A directory with the mode 777 stands for another user's. */
import { execFileSync } from 'node:child_process'
import {
  chmodSync,
  constants,
  lchownSync,
  lstatSync,
  mkdirSync,
  type PathLike,
  readdirSync,
  readlinkSync,
  renameSync,
  rmSync,
  symlinkSync,
} from 'node:fs'
import { basename, dirname } from 'node:path'
import type { BackedUpPlace } from '@cluster/rollout'
import type { FakeNode } from '@cluster/testing/support/backup-world'
import { createWorld, cutPowerInSwap, type Machine } from '@cluster/testing/support/backup-world'
import { assert, describe, expect, it, onTestFinished, vi } from 'vitest'

vi.mock('node:fs', { spy: true })

const top = '/run/fleet-data/state/db'
const keys = { '/var/lib/fleet/machine.agekey': 'secret', '/etc/systemd/system/': '' }
const link = (content: string): FakeNode => ({ type: 'symlink', content })
const refusal = (text: string) => ({ failure: { text: expect.stringContaining(text) } })
const pathPlace = (path: string): BackedUpPlace => ({ place: { kind: 'path', path }, excludes: [] })
const stagingIn = (machine: Machine, directory: string): readonly string[] =>
  readdirSync(machine.path(directory)).flatMap((name) =>
    name.startsWith('.fleet-restore-') ? machine.path(`${directory}/${name}`) : [],
  )

/** A backup of /var/lib/db, to which a holder of the password has added these entries. */
async function forge(nodes: Readonly<Record<string, FakeNode>>, place: Partial<BackedUpPlace> = {}) {
  const world = createWorld({ places: [{ place: { kind: 'state', name: 'db' }, excludes: [], ...place }] })
  const home = world.machine('node1', { ...keys, '/var/lib/db/rows': 'old' })
  await home.backup()
  const [snapshot] = world.repository.snapshots
  assert(snapshot)
  if ('' in nodes) snapshot.nodes.clear()
  for (const [name, node] of Object.entries(nodes))
    snapshot.nodes.set(name.startsWith('/') ? name : `${top}/${name}`.replace(/\/$/, ''), node)
  return { ...world, snapshot, home, other: world.machine('node2', keys) }
}

describe('a forged snapshot', () => {
  it.each([
    ['a link', link('/var/lib/fleet'), 'state:db is a link'],
    ['a file', { type: 'file' } as const, 'state:db is not a directory'],
  ])('is refused before anything changes if its place is %s', async (_, node, text) => {
    const { home, other, snapshot } = await forge({ '': node })
    expect(await home.task({ action: 'stage' })).toMatchObject(refusal(text))
    expect(await other.task({ action: 'verify', snapshot: { id: snapshot.id, atMs: 0 } })).toMatchObject(refusal(text))
    // A move stages nothing before its last task.
    expect(await other.task({ action: 'install', snapshot: { id: snapshot.id, atMs: 0 } })).toMatchObject(refusal(text))
    expect([home.read('/var/lib/db'), stagingIn(home, '/var/lib')]).toEqual([{ rows: 'old' }, []])
    expect(readdirSync(other.path('/var/lib'))).toEqual(['fleet'])
  })

  it('is not verified if a directory above its place is a link', async () => {
    const { other, snapshot } = await forge({})
    snapshot.nodes.clear()
    snapshot.nodes.set('/run/fleet-data/state', link('/var/lib'))
    const verified = await other.task({ action: 'verify', snapshot: { id: snapshot.id, atMs: 0 } })
    expect(verified).toMatchObject(refusal('has no files of state:db'))
  })

  it('is restored only by its ID if it is dated in the future', async () => {
    const { other, snapshot } = await forge({})
    Object.assign(snapshot, { time: '2999-01-01T00:00:00Z' })
    expect(await other.task({ action: 'stage' })).toMatchObject(refusal('which is in the future for node2'))
    expect(await other.restore('by-id', snapshot.id)).not.toHaveProperty('failure')
  })

  it('restores nothing outside the places of the set', async () => {
    const { other, snapshot } = await forge({
      '/run/fleet-data/state/fleet/machine.agekey': { type: 'file', content: 'forged' },
    })
    snapshot.paths.push('/run/fleet-data/state/fleet')
    await other.task({ action: 'stage' })
    expect(Object.values(other.read('/var/lib'))).not.toContain('forged')
    await other.restore()
    expect([other.read('/var/lib/db'), other.read('/var/lib/fleet')['machine.agekey']]).toEqual([
      { rows: 'old' },
      'secret',
    ])
  })

  it('loses its setuid and setgid bits, and the result says so; directories keep theirs', async () => {
    const { other } = await forge({
      shared: { type: 'dir', mode: 0o2775 },
      'shared/both': { type: 'file', mode: 0o6755 },
      'shared/gid': { type: 'file', mode: 0o2755 },
      'shared/uid': { type: 'file', mode: 0o4755 },
    })
    const path = other.path('/var/lib/db/shared')
    const files = ['both', 'gid', 'uid'].map((name) => `${path}/${name}`)
    const { stripped } = await other.restore()
    expect(stripped?.toSorted()).toEqual(files.map((file) => `the setuid or setgid bit of ${file}`))
    expect([path, ...files].map((each) => lstatSync(each).mode & 0o7777)).toEqual([0o2775, 0o755, 0o755, 0o755])
  })

  it("loses its devices and file capabilities, and root's links that lead out get another owner", async () => {
    const file: FakeNode = { type: 'file' }
    const links = { out: link('/etc'), up: link('../fleet'), inside: link('rows'), users: link('/etc') }
    const { other } = await forge({ block: file, character: file, whiteout: file, ...links })
    // Only root can create devices and give files away, so lstat pretends. restic.system.test.ts has real ones.
    const pretended: Readonly<Record<string, object>> = {
      block: { mode: constants.S_IFBLK, rdev: 0x800 },
      character: { mode: constants.S_IFCHR, rdev: 0x101 },
      whiteout: { mode: constants.S_IFCHR, rdev: 0 },
      ...{ out: { uid: 0 }, up: { uid: 0 }, inside: { uid: 0 }, users: { uid: 1000 } },
    }
    const real = await vi.importActual<typeof import('node:fs')>('node:fs')
    const pretend = (path: PathLike, options?: { throwIfNoEntry?: boolean }) => {
      const status = real.lstatSync(path, options)
      return status && Object.assign(status, pretended[basename(String(path))])
    }
    const owners = new Map<string, number>()
    vi.mocked(lstatSync).mockImplementation(pretend as typeof lstatSync)
    vi.mocked(lchownSync).mockImplementation((path, uid) => void owners.set(basename(String(path)), uid))
    onTestFinished(() => {
      for (const mocked of [lstatSync, lchownSync]) vi.mocked(mocked).mockReset()
    })
    const path = other.path('/var/lib/db')
    const { stripped } = await other.restore()
    expect(stripped?.toSorted()).toEqual([`the device ${path}/block`, `the device ${path}/character`])
    expect(readdirSync(path).sort()).toEqual(['inside', 'out', 'rows', 'up', 'users', 'whiteout'])
    expect(Object.keys(links).filter((name) => owners.get(name) === 65_534)).toEqual(['out', 'up'])
    // A chown that keeps the owner clears the capabilities of a file.
    expect(owners.get('rows')).toBe(-1)
  })

  it('loses its named pipes and sockets, and the result says so', async () => {
    const { other } = await forge({ env: { type: 'file' }, socket: { type: 'file' } })
    // The fake repository has no such entries, so lstat pretends. restic.system.test.ts has a real pipe.
    const modes: Readonly<Record<string, number>> = { env: constants.S_IFIFO, socket: constants.S_IFSOCK }
    const real = await vi.importActual<typeof import('node:fs')>('node:fs')
    const pretend = (path: PathLike, options?: { throwIfNoEntry?: boolean }) => {
      const status = real.lstatSync(path, options)
      return status && Object.assign(status, { mode: modes[basename(String(path))] ?? status.mode })
    }
    vi.mocked(lstatSync).mockImplementation(pretend as typeof lstatSync)
    onTestFinished(() => void vi.mocked(lstatSync).mockReset())
    const path = other.path('/var/lib/db')
    const { stripped } = await other.restore()
    expect(stripped?.toSorted()).toEqual([`the named pipe ${path}/env`, `the socket ${path}/socket`])
    expect(readdirSync(path)).toEqual(['rows'])
  })

  it.each([
    ['an absolute link', { conf: link('/var/lib/fleet') }],
    ['a relative link', { conf: link('../fleet') }],
    ['a link at its end', { conf: { type: 'dir' }, 'conf/env': link('/etc/shadow') }],
    ['a chain of links', { conf: link('next'), next: link('/var/lib/fleet') }],
    ['a link that only seems to stay inside', { here: link('.'), conf: link('here/../fleet') }],
    ['a link to a name that is not UTF-8', { conf: link('\ufffd') }],
    ['a link into an excluded path', { conf: link('cache') }],
    ['a loop', { conf: link('conf') }],
  ] as const)('is refused if a path that root follows for the units leaves the place by %s', async (_, nodes) => {
    const { other, snapshot } = await forge(nodes, { followed: ['conf/env'], excludes: ['cache'] })
    const verified = await other.task({ action: 'verify', snapshot: { id: snapshot.id, atMs: 0 } })
    for (const result of [verified, await other.restore()])
      expect(result).toMatchObject(refusal('root would follow it when the units start'))
  })

  it.each([
    ['conf/*.env', { 'conf/a.env': link('/etc/shadow') }],
    ['conf/a?env', { 'conf/a.env': link('/etc/shadow') }],
    ['conf/[a-z].env', { 'conf/a.env': link('/etc/shadow') }],
    ['conf/\\a.env', { 'conf/a.env': link('/etc/shadow') }],
    ['*/env', { 'conf/env': link('/etc/shadow') }],
    ['conf/*.env', { conf: link('/etc') }],
    ['conf/*.env', { conf: link('real'), 'real/a.env': link('/etc/shadow') }],
    ['conf/*.env', { 'conf/\ufffd.env': link('rows') }],
  ] as const)('is refused if the wildcard in %s may lead root out of the place: %j', async (pattern, nodes) => {
    const { other } = await forge(nodes, { followed: [pattern] })
    expect(await other.restore()).toMatchObject(refusal('in the snapshot, '))
  })

  it('keeps the links that a wildcard does not match, or that stay inside', async () => {
    const nodes = { python: link('/usr/bin/python3'), 'a.env': link('rows') }
    const { other } = await forge(nodes, { followed: ['*.env', 'absent/*'] })
    expect(await other.restore()).not.toHaveProperty('failure')
  })

  it('may have such a link once the administrator has made it on this machine', async () => {
    const { other } = await forge({ conf: link('/mnt/conf') }, { followed: ['conf'] })
    other.write({ '/var/lib/db/': '' })
    symlinkSync('/mnt/conf', other.path('/var/lib/db/conf'))
    expect(await other.restore()).not.toHaveProperty('failure')
  })

  it('keeps links that stay inside, and those that only the units follow', async () => {
    const links = { conf: 'releases/2', 'releases/2': '../releases/1', python: '/usr/bin/python3' }
    const nodes = Object.fromEntries(Object.entries(links).map(([name, target]) => [name, link(target)]))
    const { other } = await forge(nodes, { followed: ['conf/env'] })
    expect(await other.restore()).not.toHaveProperty('failure')
    expect(Object.keys(links).map((name) => readlinkSync(other.path(`/var/lib/db/${name}`)))).toEqual(
      Object.values(links),
    )
  })
})

describe('a unit that owns the directory above the staging directory', () => {
  /** Renames the staging directory, and puts one in its place whose copy is a link to the units of systemd. */
  function exchange(machine: Machine, mode: number): void {
    const [staging = ''] = stagingIn(machine, '/var/lib/db')
    renameSync(staging, machine.path('/var/lib/db/taken'))
    mkdirSync(dirname(staging + top), { recursive: true })
    symlinkSync(machine.path('/etc/systemd/system'), staging + top)
    chmodSync(staging, mode)
  }

  it('cannot redirect what root writes while the snapshot is fetched', async () => {
    const { home, repository } = await forge({})
    home.mount('/var/lib/db')
    repository.before = (operation) => operation === 'restore' && exchange(home, 0o777)
    expect(await home.restore()).toMatchObject(refusal('was moved or replaced during the restore'))
    expect([home.read('/etc'), readdirSync(home.path('/var/lib/db'))]).toEqual([{}, ['rows']])
  })

  it.each([
    ['its own', 0o777, {}],
    ["one that looks like root's", 0o700, refusal('state:db is a link')],
  ])('cannot have a copy installed that it has put there after the check, in %s', async (_, mode, outcome) => {
    const { home } = await forge({})
    home.mount('/var/lib/db')
    const { snapshot } = await home.task({ action: 'stage' })
    assert(snapshot)
    exchange(home, mode)
    const result = await home.task({ action: 'install', snapshot })
    expect([result, 'failure' in result]).toMatchObject([outcome, 'failure' in outcome])
    expect([home.read('/etc'), home.read('/var/lib/db')['rows']]).toEqual([{}, 'old'])
  })

  it('cannot redirect the renames of a swap that continues after a power cut', async () => {
    const { machine } = createWorld({ places: [pathPlace('/srv/app/data')] })
    const home = machine('node1', { '/srv/app/data/rows': 'old', '/etc/data/file': 'of root' })
    await home.backup()
    const { snapshot } = await home.task({ action: 'stage' })
    assert(snapshot)
    cutPowerInSwap(0)
    expect(await home.task({ action: 'install', snapshot })).toMatchObject(refusal('the power has failed'))
    renameSync(home.path('/srv/app'), home.path('/srv/away'))
    symlinkSync(home.path('/etc'), home.path('/srv/app'))
    execFileSync('cp', ['-a', ...stagingIn(home, '/srv/away'), home.path('/etc')])
    const before = home.read('/etc')
    expect(await home.task({ action: 'install', snapshot })).toHaveProperty('failure')
    expect(home.read('/etc')).toEqual(before)
  })
})

describe('a place', () => {
  /** The failures of each way in, after `shape` has changed a machine that has a good backup. */
  async function attemptAll(places: readonly BackedUpPlace[], shape: (machine: Machine) => void) {
    const { machine, repository } = createWorld({ places })
    const files = Object.fromEntries(places.map(({ place }) => [`${place.kind === 'path' && place.path}/rows`, '']))
    const { snapshot } = await machine('node1', files).backup()
    assert(snapshot)
    const other = machine('node2', { ...keys, '/srv/app/rows': '', '/mnt/disk/rows': '' })
    shape(other)
    const results = [await other.backup(), await other.task({ action: 'live' }), await other.task({ action: 'stage' })]
    for (const action of ['check', 'final', 'install'] as const)
      results.push(await other.task({ action, snapshot, id: action }))
    expect(JSON.stringify(repository.snapshots.map(({ nodes }) => [...nodes]))).not.toContain('secret')
    return [...new Set(results.map(({ failure }) => failure?.text.replaceAll(other.root, '')))]
  }
  const data = [pathPlace('/srv/app/data')]
  const linkTo = (target: string) => (machine: Machine) =>
    symlinkSync(machine.path(target), machine.path('/srv/app/data'))

  it("is used behind root's link to another disk", async () => {
    expect(await attemptAll(data, linkTo('/mnt/disk'))).toEqual([undefined])
  })

  it.each(['/srv/app', '/srv'])('is refused behind a link if another user can write to %s', async (directory) => {
    const failures = await attemptAll(data, (machine) => {
      linkTo('/mnt/disk')(machine)
      chmodSync(machine.path(directory), 0o777)
    })
    expect(failures).toEqual([expect.stringContaining('/srv/app/data is a link that a unit or a user other than root')])
  })

  it('is refused behind a link inside another place of its set, which the root of a container can make', async () => {
    const failures = await attemptAll([pathPlace('/srv/app'), pathPlace('/data')], (machine) => {
      linkTo('/mnt/disk')(machine)
      symlinkSync(machine.path('/srv/app/data'), machine.path('/data'))
    })
    expect(failures).toEqual([expect.stringContaining('/srv/app/data is a link that a unit or a user other than root')])
  })

  it.each([
    '/var/lib/fleet',
    '/var/lib/fleet/trust',
    '/var/lib/fleet/files',
    '/var/lib/fleet/files/site.state',
    '/var/lib/kvd/data',
    '/etc/fleet',
    '/etc/kvd',
    '/etc/flanneld',
    '/var/cache/cluster',
    '/var/cache/fleet-data',
  ])("is refused if it leads to %s, even by root's link", async (target) => {
    expect(await attemptAll(data, linkTo(target))).toEqual([expect.stringContaining('which belongs to the cluster')])
  })

  it("is refused if fleetd's directory has been moved into it", async () => {
    const failures = await attemptAll([pathPlace('/srv/app')], ({ path }) => {
      renameSync(path('/var/lib/fleet'), path('/srv/app/fleet'))
      symlinkSync(path('/srv/app/fleet'), path('/var/lib/fleet'))
    })
    expect(failures).toEqual(['path:/srv/app contains /srv/app/fleet, which belongs to the cluster'])
  })

  it('may be a folder that Quadlet files have shipped', async () => {
    const path = '/var/lib/fleet/files/site/data'
    expect(await attemptAll([pathPlace(path)], ({ write }) => write({ [`${path}/rows`]: '' }))).toEqual([undefined])
  })

  it('is saved as it was opened, even if a link takes its name during the pass', async () => {
    const { machine, repository } = createWorld({ mode: 'live' })
    const home = machine('node1', { ...keys, '/var/lib/db/rows': 'old' })
    repository.before = (operation) => {
      if (operation !== 'save') return
      renameSync(home.path('/var/lib/db'), home.path('/var/lib/away'))
      symlinkSync(home.path('/var/lib/fleet'), home.path('/var/lib/db'))
    }
    await home.backup()
    expect([...(repository.snapshots[0]?.nodes.keys() ?? [])]).toEqual([top, `${top}/rows`])
  })

  it('of a dynamic user is saved and replaced behind the link that systemd has made', async () => {
    const home = createWorld().machine('node1', { '/var/lib/private/db/rows': 'old' })
    symlinkSync('private/db', home.path('/var/lib/db'))
    await home.backup()
    rmSync(home.path('/var/lib/private/db'), { recursive: true })
    await home.restore()
    expect([readlinkSync(home.path('/var/lib/db')), home.read('/var/lib/private')]).toEqual([
      'private/db',
      { 'db/rows': 'old' },
    ])
  })
})
