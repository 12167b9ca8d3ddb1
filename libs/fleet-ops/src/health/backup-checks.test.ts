import { type FleetBackup, unitStatusKinds } from '@cluster/fleet-api'
import { describe, expect, it } from 'vitest'
import { type DataTransfer, findWayWithData } from '../data/backups.ts'
import { renderFailedTransfer } from '../data/outcome-text.ts'
import { findUnusedCopies } from '../data/remove-data.ts'
import { assessBackups, backupProblem, divergenceProblems } from './backup-checks.ts'

const [older, newest] = [
  { id: 'a'.repeat(64), atMs: 0 },
  { id: 'b'.repeat(64), atMs: 1000 },
]
const failed = { phase: 'failed', keepsStopped: true, failure: { kind: 'failed', text: 'no' } } as const
const restoreOf = (more: Partial<DataTransfer>): DataTransfer => ({
  ...{ id: '1', kind: 'restore', from: 'm1', to: 'm1', phase: 'install', sinceMs: 0, snapshot: older },
  ...more,
})
const backupWith = (transfer: DataTransfer): FleetBackup => ({
  ...{ unit: 'db.service', application: 'shop', job: 'db-backup.service', units: ['db.service'] },
  ...{ data: [], excluded: [], schedule: 'daily', mode: 'stop', snapshots: [newest, older], copies: [] },
  latest: newest,
  transfer,
})
const lost = () => ({ kind: 'waiting', reason: { kind: 'machine-lost', text: '' } }) as const
const again = 'fleetctl data restore db.service --snapshot aaaaaaaa'

describe('the remedy for an unfinished restore of an older snapshot', () => {
  it.each([
    ['has failed', failed],
    ['has lost its machine', {}],
  ])('names that snapshot if the restore %s', (_, state) => {
    const backup = backupWith(restoreOf(state))
    expect(backupProblem(backup, 0, lost)?.remedy.lastResort?.command).toBe(again)
    expect(findWayWithData(backup, false)?.command).toBe(again)
  })

  it('names that snapshot in the output of the command', () => {
    expect(renderFailedTransfer('db.service', restoreOf(failed)).join()).toContain(again)
  })

  it('does not give the data up if the cluster has made no backup yet', () => {
    expect(findWayWithData({ ...backupWith(restoreOf({})), latest: undefined }, false)?.command).toBe(again)
  })
})

it.each([
  ['the repository lacks', { failure: { kind: 'no-snapshot', text: 'no' } }],
  ['the cluster does not know', { snapshot: undefined }],
] as const)('the remedy for a failed restore of a snapshot that %s says that it takes the newest', (_, more) => {
  const transfer = restoreOf({ ...failed, ...more })
  const text = 'to try again (with the newest snapshot, unless you add --snapshot ID)'
  const command = 'fleetctl data restore db.service'
  expect(renderFailedTransfer('db.service', transfer).at(-1)).toBe(`${text}: ${command}`)
  expect(backupProblem(backupWith(transfer), 0, lost)?.remedy.lastResort).toEqual({ text, command })
})

it('the remedy for a lost home takes the newest backup once the restore is done', () => {
  const backup = backupWith(restoreOf({ phase: 'done' }))
  expect(findWayWithData(backup, false)?.command).toBe('fleetctl data restore db.service')
})

const [db, job, timer] = ['db.service', 'db-backup.service', 'db-backup.timer']
const sound = (more?: object): FleetBackup =>
  Object({ ...backupWith(restoreOf({})), transfer: undefined, units: [db, job, timer], lateAtMs: 100_000, ...more })
const failedRun = { lastRun: { endedAtMs: 2000, failure: failed.failure } }
const late = { lateAtMs: 3000 }

it.each<[string, object, Record<string, string>, string | undefined]>([
  ['is sound', {}, {}, undefined],
  ['has failed', failedRun, {}, 'backup-failed'],
  ['has failed before any success', { ...failedRun, latest: undefined }, {}, 'backup-failed'],
  [
    'has saved a snapshot, but killed a unit',
    { lastRun: { ...failedRun.lastRun, snapshot: newest } },
    {},
    'backup-failed',
  ],
  ['has failed before the snapshot of a move', { ...failedRun, latest: { ...newest, atMs: 2500 } }, {}, undefined],
  [
    'has failed, and so has a move',
    { ...failedRun, transfer: restoreOf({ kind: 'move', phase: 'failed' }) },
    {},
    'backup-failed',
  ],
  ['was killed without a result', {}, { [job]: 'failed' }, 'backup-failed'],
  ['is late', late, {}, 'backup-late'],
  ['is late, because only its timer is stopped', late, { [timer]: 'loaded' }, 'backup-late'],
  ['is late, while only its unit is stopped', late, { [db]: 'loaded' }, 'backup-late'],
  ['is late, while its unit and timer are stopped', late, { [db]: 'loaded', [timer]: 'inactive' }, undefined],
  ['is only on its home', { repositoryHost: { machine: 'm1', isHome: true } }, {}, 'backup-local'],
  ['is on another machine', { repositoryHost: { machine: 'm2', isHome: false } }, {}, undefined],
  [
    'has failed its verification',
    { verification: { state: 'failed', failure: failed.failure } },
    {},
    'verification-failed',
  ],
  [
    'is verified again after a failure',
    { verification: { state: 'running', failure: failed.failure } },
    {},
    'verification-failed',
  ],
  ['has no machine to verify it', { verification: { state: 'no-machine' } }, {}, undefined],
])('status judges a backup that %s', (_, more, kinds, code) =>
  expect(backupProblem(sound(more), 3000, (unit) => Object({ kind: kinds[unit] ?? 'running' }))?.code).toBe(code),
)

const inTransfer = ['not-loaded', 'pulling', 'starting', 'stopped', 'stopping', 'stray', 'waiting']
const savedAgo = (ms: number) => ({ lastRun: { endedAtMs: 50_000 - ms, snapshot: newest } })

it.each<[string, object, string, readonly string[]]>([
  ['a backup that stops units', {}, 'activating', ['starting', 'stopping']],
  ['a live backup', { mode: 'live' }, 'activating', []],
  ['a backup that has just ended', savedAgo(24_000), 'inactive', ['starting']],
  ['a live backup that has just ended', { ...savedAgo(0), mode: 'live' }, 'inactive', []],
  ['a backup that has ended 25 s ago', savedAgo(25_000), 'inactive', []],
  ['a transfer before its stop', { transfer: restoreOf({ phase: 'stage' }) }, 'inactive', []],
  ['a transfer after its stop', { transfer: restoreOf({ phase: 'install' }) }, 'inactive', inTransfer],
  ['a transfer after its switch', { transfer: restoreOf({ phase: 'trial' }) }, 'inactive', inTransfer],
])('%s excuses only the states that it causes', (_, more, activeState, excused) => {
  const facts = Object({ homes: { backups: [sound(more)] }, knownMachines: [], nowMs: 50_000 })
  const { explainsUnit } = assessBackups(facts, [Object({ name: job, kind: 'running', state: { activeState } })])
  expect(unitStatusKinds.filter((kind) => explainsUnit(Object({ name: db, kind }))).toSorted()).toEqual(excused)
})

it.each(['up', 'cordoned', 'draining', 'drained'])('a diverged copy on a machine that is %s is reported', (state) => {
  const backup = sound({ copies: [{ machine: 'm1' }, { machine: 'm2', hasDiverged: true }] })
  const machines = new Map(['m1', 'm2'].map((id) => [id, Object({ id, state })]))
  expect(divergenceProblems(backup, machines)).toMatchObject([{ code: 'diverged', formerHome: 'm2' }])
})

it.each<[string, object, boolean]>([
  ['has diverged', { copies: [{ machine: 'm2', hasDiverged: true }] }, true],
  ['is on another machine than a diverged one', { copies: [{ machine: 'm3', hasDiverged: true }] }, false],
  ['is left out of backups', { excluded: ['state:db'] }, true],
  ['has a directory that is left out', { excluded: ['volume:cache', 'state:db/uploads'] }, true],
  ['is beside data that is left out', { excluded: ['state:db2'] }, false],
])('data remove asks for the machine of a copy only if the copy may be unique: it %s', async (_, more, isKept) => {
  const copy = { kind: 'place', data: 'state:db', unit: db, application: 'shop', machineId: 'm2', usedBy: [] }
  const fleet = {
    listDataCopies: async () => [copy],
    listHomes: async () => ({ homes: [], backups: [sound(), sound(more)] }),
  }
  const keeps = async (machine?: string) =>
    (await findUnusedCopies(Object({ fleet }), 'shop/', machine)).map(({ obstacle }) => obstacle !== undefined)
  expect([await keeps(), await keeps('m2')]).toEqual([[isKept], [false]])
})
