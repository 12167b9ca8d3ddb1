import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import type { BackupSet } from '@cluster/rollout'
import { describe, expect, it, onTestFinished } from 'vitest'
import { parseServiceStates } from './adapters/systemd.ts'
import { createDataJobs } from './data-jobs.ts'
import { parseResticEnvironment } from './environment-file.ts'
import { classifyResticError } from './failure.ts'
import { jobFiles, writeJson } from './job-files.ts'
import { findObstacle, unitsToRestart } from './pause.ts'
import { hasFiles } from './places.ts'
import { expiredSnapshots, parentFor, type StoredSnapshot, snapshotsOfSet, tagsOf } from './snapshots.ts'
import { mountOf, parseMounts, storageOfVolume, whyNotLocal } from './storage.ts'
import { planSwap, takeSwapStep } from './swap.ts'

const set: BackupSet = {
  application: 'shop',
  unit: 'db.service',
  units: ['db.service', 'dump.service', 'migrate.service', 'web.service'],
  writers: ['db.service', 'migrate.service'],
  places: [{ place: { kind: 'state', name: 'db' }, excludes: [] }],
  excluded: [],
  schedule: 'daily',
  mode: 'stop',
  keep: {},
  pauseMs: 300_000,
}

/** A directory with these files; a name that ends with a slash is a directory. */
function directoryWith(files: Readonly<Record<string, string>>): string {
  const root = realpathSync(mkdtempSync(join(tmpdir(), 'fleet-data-')))
  onTestFinished(() => rmSync(root, { recursive: true }))
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(name.endsWith('/') ? join(root, name) : dirname(join(root, name)), { recursive: true })
    if (!name.endsWith('/')) writeFileSync(join(root, name), text)
  }
  return root
}

const filesIn = (root: string): Record<string, string> =>
  Object.fromEntries(
    readdirSync(root, { recursive: true, encoding: 'utf8' })
      .filter((name) => statSync(join(root, name)).isFile())
      .map((name) => [name, readFileSync(join(root, name), 'utf8')]),
  )

describe('restic.env', () => {
  it('takes every character of a value as it is', () => {
    const text = '# keys\nexport RESTIC_REPOSITORY="/a b"\r\n\nRESTIC_PASSWORD=a #$b"=\nKEY=\'x"\n'
    expect(parseResticEnvironment(text)).toEqual({
      ok: true,
      value: { RESTIC_REPOSITORY: '/a b', RESTIC_PASSWORD: 'a #$b"=', KEY: '\'x"' },
    })
  })

  it.each(['', '_FILE', '_COMMAND'])('takes RESTIC_PASSWORD%s in single quotes', (suffix) =>
    expect(parseResticEnvironment(`RESTIC_REPOSITORY=/a\nRESTIC_PASSWORD${suffix}='a b'`)).toMatchObject({
      value: { [`RESTIC_PASSWORD${suffix}`]: 'a b' },
    }),
  )

  it.each([
    ['RESTIC_REPOSITORY=/a\nhunter2', 'line 2 of restic.env is not KEY=VALUE'],
    ['RESTIC_REPOSITORY=/a\nRESTIC_PASSWORD=', 'restic.env lacks RESTIC_PASSWORD'],
    ['RESTIC_PASSWORD_FILE=/p', 'restic.env lacks RESTIC_REPOSITORY'],
  ])('refuses %j without quoting it', (text, error) => {
    expect(parseResticEnvironment(text)).toEqual({ ok: false, error })
  })
})

describe("restic's errors", () => {
  const opening = (why: string) =>
    `Fatal: unable to open config file: ${why}\nIs there a repository at the following location?\n/timeout`
  const classify = (output: string) =>
    classifyResticError(output.split('\n'), { set, environmentFile: '/run/restic.env', hostName: 'node1' })

  it.each([
    ['no-repository', opening('stat /a/config: no such file or directory')],
    ['no-repository', opening('Stat: The specified key does not exist.')],
    ['unreachable', opening('Head "https://s3/config": dial tcp: lookup s3: no such host')],
    ['unreachable', opening('Stat: Access Denied.')],
    ['unreachable', 'Fatal: unable to open repository at sftp:a: exec: "ssh": executable file not found in $PATH'],
    [
      'unreachable',
      `Stat(<config/>) returned error, retrying after 2s: connection refused\n${opening('context canceled')}`,
    ],
    ['damaged', 'ignoring error for /a: decrypting blob 1f failed: ciphertext verification failed'],
    ['wrong-password', 'Fatal: wrong password or no key found'],
    ['repository-full', 'Save(<data/1>) returned error, retrying after 1s: write /a: no space left on device\nsignal'],
    ['repository-full', 'Fatal: unable to save snapshot: Write: sftp: "Failure" (SSH_FX_FAILURE)'],
    ['locked', 'unable to create lock in backend: repository is already locked exclusively by PID 7 on node2'],
    ['failed', 'Fatal: pack 1234 does not exist'],
  ])('%s: %j', (kind, output) => expect(classify(output).kind).toBe(kind))

  it('a panic is reported by its message, not by the end of its stack', () =>
    expect(classify('panic: nil map\n\ngoroutine 1:\n\truntime/asm_amd64.s:1594').text).toContain('panic: nil map'))

  // A missing repository lets a new unit start empty, and lets a backup create another repository.
  it.each([
    ...['dial tcp', 'no such host', 'i/o timeout', 'no route to host', 'network is unreachable', 'unexpected EOF'],
    ...['refused', 'reset', 'timed out', 'closed'].map((how) => `connection ${how}`),
    ...['502', '503', '504'].map((status) => `unexpected HTTP response (${status})`),
    ...['unable to start the sftp session', 'x509: unknown authority', 'tls: bad certificate'],
  ])('"not found" beside "%s" is no proof that the repository is missing', (cause) =>
    expect(classify(opening(`${cause}: not found`)).kind).toBe('unreachable'),
  )

  it.each([
    ['no-repository', opening('unexpected HTTP response (404)')],
    ['no-repository', opening('Stat: object not found')],
    ['no-repository', 'Fatal: repository does not exist'],
    ['damaged', 'Fatal: pack 1f: hash does not match id'],
    ['damaged', 'Fatal: tree 1f not found in repository'],
    ...['disk quota exceeded', 'Insufficient Storage', 'cap_exceeded', 'XMinioStorageFull', 'storageQuotaExceeded'].map(
      (cause) => ['repository-full', `Fatal: unable to save snapshot: ${cause}`],
    ),
  ])('other backends say %s with %j', (kind, output) => expect(classify(output).kind).toBe(kind))

  it('hides the password in an address', () => {
    expect(classify(opening('Head "http://me:hunter2@a/config": dial tcp')).text).toContain('http://me:***@a/')
  })
})

describe('snapshots', () => {
  const at = (time: string, tags = ['complete'], more?: Partial<StoredSnapshot>): StoredSnapshot => ({
    id: time,
    time: `2030-${time}:00:00Z`,
    hostname: 'shop',
    paths: ['/run/fleet-data/state/db'],
    tags,
    ...more,
  })
  const ids = (snapshots: readonly StoredSnapshot[]) => snapshots.map(({ id }) => id)

  it('a set has those of its application and instance that share a place with it, newest first', () => {
    const all = [
      at('01-01T01'),
      at('01-01T02', ['complete'], { paths: ['/run/fleet-data/state/db', '/run/fleet-data/volume/old'] }),
      at('01-01T03', ['complete'], { hostname: 'wiki' }),
      at('01-01T04', ['complete'], { paths: ['/run/fleet-data/state/other'] }),
      at('01-01T05', ['complete', 'instance=1']),
    ]
    expect(ids(snapshotsOfSet(set, all))).toEqual(['01-01T02', '01-01T01'])
    expect(ids(snapshotsOfSet({ ...set, instance: '1' }, all))).toEqual(['01-01T05'])
  })

  describe('of a home that is cut off', () => {
    const confirmed = (time: string, since: string) => at(time, [...tagsOf(set, 'stopped', Date.parse(at(since).time))])
    const before = confirmed('01-01T01', '01-01T00')
    const [second, fourth] = [confirmed('01-02T01', '01-01T02'), confirmed('01-04T01', '01-01T02')]
    const ofNewHome = confirmed('01-03T01', '01-03T00')

    it('are the newest while no other machine has made one', () => {
      expect(ids(snapshotsOfSet(set, [before, second, fourth]))).toEqual(['01-04T01', '01-02T01', '01-01T01'])
    })

    it.each([ofNewHome, at('01-03T01')])('come last once a later home has made one with $tags', (later) => {
      const sorted = snapshotsOfSet(set, [before, second, later, fourth])
      expect(ids(sorted)).toEqual(['01-03T01', '01-02T01', '01-01T01', '01-04T01'])
    })

    it('do not make those of the later home expire', () => {
      expect(expiredSnapshots([fourth, ofNewHome, before], { daily: 1 }, Date.parse('2040-01-01'))).toEqual([])
    })
  })

  it('a forged confirmation does not outrank later snapshots', () => {
    const all = [at('01-01T01', ['complete', 'confirmed=9999999999999']), at('01-02T01')]
    expect(ids(snapshotsOfSet(set, all))).toEqual(['01-02T01', '01-01T01'])
  })

  it('a snapshot from the future makes no other one expire', () => {
    const all = [at('12-01T01'), at('01-02T01'), at('01-01T01')]
    expect(ids(expiredSnapshots(all, { daily: 1 }, Date.parse('2030-01-10')))).toEqual(['01-01T01'])
  })

  it('a pass before a pause builds only on a snapshot of stopped units', () => {
    const all = [at('01-03T00', ['partial']), at('01-02T00', ['complete', 'live']), at('01-01T00')]
    expect([parentFor('partial', all)?.id, parentFor('running', all)?.id]).toEqual(['01-01T00', '01-02T00'])
  })

  it('keeps the last day, and the newest complete one of each period', () => {
    // 2030-03-11 is a Monday.
    const all = [
      ...[at('03-12T12'), at('03-12T11', ['partial']), at('03-12T03')],
      ...[at('03-11T09', ['partial']), at('03-11T04'), at('03-11T03')],
      ...[at('03-10T03'), at('03-09T03'), at('03-03T03'), at('02-20T03'), at('01-20T03'), at('01-01T00', ['by-hand'])],
    ]
    const expired = expiredSnapshots(all, { daily: 2, weekly: 2, monthly: 2 }, Date.parse('2030-03-12T12:00:00Z'))
    expect(ids(expired)).toEqual(['03-11T09', '03-11T03', '03-09T03', '03-03T03', '01-20T03'])
  })

  it.each(
    Object.entries({
      hourly: ['2030-03-12T12:00', '2030-03-12T11:59', '2030-03-12T11:00', '2030-03-12T10:59'],
      daily: ['2030-03-12T00:00', '2030-03-11T23:59', '2030-03-11T00:00', '2030-03-10T23:59'],
      weekly: ['2030-03-11T00:00', '2030-03-10T23:59', '2030-03-04T00:00', '2030-03-03T23:59'],
      monthly: ['2030-03-01T00:00', '2030-02-28T23:59', '2030-02-01T00:00', '2030-01-31T23:59'],
      yearly: ['2030-01-01T00:00', '2029-12-31T23:59', '2029-01-01T00:00', '2028-12-31T23:59'],
    } satisfies Record<keyof BackupSet['keep'], readonly string[]>),
  )('keeps as many %s snapshots as asked, each the last of its period', (period, times) => {
    const all = times.map((time, index) => at(`${index}`, ['complete'], { time: `${time}:00Z` }))
    const expiredWith = (count: number) => ids(expiredSnapshots(all, { [period]: count }, Date.parse('2040-01-01')))
    expect([2, 3].map(expiredWith)).toEqual([['2', '3'], ['2']])
  })

  it.each([[['complete']], [['complete', 'live']], [['partial']]])(
    'keeps one with the tags %j for 24 hours',
    (tags) => {
      const all = [at('01-01T01'), at('01-01T00', tags)]
      const expiredAt = (time: string) => ids(expiredSnapshots(all, {}, Date.parse(time)))
      expect(['2030-01-01T23:59Z', '2030-01-02T00:01Z'].map(expiredAt)).toEqual([[], ['01-01T00']])
    },
  )

  it('never forgets the newest complete one', () => {
    expect(ids(expiredSnapshots([at('01-02T00'), at('01-01T00')], {}, Date.parse('2040-01-01')))).toEqual(['01-01T00'])
  })
})

describe('places', () => {
  it.each([
    [{}, { kind: 'directory', path: '/volumes/a/_data' }],
    [
      { type: 'none', o: 'rw,bind', device: '/srv/a' },
      { kind: 'directory', path: '/srv/a' },
    ],
    [
      { type: 'none', o: 'rbind,rw', device: '/srv/a' },
      { kind: 'directory', path: '/srv/a' },
    ],
    [
      { type: 'bind', device: '/srv/a' },
      { kind: 'directory', path: '/srv/a' },
    ],
    [{ type: 'nfs', o: 'addr=nas', device: ':/a' }, { kind: 'skipped' }],
    [{ type: 'tmpfs', device: 'tmpfs' }, { kind: 'skipped' }],
    [{ type: 'ext4', device: '/dev/sdb' }, { kind: 'unsupported' }],
  ])('a volume with the options %j is %j', (Options, storage) => {
    expect(storageOfVolume([{ Driver: 'local', Mountpoint: '/volumes/a/_data', Options }])).toMatchObject(storage)
  })

  it('a volume of another driver is not supported', () =>
    expect(storageOfVolume([{ Driver: 'rexray', Mountpoint: '/volumes/a/_data', Options: {} }]).kind).toBe(
      'unsupported',
    ))

  it.each([
    [['tmpfs', 'ramfs'], /in memory/],
    [['nfs', 'nfs4', 'cifs', 'smb3', 'ceph', 'glusterfs', '9p', 'fuse.sshfs', 'fuse.rclone', 'fuse.s3fs'], /network/],
    [['lustre', 'afs', 'davfs'], /network/],
    [['fuse.glusterfs', 'fuse.ceph', 'fuse.ceph-fuse', 'fuse.juicefs', 'fuse.gcsfuse'], /network/],
    [['fuseblk', 'fuse.mergerfs', 'fuse.gocryptfs'], /^local$/],
    [['ext4', 'xfs', 'btrfs', 'zfs', 'overlay'], /^local$/],
  ])('the file systems %j are %s', (types, reason) => {
    for (const type of types) expect(whyNotLocal(type) ?? 'local', type).toMatch(reason)
  })

  it('a path lies on the innermost and latest mount', () => {
    const line = (path: string, type: string) => `1 1 0:1 / ${path} rw shared:1 - ${type} source rw\n`
    const mounts = parseMounts(line('/', 'ext4') + line('/a\\040b', 'autofs') + line('/a\\040b', 'nfs4'))
    expect(['/a b/c', '/a bc'].map((path) => mountOf(path, mounts)?.type)).toEqual(['nfs4', 'ext4'])
  })

  it.each([
    ['lost+found/a', false],
    ['.fleet-copy/a', false],
    ['.fleet-restore-1f/a', false],
    ['.fleet.before-restore.1/a', false],
    ['.keep', true],
    ['base/lost+found/a', true],
  ])('a directory with only %s has files: %s', (name, expected) =>
    expect(hasFiles({ path: directoryWith({ [name]: '' }), excludes: [] })).toBe(expected),
  )

  it('directories, excluded files and old copies do not count as files', () => {
    const path = directoryWith({ 'base/1/': '', 'cache/a': '', '.fleet.before-restore/a': '' })
    expect([hasFiles({ path, excludes: ['cache'] }), hasFiles({ path, excludes: [] })]).toEqual([false, true])
  })
})

describe('the pause', () => {
  const states = (...rows: string[]) =>
    parseServiceStates(
      rows
        .map((row) => row.split(' '))
        .map(
          ([id, type, active, sub, stop]) =>
            `Id=${id}.service\nType=${type}\nActiveState=${active}\nSubState=${sub}\n${stop ? 'ExecStop={}\n' : ''}`,
        )
        .join('\n'),
    )

  it.each([
    ['dump oneshot activating start', [], 'job'],
    ['db notify activating start', [], 'start'],
    ['db simple active running', ['db.service'], 'start'],
    ['db simple active running', [], undefined],
    ['db simple activating auto-restart', [], undefined],
    ['web notify activating start', [], undefined],
  ])('with %s and %j unready, it waits for: %s', (row, starting, kind) => {
    expect(findObstacle(set, states(row), starting)?.kind).toBe(kind)
  })

  it.each([
    ['db simple active running', true],
    ['db simple inactive dead', false],
    ['db simple failed failed', false],
    ['db simple reloading reload', true],
    ['db simple deactivating stop-sigterm', true],
    ['db simple activating auto-restart', true],
    ['db forking active exited', true],
    ['web simple active running', false],
    ['migrate oneshot active exited', false],
    ['db oneshot active exited stop', true],
    ['db notify active exited stop', false],
    ['db notify active running stop', true],
  ])('%s is restarted: %s', (row, isRestarted) => {
    expect(unitsToRestart(set, states(row)).length > 0).toBe(isRestarted)
  })
})

describe('the swap', () => {
  const before = { 'db/base': 'old', 'db/wal/stale': 'old', 'db/media/film': 'big', 'db/media/index': 'old' }
  const staged = { 'staged/base': 'new', 'staged/media/index': 'new', 'staged/wal/': '' }
  const restored = { 'db/base': 'new', 'db/media/index': 'new' }
  const under = (aside: string, ...names: string[]) =>
    Object.fromEntries(names.map((name) => [`${aside}/${name}`, name === 'media/film' ? 'big' : 'old']))
  const earlier = { 'db.before-restore/base': 'older' }

  it.each([
    ['a directory', false, [], under('db.before-restore.1', 'base', 'wal/stale', 'media/film', 'media/index')],
    ['a mount point', true, [], under('db/.fleet.before-restore', 'base', 'wal/stale', 'media/film', 'media/index')],
    [
      'a directory with an excluded path',
      false,
      ['media/film'],
      { 'db/media/film': 'big', ...under('db.before-restore.1', 'base', 'wal/stale', 'media/index') },
    ],
  ])('replaces %s and loses no file, wherever the power fails', (_, isMountPoint, excludes, kept) => {
    for (let taken = 0, count = 0; taken <= count; taken++) {
      const root = directoryWith({ ...before, ...staged, ...earlier })
      const { steps } = planSwap({ path: `${root}/db`, isMountPoint, excludes }, `${root}/staged`)
      count = steps.length
      for (const step of [...steps.slice(0, taken), ...steps]) takeSwapStep(step)
      expect(filesIn(root)).toEqual({ ...restored, ...kept, ...earlier })
    }
  })

  it('keeps no copy of an empty directory', () => {
    const root = directoryWith({ 'db/': '', ...staged })
    const { steps, setAside } = planSwap({ path: `${root}/db`, isMountPoint: false, excludes: [] }, `${root}/staged`)
    steps.forEach(takeSwapStep)
    expect([filesIn(root), setAside, existsSync(`${root}/db.before-restore`)]).toEqual([restored, [], false])
  })

  it('never overwrites a file that has appeared since the plan', () => {
    const root = directoryWith({ staged: 'new' })
    const { steps } = planSwap({ path: `${root}/db`, isMountPoint: false, excludes: [] }, `${root}/staged`)
    writeFileSync(`${root}/db`, 'written')
    expect(() => steps.forEach(takeSwapStep)).toThrow('has been created during the restore')
  })
})

it('a backup that was killed has failed, whatever the run before it has left', async () => {
  const [directory, job] = [directoryWith({}), 'fleet-backup-db.service']
  const [jobs, files] = [createDataJobs([], directory), jobFiles(job, directory)]
  writeJson(files.result, { endedAtMs: 1 })
  writeJson(files.running, { pid: process.pid, atMs: 2 })
  expect(await jobs.readResult(job)).toEqual({ endedAtMs: 1 })
  writeJson(files.running, { pid: 2 ** 30, atMs: 2 })
  expect(await jobs.readResult(job)).toMatchObject({ endedAtMs: 2, failure: { text: 'the backup was killed' } })
})
