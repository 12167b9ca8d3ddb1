import { describe, expect, it } from 'vitest'
import { type BackupRecord, isPausedOn, type Transfer, taskSecretsOf, transferPhases } from './backup-record.ts'
import { type DataTaskResult, dataFailureSchema, type Snapshot } from './data-job.ts'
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
  const sized = { ...newest, bytes: 3 }
  const run = { endedAtMs: 2, snapshot: sized, snapshots: [sized, old, oldest] }
  const after = planBackupRecord(record, {
    ...nothingSeen,
    set: record.set,
    hasUnits: true,
    machine: 'm1',
    report: () => ({ run }),
  })
  expect(after?.lastRun?.snapshots?.map(({ bytes }) => bytes)).toEqual([3, 2, 1])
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

type Phase = Transfer['phase']
type Seen = Partial<BackupObservation>

const snapshot = { id: 'a1', atMs: 0, bytes: 20_480_000 }

/** The transfer after one round. Unless `transfer` says otherwise, it goes from m1 to m2. */
function next(transfer: Partial<Transfer>, seen: Seen = {}): Transfer | undefined {
  const record = recordWith({ from: 'm1', to: 'm2', snapshot, ...transfer })
  return planBackupRecord(record, { ...nothingSeen, set: record.set, hasUnits: true, isAdmitted: () => false, ...seen })
    ?.transfer
}

const reports = (reporter: string, phase: Phase, result: DataTaskResult = { snapshot }, id = '1'): Seen => ({
  report: (machine) => (machine === reporter ? { task: { id, phase, result } } : undefined),
})

const lost = (id: string): Seen => ({ isLost: (machine) => machine === id })
const otherData: Seen = { set: { ...initial.set, places: [{ place: { kind: 'state', name: 'new' }, excludes: [] }] } }
const otherUnits: Seen = { set: { ...initial.set, units: ['db.service', 'web.service'] } }

/** Where the units may run during a transfer from m1 to m2: if m1 has their data, and if it has not. */
const mayRunOn: Record<Phase, readonly [string, string]> = {
  live: ['m1 m2 m3', ''],
  check: ['m1 m2 m3', ''],
  stage: ['m1 m2 m3', ''],
  admission: ['m1 m2 m3', ''],
  final: ['', ''],
  install: ['', ''],
  switch: ['m2', 'm2'],
  trial: ['m2', 'm2'],
  inspect: ['m2', 'm2'],
  recall: ['', ''],
  return: ['m1', 'm1'],
  done: ['m1 m2 m3', 'm1 m2 m3'],
  failed: ['m1 m2 m3', ''],
}

it.each(transferPhases)('in the phase %s, the units run only on complete data', (phase) => {
  const machinesWith = (keepsStopped?: true): string => {
    const { transfer } = recordWith({ phase, from: 'm1', to: 'm2', keepsStopped })
    return ['m1', 'm2', 'm3'].filter((machine) => !isPausedOn(transfer, machine)).join(' ')
  }
  expect([machinesWith(), machinesWith(true)]).toEqual(mayRunOn[phase])
})

/** The phases before the home changes, each with the machine whose result ends it, and the phase that follows. */
const courses: Record<Transfer['kind'], readonly (readonly [Phase, string | undefined, Phase])[]> = {
  move: [
    ['live', 'm1', 'check'],
    ['check', 'm2', 'admission'],
    ['admission', undefined, 'final'],
    ['final', 'm1', 'install'],
    ['install', 'm2', 'switch'],
  ],
  restore: [
    ['stage', 'm2', 'admission'],
    ['admission', undefined, 'install'],
    ['install', 'm2', 'switch'],
  ],
}

describe.each(
  (Object.keys(courses) as Transfer['kind'][]).flatMap((kind) => courses[kind].map((row) => [kind, ...row] as const)),
)('a %s in the phase %s', (kind, phase, reporter, following) => {
  const completed: Seen = reporter === undefined ? { isAdmitted: () => true } : reports(reporter, phase)
  const outcome = (seen: Seen) => {
    const after = next({ kind, phase }, { ...completed, ...seen })
    return after?.failure?.kind ?? after?.phase
  }

  it('goes on only when its own task is complete', () => {
    const others = [
      {},
      reports(reporter === 'm1' ? 'm2' : 'm1', phase),
      reports(reporter ?? 'm2', phase, {}),
      reports(reporter ?? 'm2', phase, { snapshot }, 'an earlier transfer'),
      reports(reporter ?? 'm2', 'inspect'),
    ]
    expect(others.map((seen) => next({ kind, phase }, seen)?.phase)).toEqual(others.map(() => phase))
    expect(outcome({})).toBe(following)
  })

  it.each<[string, Seen, string]>([
    ['the new machine is lost', lost('m2'), 'machine-lost'],
    ['the old machine is lost', lost('m1'), kind === 'move' && phase !== 'install' ? 'machine-lost' : following],
    [
      'the old machine may still run the unit',
      { ...lost('m1'), hasStopped: () => false },
      kind === 'restore' ? 'home-silent' : phase === 'install' ? following : 'machine-lost',
    ],
    ['the application is being destroyed', { applicationState: 'destroying' }, 'units-changed'],
    ['the set has other data', otherData, 'units-changed'],
    ['the set has other units', otherUnits, 'units-changed'],
    ['the home has changed', { home: 'm3' }, 'units-changed'],
    [
      'the units no longer fit',
      { objection: () => 'full' },
      ['admission', 'install'].includes(phase) ? 'no-longer-fits' : following,
    ],
  ])('is judged again if %s', (_, seen, expected) => expect(outcome(seen)).toBe(expected))

  it('leaves the units running at their home after a failure', () =>
    expect(next({ kind, phase }, lost('m2'))).toMatchObject({ phase: 'failed', keepsStopped: undefined }))
})

it.each<[Partial<Transfer>, number]>([
  [{ kind: 'move', phase: 'final' }, 1000],
  [{ kind: 'move', phase: 'install' }, 11_000],
  [{ kind: 'restore', phase: 'install' }, 11_000],
  [{ kind: 'move', phase: 'admission' }, 24 * hourMs],
  [{ kind: 'restore', phase: 'admission' }, 24 * hourMs],
])('with BackupPauseSec=1 and 20 MB, %j fails after %i ms', (transfer, limitMs) =>
  expect([limitMs - 1, limitMs].map((nowMs) => next(transfer, { nowMs })?.phase)).toEqual([transfer.phase, 'failed']),
)

it.each<Partial<Transfer>>([
  { kind: 'move', phase: 'live' },
  { kind: 'move', phase: 'check' },
  { kind: 'restore', phase: 'stage' },
  { kind: 'restore', phase: 'install', to: 'm1' },
  { kind: 'restore', phase: 'install', keepsStopped: true },
])('%j has no time limit', (transfer) => expect(next(transfer, { nowMs: 48 * hourMs })?.phase).toBe(transfer.phase))

it.each<[string, Partial<Transfer>, Seen, Phase]>([
  ['is up', {}, {}, 'install'],
  ['is up, also by force', { isForced: true }, {}, 'install'],
  ['is lost', {}, lost('m1'), 'failed'],
  ['is lost, and the restore is forced', { isForced: true }, lost('m1'), 'switch'],
  ['was tried when the restore began', { homeAnswer: 'none' }, lost('m1'), 'switch'],
])(
  'a restore takes the data from a home that has not stopped the units only if allowed: the home %s',
  (_, transfer, seen, phase) =>
    expect(
      next({ phase: 'install', ...transfer }, { ...reports('m2', 'install'), hasStopped: () => false, ...seen })?.phase,
    ).toBe(phase),
)

describe.each(Object.keys(courses) as Transfer['kind'][])('a %s whose unit fails on the new machine', (kind) => {
  describe.each<[Phase, Phase]>([
    ['trial', 'inspect'],
    ['inspect', 'recall'],
    ['recall', 'return'],
  ])('in the phase %s', (phase, following) => {
    const trial = () => ({
      isReady: false,
      failure: { unit: 'db.service', text: 'crashed' },
      minReadyMs: 0,
      readyTimeoutMs: 0,
    })
    const phaseAfter = (seen: Seen) =>
      next({ kind, phase, trialUnits: ['db.service'] }, { trial, nowMs: 10_000, ...reports('m2', phase), ...seen })
        ?.phase

    it('is on its way back', () => expect(phaseAfter({})).toBe(following))

    it.each<[string, Seen]>([
      ['the old machine is lost', lost('m1')],
      ['the new machine is lost', lost('m2')],
      ['the application is being destroyed', { applicationState: 'destroying' }],
      ['the set has other data', otherData],
    ])('stays if %s', (_, seen) => expect(phaseAfter(seen)).toBe('done'))

    if (phase !== 'trial')
      it.each<[string, Seen]>([
        ['finds a change', reports('m2', phase, { snapshot, failure: { kind: 'failed', text: 'changed' } })],
        ['has no result', reports('m2', phase, {})],
        ['does not end', { report: () => undefined, nowMs: hourMs }],
      ])('stays if the comparison %s', (_, seen) => expect(phaseAfter(seen)).toBe('done'))
  })
})

describe.each<[Transfer['kind'], Phase]>([
  ['move', 'check'],
  ['restore', 'stage'],
  ['restore', 'install'],
])('a %s that fails in the phase %s', (kind, phase) => {
  it('tries another machine only for a fault of the machine, before the stop, and if it may choose', () => {
    const retried = (passedOver: readonly string[] | undefined) =>
      dataFailureSchema.entries.kind.options.filter((failure) => {
        const seen = { ...reports('m2', phase, { failure: { kind: failure, text: '' } }), alternative: () => 'm3' }
        return next({ kind, phase, passedOver }, seen)?.to === 'm3'
      })
    expect(retried([]).toSorted()).toEqual(phase === 'install' ? [] : ['cannot-run', 'no-space', 'restic-missing'])
    expect(retried(undefined)).toEqual([])
  })
})

it('a transfer fails if only the exclusions of its data have changed', () => {
  const setOf = (excludes: readonly string[]): BackupRecord['set'] => ({
    ...initial.set,
    places: [{ place: { kind: 'state', name: 'db' }, excludes }],
  })
  const seen = { ...nothingSeen, hasUnits: true, set: setOf([]) }
  expect(planBackupRecord({ ...elsewhere, set: setOf(['uploads']) }, seen)?.transfer?.failure?.kind).toBe(
    'units-changed',
  )
})

it.each<[string, Partial<Transfer>, Seen, boolean]>([
  ['has its data', {}, {}, true],
  ['is the new one', { to: 'm1' }, {}, false],
  ['has half replaced data', { keepsStopped: true }, {}, false],
  ['is lost', { isForced: true }, lost('m1'), false],
  ['runs no unit that works', {}, { workingUnits: () => [] }, false],
])('a restore may go back to a home that %s', (_, transfer, seen, mayGoBack) => {
  const admitted = { isAdmitted: () => true, workingUnits: () => ['db.service'], ...seen }
  const after = next({ phase: 'admission', ...transfer }, admitted)
  expect([after?.phase, after?.trialUnits !== undefined]).toEqual(['install', mayGoBack])
})

it.each<[string, Partial<Transfer>, Seen, readonly (true | undefined)[]]>([
  ['had stopped the units', {}, {}, [undefined, undefined]],
  ['has not reported the stop', {}, { hasStopped: () => false }, [true, undefined]],
  ['has answered on no port', { homeAnswer: 'none' }, {}, [true, undefined]],
  ['has answered on a port of the machine', { homeAnswer: 'machine' }, {}, [true, undefined]],
  ['has answered on a port of the unit', { homeAnswer: 'unit' }, {}, [true, true]],
])('the copy on a former home that %s is marked as silent, and as diverged', (_, transfer, seen, marks) => {
  const record = recordWith({ phase: 'switch', from: 'm1', to: 'm2', ...transfer })
  const arrived = { ...nothingSeen, set: record.set, hasUnits: true, hasArrived: () => true, ...seen }
  const copies = planBackupRecord(record, arrived)?.copies
  expect(copies?.map((copy) => [copy.machine, copy.wasSilent, copy.hasDiverged])).toEqual([['m1', ...marks]])
})

it.each<[string, Partial<BackupRecord>, string | undefined, string]>([
  ['a known snapshot', {}, 'a1', 'b2'],
  ['a named snapshot in a restored cluster', { mayLackSnapshots: true }, 'a1', 'b2'],
  ['the newest snapshot in a restored cluster', { mayLackSnapshots: true }, undefined, 'a1'],
])('the restore of %s changes the last good backup only if it knows better', (_, more, wanted, id) => {
  const restoring = recordWith({ phase: 'install', from: 'm1', to: 'm2', snapshot, wanted })
  const record = { ...restoring, latest: { id: 'b2', atMs: 5 }, ...more }
  const seen = { ...nothingSeen, set: record.set, hasUnits: true, ...reports('m2', 'install') }
  expect(planBackupRecord(record, seen)?.latest?.id).toBe(id)
})

it.each<[Transfer['kind'], Phase, readonly string[]]>([
  ['move', 'live', ['m2', 'm1']],
  ['restore', 'stage', ['m2']],
  ['move', 'done', []],
  ['restore', 'failed', []],
])('a %s in the phase %s gives restic.env to %j', (kind, phase, machines) =>
  expect(taskSecretsOf(recordWith({ kind, phase, from: 'm1', to: 'm2' })).map(({ machine }) => machine)).toEqual(
    machines,
  ),
)
