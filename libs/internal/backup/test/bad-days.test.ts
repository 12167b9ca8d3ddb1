/**
 * The rows of "Bad days" in docs/reference/backups.md that the program decides alone. apps/fleetctl/test/bad-days.test.ts has those
 * that need a cluster, and tools/gates/test/bad-days.test.ts binds each row to its tests.
 */
import { chmodSync, renameSync, rmSync, symlinkSync } from 'node:fs'
import type { BackupSet } from '@cluster/rollout'
import { createWorld, cutPowerInSwap, job, type Machine } from '@cluster/testing/support/backup-world'
import { assert, describe, expect, it, vi } from 'vitest'
import { resticRepository } from '../src/adapters/restic.ts'
import { DataFailureError } from '../src/failure.ts'

vi.mock('node:fs', { spy: true })
// restic is installed in no directory of this path.
vi.mock('../src/adapters/command.ts', async (original) => ({ ...(await original<object>()), systemPath: '/nowhere' }))

const [hourMs, dayMs] = [3_600_000, 86_400_000]
const stopAndStart = ['stop db.service', 'start db.service']

/** A home with one good backup, which the next good one would expire. */
async function withBackup() {
  const world = createWorld({ keep: {} })
  const home = world.machine('node1', { '/var/lib/db/rows': 'one' })
  const { snapshot: good } = await home.backup()
  assert(good)
  await world.time.advance(2 * dayMs)
  home.units.events.length = 0
  const completeIds = () => world.repository.snapshots.flatMap(({ id, tags }) => (tags.includes('complete') ? id : []))
  /** Calls `act` when a pass begins while the unit is stopped. */
  function inPause(act: () => unknown): void {
    world.repository.before = (operation) =>
      operation === 'save' && home.units.get('db.service').activeState === 'inactive' && act()
  }
  return { ...world, home, good, completeIds, inPause }
}

it.each([
  ['restic-missing', 'apt-get install restic'],
  ['wrong-password', 'fleetctl secret set shop/restic.env'],
  ['repository-full', 'free space'],
  ['locked', 'unlock --remove-all'],
  ['unreachable', 'check the address'],
] as const)('a backup fails with %s and its remedy, stops nothing, and expires nothing', async (kind, remedy) => {
  const { home, repository, good, completeIds } = await withBackup()
  if (kind !== 'restic-missing') repository.fault = kind
  const { failure } = await home.backup({}, kind === 'restic-missing' ? { repository: resticRepository } : {})
  expect(failure).toMatchObject({ kind, hint: expect.stringContaining(remedy) })
  expect([completeIds(), home.units.events]).toEqual([[good.id], []])
  repository.fault = undefined
  const { snapshot } = await home.backup()
  expect(completeIds()).toEqual([snapshot?.id])
})

it('the new snapshot counts although the deletion of old ones stalls, and a pass that stalls fails', async () => {
  const { home, repository, good, completeIds } = await withBackup()
  const stalled = new DataFailureError({ kind: 'stalled', text: 'restic has made no progress' })
  let reported: unknown
  repository.before = async (operation) => {
    if (operation !== 'forget') return
    reported = await home.jobs.readResult(job)
    throw stalled
  }
  const { snapshot } = await home.backup()
  expect([reported, completeIds()]).toMatchObject([{ snapshot }, [good.id, snapshot?.id]])
  repository.before = (operation) => operation === 'save' && Promise.reject(stalled)
  expect((await home.backup()).failure?.kind).toBe('stalled')
})

it('a backup saves its snapshot and reports that its own stop has killed the unit, but not an earlier timeout', async () => {
  const { home, repository } = await withBackup()
  const { port, set } = home.units
  const restart: typeof port.restart = (names, signal) => {
    set('db.service', { hasTimedOut: true })
    return port.restart(names, signal)
  }
  const { snapshot, failure } = await home.backup({}, { units: { ...port, restart } })
  expect(failure?.text).toContain('db.service did not stop within TimeoutStopSec=')
  expect([repository.snapshots.map(({ id }) => id), home.units.events]).toEqual([[snapshot?.id], stopAndStart])
  for (const state of [
    { activeState: 'activating', subState: 'auto-restart' },
    { activeState: 'failed', subState: 'failed' },
  ]) {
    set('db.service', state)
    expect((await home.backup()).failure).toBeUndefined()
  }
})

type Setup = Awaited<ReturnType<typeof withBackup>>

it.each([
  ['place-missing', ({ home }: Setup) => rmSync(home.path('/var/lib/db'), { recursive: true })],
  ['place-empty', ({ home }: Setup) => rmSync(home.path('/var/lib/db/rows'))],
  ['unreadable-files', ({ repository }: Setup) => repository.unreadable.push('/run/fleet-data/state/db/rows')],
])('after %s, the newest snapshot is still the good one', async (kind, damage) => {
  const setup = await withBackup()
  const { home, good, completeIds } = setup
  damage(setup)
  expect((await home.backup()).failure?.kind).toBe(kind)
  expect([completeIds(), home.units.get('db.service').activeState]).toEqual([[good.id], 'active'])
})

const modes = {
  'BackupMode=stop': { mode: 'stop' },
  'BackupMode=live': { mode: 'live' },
  'BackupCommand=': { mode: 'live', commands: [{ unit: 'db.service', command: 'dump' }] },
} satisfies Record<string, Partial<BackupSet>>

/** A home with a good backup of two data directories. The command copies only the first. */
async function withTwoPlaces(changes: Partial<BackupSet>) {
  const places = ['db', 'wal'].map((name) => ({ place: { kind: 'state', name } as const, excludes: [] }))
  const world = createWorld({ ...changes, places })
  const home = world.machine('node1', { '/var/lib/db/rows': 'one', '/var/lib/wal/log': 'one', '/srv/outside': 'one' })
  home.units.programs.set('dump', () => {
    home.write({ '/var/lib/db/.fleet-copy/rows': 'one' })
    return 0
  })
  const { snapshot: good } = await home.backup()
  assert(good)
  home.units.events.length = 0
  return { ...world, home, good }
}

type TwoPlaces = Awaited<ReturnType<typeof withTwoPlaces>>

describe.each<[string, Partial<BackupSet>, boolean]>([
  ...Object.entries(modes).map(([name, changes]): [string, Partial<BackupSet>, boolean] => [
    `a backup with ${name}`,
    changes,
    false,
  ]),
  ['the final pass of a move', {}, true],
])('%s', (_, changes, isMove) => {
  it.each<[string, (setup: TwoPlaces) => unknown]>([
    ['place-missing', ({ home }) => rmSync(home.path('/var/lib/wal'), { recursive: true })],
    ['place-empty', ({ home }) => rmSync(home.path('/var/lib/wal/log'))],
    ['unreadable-files', ({ repository }) => repository.unreadable.push('/run/fleet-data/state/wal/log')],
    ['link-out', ({ home }) => symlinkSync(home.path('/srv/outside'), home.path('/var/lib/wal/link'))],
    ['no-repository', ({ repository }) => Object.assign(repository, { exists: false })],
  ])('fails with %s beside an intact data directory, and leaves no usable snapshot', async (kind, damage) => {
    const setup = await withTwoPlaces(changes)
    const { home, good, repository } = setup
    const first = isMove ? (await home.task({ action: 'live' })).snapshot : undefined
    damage(setup)
    const { failure } = await (first
      ? home.task({ action: 'final', snapshot: first })
      : home.backup({ mayCreateRepository: false }))
    const usable = repository.snapshots.flatMap(({ id, tags }) => (tags.includes('complete') ? id : []))
    expect([failure?.kind, usable]).toEqual([kind, [good.id]])
  })
})

/** Each wait of the program then takes ten minutes. */
function withLongWaits(home: Machine, advance: (ms: number) => unknown) {
  const { clock } = home.context()
  return { clock: { ...clock, sleep: async (ms: number) => void (await advance(ms >= 200 ? 600_000 : ms)) } }
}

it.each<[keyof typeof modes, 'a unit that is not ready' | 'its step' | 'a job', number | undefined]>([
  ['BackupMode=stop', 'a unit that is not ready', 1],
  ['BackupMode=stop', 'its step', 1],
  ['BackupMode=stop', 'a job', 24],
  ['BackupCommand=', 'a unit that is not ready', 1],
  ['BackupCommand=', 'a job', 24],
  ['BackupMode=live', 'a unit that is not ready', undefined],
  ['BackupMode=live', 'its step', undefined],
  ['BackupMode=live', 'a job', undefined],
])('a backup with %s stops nothing while it waits for %s, and fails after %s hours', async (mode, obstacle, hours) => {
  const { home, time } = await withTwoPlaces({ ...modes[mode], units: ['db.service', 'job.service'] })
  if (obstacle === 'a job') home.units.set('job.service', { isOneshot: true, activeState: 'activating' })
  const orders = {
    starting: obstacle === 'a unit that is not ready' ? ['db.service'] : [],
    awaitsStep: obstacle === 'its step' || undefined,
  }
  const startMs = time.nowMs()
  const { failure } = await home.backup(orders, withLongWaits(home, time.advance))
  const waitedHours = Math.floor((time.nowMs() - startMs) / hourMs)
  expect([failure?.kind, waitedHours, home.units.events]).toEqual([hours && 'not-ready', hours ?? 0, []])
})

it('a restore takes no snapshot of a first pass, not even by its ID', async () => {
  const { home, machine, good } = await withTwoPlaces({})
  const { snapshot: partial } = await home.task({ action: 'live' })
  const other = machine('node2')
  expect((await other.restore('by-id', partial?.id)).failure?.kind).toBe('no-snapshot')
  expect((await other.restore('newest')).snapshot?.id).toBe(good.id)
})

describe.each(['check', 'stage'] as const)('the task %s fails, and changes no file, if the machine', (action) => {
  it.each<[string, string, (machine: Machine) => unknown]>([
    ['lacks the space', 'no-space', ({ disk }) => Object.assign(disk, { freeBytes: 2 ** 20 })],
    ['has a disk mounted inside a data directory', 'place-unsupported', ({ mount }) => mount('/var/lib/wal/disk')],
    ['has a data directory on the network', 'place-unsupported', ({ mount }) => mount('/var/lib/wal', 'nfs4')],
  ])('%s', async (_, kind, prepare) => {
    const { machine, good } = await withTwoPlaces({})
    const other = machine('node2', { '/var/lib/wal/disk/own': 'kept' })
    prepare(other)
    const { failure } = await other.task(
      action === 'check' ? { action, snapshot: good } : { action, wanted: undefined },
    )
    expect([failure?.kind, other.read('/var/lib/wal')]).toEqual([kind, { 'disk/own': 'kept' }])
  })
})

it('a restore needs room for all places that share a disk', async () => {
  const { home, machine } = await withTwoPlaces({ mode: 'live' })
  const mebibyte = 2 ** 20
  home.write({ '/var/lib/db/rows': 'x'.repeat(mebibyte), '/var/lib/wal/log': 'x'.repeat(mebibyte) })
  const { snapshot } = await home.backup()
  assert(snapshot)
  const other = machine('node2')
  const failureWith = async (mebibytes: number) => {
    other.disk.freeBytes = mebibytes * mebibyte
    return (await other.task({ action: 'check', snapshot })).failure?.kind
  }
  // 16 MiB stay free.
  expect([await failureWith(17.5), await failureWith(18.5)]).toEqual(['no-space', undefined])
})

it.each<[string, (path: string) => void]>([
  ['its mode', (path) => chmodSync(path, 0o400)],
  ['its name', (path) => renameSync(path, `${path}.1`)],
])('a file of the second place with a change of %s ends the way back of a transfer', async (_, change) => {
  const { machine, good } = await withTwoPlaces({ mode: 'live' })
  const other = machine('node2')
  await other.restore()
  const compare = async () => (await other.task({ action: 'compare', snapshot: good })).failure?.kind
  expect(await compare()).toBeUndefined()
  change(other.path('/var/lib/wal/log'))
  expect(await compare()).toBe('failed')
})

it.each(['tmpfs', 'nfs4'])('a backup fails if all data is on %s, and saves no empty snapshot', async (type) => {
  const { machine, repository } = createWorld()
  const home = machine('node1', { '/var/lib/db/rows': 'one' })
  home.mount('/var/lib/db', type)
  expect([(await home.backup()).failure?.kind, repository.snapshots]).toEqual(['place-unsupported', []])
})

it('a place that has lost its files before the first backup is neither saved nor moved', async () => {
  const { machine, repository } = createWorld()
  const home = machine('node1', { '/var/lib/db/rows': 'one' })
  rmSync(home.path('/var/lib/db/rows'))
  const filled = ['state:db']
  const results = [await home.backup({ filled }), await home.task({ action: 'live', filled })]
  expect([results.map(({ failure }) => failure?.kind), repository.snapshots]).toEqual([
    ['place-empty', 'place-empty'],
    [],
  ])
})

it('a backup waits for a unit that is not ready, and fails after an hour without having stopped it', async () => {
  const { home, time } = await withBackup()
  const startMs = time.nowMs()
  expect((await home.backup({ starting: ['db.service'] })).failure?.kind).toBe('not-ready')
  expect([Math.round((time.nowMs() - startMs) / 60_000), home.units.events]).toEqual([60, []])
  void time.sleep(60_000).then(() => home.order())
  expect(await home.backup({ starting: ['db.service'] })).toHaveProperty('snapshot')
})

it('the units start at BackupPauseSec= while a pass still hangs, and the backup has failed', async () => {
  const { home, time, set, good, completeIds, inPause } = await withBackup()
  const states: string[] = []
  inPause(async () => {
    for (const ms of [set.pauseMs - 1, 1]) {
      await time.advance(ms)
      states.push(home.units.get('db.service').activeState)
    }
  })
  expect((await home.backup()).failure?.kind).toBe('pause-limit')
  expect([states, completeIds()]).toEqual([['inactive', 'active'], [good.id]])
})

it('the units start at once if a backup is stopped in its pause', async () => {
  const { home, time, good, completeIds, inPause } = await withBackup()
  const [stop, startMs] = [new AbortController(), time.nowMs()]
  inPause(() => stop.abort(new Error('the backup was stopped')))
  expect((await home.backup({}, { signal: stop.signal })).failure?.text).toBe('the backup was stopped')
  expect([home.units.events, completeIds(), time.nowMs() - startMs < 1000]).toEqual([stopAndStart, [good.id], true])
})

it('a restore of two places continues after a power cut at any rename, and loses no file', async () => {
  const places = ['db', 'wal'].map((name) => ({ place: { kind: 'state', name } as const, excludes: [] }))
  for (const taken of [0, 1, 2, 3]) {
    const home = createWorld({ places, mode: 'live' }).machine('node1', {
      '/var/lib/db/a': 'old',
      '/var/lib/wal/a': 'old',
    })
    const { snapshot } = await home.backup()
    assert(snapshot)
    home.write({ '/var/lib/db/a': 'new', '/var/lib/wal/a': 'new' })
    cutPowerInSwap(taken)
    expect((await home.restore()).failure?.text).toBe('the power has failed')
    rmSync(home.path('/run'), { recursive: true })
    expect((await home.task({ action: 'install', snapshot })).setAside).toHaveLength(2)
    const read = (suffix: string) => ['db', 'wal'].map((name) => home.read(`/var/lib/${name}${suffix}`)['a'])
    expect([...read(''), ...read('.before-restore')]).toEqual(['old', 'old', 'new', 'new'])
  }
})

it('a home that is cut off goes on making backups, which a restore takes only by their ID once the new home has one', async () => {
  const { machine, time } = createWorld({ mode: 'live', keep: {} })
  const [former, present] = [
    machine('node1', { '/var/lib/db/rows': 'stale' }),
    machine('node2', { '/var/lib/db/rows': 'new' }),
  ]
  const cutOff = { confirmedAtMs: time.nowMs() }
  await time.advance(hourMs)
  await present.backup({ confirmedAtMs: time.nowMs() })
  await time.advance(2 * dayMs)
  const { snapshot: stale } = await former.backup(cutOff)
  assert(stale)
  const third = machine('node3')
  await third.restore('newest')
  expect(third.read('/var/lib/db')).toEqual({ rows: 'new' })
  await third.restore('by-id', stale.id.slice(0, 8))
  expect(third.read('/var/lib/db')).toEqual({ rows: 'stale' })
})
