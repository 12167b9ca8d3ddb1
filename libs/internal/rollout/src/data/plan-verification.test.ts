import { expect, it } from 'vitest'
import { type BackupRecord, transferPhases } from './backup-record.ts'
import { type DataFailure, type DataTaskResult, dataFailureSchema } from './data-job.ts'
import { planVerification, type VerificationObservation } from './plan-verification.ts'

const hourMs = 3_600_000
const weekMs = 168 * hourMs
const snapshotAt = (atMs: number) => ({ id: String(atMs).padStart(64, '0'), atMs })
const secret = { sha256: 'a', version: 1, only: [] }

const saved: BackupRecord = {
  set: {
    ...{ application: 'shop', unit: 'db.service', units: ['db.service'], writers: ['db.service'] },
    ...{ places: [], excluded: [], schedule: 'daily', mode: 'stop', keep: {}, pauseMs: 1000 },
  },
  sinceMs: 0,
  copies: [],
  latest: snapshotAt(0),
}

const plan = (record: BackupRecord, seen: Partial<VerificationObservation> = {}): BackupRecord =>
  planVerification(record, {
    ...{ secret, home: 'm1', nowMs: 0, eligible: () => ['m1', 'm2', 'm3', 'm4', 'm5'] },
    ...{ isSilent: () => false, isReceiving: () => false, isVerifying: () => false },
    ...{ machineAt: () => undefined, report: () => undefined },
    ...seen,
  })

const answer = (record: BackupRecord, result: DataTaskResult, id = record.verification?.id ?? ''): BackupRecord =>
  plan(record, {
    report: (machine) => (machine === record.verification?.machine ? { verification: { id, result } } : {}),
  })

const fail = (record: BackupRecord, kind: DataFailure['kind']) => answer(record, { failure: { kind, text: kind } })
const running = plan(saved)
const done = answer(running, { snapshot: snapshotAt(0) })
const failed = fail(running, 'damaged')
const stateOf = ({ verification }: BackupRecord) => `${verification?.state} ${verification?.machine}`

it('nothing is verified before the first backup, and that one at once, on another machine', () => {
  const fresh = { ...saved, latest: undefined }
  expect(plan(fresh)).toBe(fresh)
  expect([stateOf(running), done.verified]).toEqual(['running m2', { snapshot: snapshotAt(0), machine: 'm2', atMs: 0 }])
})

it.each([
  ['a success', weekMs, { ...done, latest: snapshotAt(1) }],
  ['a failure', weekMs, failed],
  ['a failure and a new backup', hourMs, { ...failed, latest: snapshotAt(1) }],
])('after %s, the next verification begins in %i ms', (_, nowMs, record) => {
  expect(plan(record, { nowMs: nowMs - 1 })).toBe(record)
  expect(plan(record, { nowMs }).verification).toMatchObject({ state: 'running', snapshot: record.latest })
})

it('a new restic.env is verified at once', () => {
  const next = { ...secret, sha256: 'b' }
  for (const record of [running, done, failed])
    expect(plan(record, { secret: next }).verification).toMatchObject({ state: 'running', secret: next })
})

it('the result of an earlier verification, or of another snapshot, proves nothing', () => {
  expect(answer(running, { snapshot: snapshotAt(0) }, 'earlier')).toBe(running)
  expect(answer(running, { snapshot: snapshotAt(7) })).toBe(running)
})

it('a verified snapshot that has expired no longer counts, and the newest one is verified instead', () => {
  const latest = snapshotAt(9)
  const listing = (...snapshots: (typeof latest)[]) => plan({ ...done, latest, lastRun: { endedAtMs: 9, snapshots } })
  expect(listing(latest, snapshotAt(0)).verified).toEqual(done.verified)
  expect(listing(...Array.from({ length: 40 }, () => latest)).verified).toEqual(done.verified)
  expect(listing(latest)).toMatchObject({ verified: undefined, verification: { state: 'running', snapshot: latest } })
})

it('a failure that may be that of the machine is tried on three machines, and damage on one', () => {
  const second = fail(running, 'restic-missing')
  const third = fail(second, 'no-space')
  const states = [second, third, fail(third, 'no-space'), failed].map(stateOf)
  expect(states).toEqual(['running m3', 'running m4', 'failed m4', 'failed m2'])
})

it.each(dataFailureSchema.entries.kind.options)(
  'the failure %s is blamed on the machine, on the snapshots, or on neither',
  (kind) => {
    const isOfMachine = ['restic-missing', 'no-space', 'unreachable', 'no-repository'].includes(kind)
    const isDisproof = ['damaged', 'no-snapshot'].includes(kind)
    const after = fail(plan(done, { nowMs: weekMs }), kind)
    expect([stateOf(after), after.verified]).toEqual([
      isOfMachine ? 'running m3' : 'failed m2',
      isDisproof ? undefined : done.verified,
    ])
  },
)

it.each<[string, Partial<VerificationObservation>, string]>([
  ['is lost or cordoned', { eligible: () => ['m1', 'm3'] }, 'running m3'],
  ['is silent', { eligible: () => ['m1', 'm3'], isSilent: () => true }, 'running m2'],
  ['gets the data of another set', { isReceiving: (machine) => machine === 'm2' }, 'running m3'],
  ['was the last one', { eligible: () => ['m1'] }, 'no-machine m2'],
  ['does not answer for a day', { nowMs: 24 * hourMs }, 'failed m2'],
])('if the machine of a verification %s, the leader decides whether it goes on there', (_, seen, state) => {
  expect(stateOf(plan(running, seen))).toBe(state)
})

it('a machine verifies one set at a time', () => {
  expect(plan(saved, { isVerifying: () => true }).verification?.state).toBe('waiting')
})

it.each(transferPhases)(
  'a transfer in the phase %s delays and interrupts a verification, unless it is over',
  (phase) => {
    const transfer = { id: '1', kind: 'move', phase, sinceMs: 0, secret } as const
    const state = phase === 'done' || phase === 'failed' ? 'running' : 'waiting'
    expect([saved, running].map((record) => plan({ ...record, transfer }).verification?.state)).toEqual([state, state])
  },
)

it('restic.env goes to no further machine while the one of the last success can verify', () =>
  expect(stateOf(plan(done, { nowMs: weekMs, eligible: () => ['m3', 'm2'] }))).toBe('running m2'))

it.each(['no-repository', 'unreachable'] as const)(
  '%s at a repository on the home is not tried on other machines',
  (kind) => {
    const { verification } = fail({ ...running, repositoryHost: { machine: 'm1', isHome: true } }, kind)
    expect([verification?.state, verification?.failure?.kind]).toEqual(['failed', 'local-repository'])
  },
)
