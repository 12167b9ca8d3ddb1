import { expect, it } from 'vitest'
import type { BackupRecord, Transfer } from './backup-record.ts'
import type { Snapshot } from './data-job.ts'
import { type BackupObservation, planBackupRecord } from './plan-backup.ts'

const recordWith = (transfer: Partial<Transfer>): BackupRecord => ({
  set: {
    ...{ application: 'shop', unit: 'db.service', units: ['db.service'], writers: ['db.service'] },
    ...{ places: [], excluded: [], schedule: 'daily', mode: 'stop', keep: {}, pauseMs: 1000 },
  },
  sinceMs: 0,
  copies: [],
  transfer: {
    ...{ id: '1', kind: 'restore', phase: 'stage', sinceMs: 0, secret: { sha256: '', version: 1, only: [] } },
    ...transfer,
  },
})

const initial = recordWith({ isInitial: true, keepsStopped: true })
const atHome = recordWith({ phase: 'install', from: 'm1', to: 'm1' })
const elsewhere = recordWith({ phase: 'install', from: 'm1', to: 'm2' })
const hourMs = 3_600_000
const nothingSeen: BackupObservation = {
  ...{ set: undefined, hasUnits: false, machine: undefined, home: undefined, applicationState: undefined, nowMs: 0 },
  hasRepository: false,
  report: () => undefined,
  isLost: () => false,
  isAdmitted: () => true,
  objection: () => undefined,
  hasStopped: () => true,
  hasArrived: () => false,
  hasUnplaced: false,
  alternative: () => undefined,
  workingUnits: () => [],
  trial: () => ({ isReady: true, failure: undefined, minReadyMs: 0, readyTimeoutMs: 0 }),
}

it.each([
  ['apply --restore', 'is kept', undefined, 1000, initial],
  ['apply --restore', 'is deleted', undefined, hourMs, initial],
  ['apply --restore', 'is kept', 'rolling', hourMs, initial],
  ['apply --restore', 'is kept', 'halted', hourMs, initial],
  ['apply --restore', 'is deleted', 'done', hourMs, initial],
  ['apply --restore', 'is deleted', 'destroying', 1000, initial],
  ['a restore that replaces data at the home', 'is kept', 'done', hourMs, atHome],
  ['a restore that replaces data at the home', 'is deleted', undefined, 1000, atHome],
  ['a restore on another machine', 'is deleted', 'done', 1000, elsewhere],
] as const)(
  'without units, the record of %s %s if its application is %s after %i ms',
  (_, fate, applicationState, nowMs, record) => {
    const seen = { ...nothingSeen, applicationState, nowMs }
    expect(planBackupRecord(record, seen)).toBe(fate === 'is kept' ? record : undefined)
  },
)

it('a snapshot keeps its size when a later backup lists it without one', () => {
  const [oldest, old, newest] = ['a', 'b', 'c'].map((id) => ({ id, atMs: 0 })) as [Snapshot, Snapshot, Snapshot]
  const before = { ...elsewhere, transfer: undefined, latest: { ...old, bytes: 2 } }
  const record = { ...before, lastRun: { endedAtMs: 1, snapshots: [{ ...oldest, bytes: 1 }] } }
  const snapshot = { ...newest, bytes: 3 }
  const run = { endedAtMs: 2, snapshot, snapshots: [snapshot, old, oldest] }
  const after = planBackupRecord(record, {
    ...nothingSeen,
    set: record.set,
    hasUnits: true,
    machine: 'm1',
    report: () => ({ run }),
  })
  expect(after?.lastRun?.snapshots?.map(({ bytes }) => bytes)).toEqual([3, 2, 1])
})

it('a transfer that is not admitted for a day fails, and leaves the units running', () => {
  const record = recordWith({ kind: 'move', phase: 'admission', from: 'm1', to: 'm2' })
  const after = (nowMs: number) =>
    planBackupRecord(record, { ...nothingSeen, set: record.set, hasUnits: true, isAdmitted: () => false, nowMs })
  expect(after(24 * hourMs - 1)).toBe(record)
  expect(after(24 * hourMs)?.transfer).toMatchObject({ failure: { kind: 'not-ready' }, keepsStopped: undefined })
})

it.each([
  ['keeps', ['shop', 'uploads'], true],
  ['forgets', ['uploads'], false],
])('a set %s its backup of state:shop when its places become %j', (_, names, isKept) => {
  const setOf = (states: readonly string[]): BackupRecord['set'] => ({
    ...initial.set,
    places: states.map((name) => ({ place: { kind: 'state', name }, excludes: [] })),
  })
  const latest = { id: 'a1', atMs: 1 }
  const verified = { snapshot: latest, machine: 'm2', atMs: 2 }
  const record = { set: setOf(['shop']), sinceMs: 0, copies: [], latest, verified }
  const next = planBackupRecord(record, { ...nothingSeen, hasUnits: true, set: setOf(names) })
  const facts = isKept ? [latest, verified, undefined] : [undefined, undefined, true]
  expect([next?.latest, next?.verified, next?.hasRepository]).toEqual(facts)
})
