/** Callers can rely on the kinds and data of results, without parsing any message. */
import type { PlacementExplanation } from '@cluster/fleet-api'
import { describe, expect, it } from 'vitest'
import { mirrorOf } from '../test/mirror-of.ts'
import type { toFleetSnapshot } from './cluster/cluster-snapshot.ts'
import { drainProgress } from './effects/drain.ts'
import { explainStoredUnit, predictUnitPlacement } from './explain/why.ts'
import type { FileReadResult } from './files/unit-argument.ts'
import { predict } from './predict/predict.ts'
import { planWhatIf, type WhatIfQuestion } from './predict/what-if.ts'
import { planSubmission, type SubmissionInput } from './units/submission.ts'
import { submissionErrorText } from './units/submission-text.ts'

const fleet = (name: string, value: string) => [{ section: 'X-Fleet', name, value }]
const machines = [
  { id: 'm1', metadata: { disk: 'ssd' } },
  { id: 'm2', metadata: { disk: 'hdd' } },
]
const db = {
  name: 'db.service',
  options: fleet('MachineMetadata', 'disk=ssd'),
  targetState: 'launched',
  machineId: 'm1',
}
const web = { name: 'web.service', options: [], targetState: 'launched', machineId: 'm1' }

describe('results do not depend on the wording of messages', () => {
  const told: PlacementExplanation = {
    unit: 'db.service',
    situation: 'placed',
    summary: ['auf m1'],
    lines: ['auf m1', 'm2: es fehlt eine Platte'],
    machines: [
      {
        machineId: 'm2',
        fits: false,
        rule: 'metadata',
        text: 'es fehlt eine Platte',
        verdict: { kind: 'metadata', missing: [{ key: 'disk', allowed: ['ssd'], found: 'hdd' }] },
      },
      { machineId: 'm3', fits: false, rule: 'quota', text: 'a rule of a later daemon' },
    ],
  }

  it('the deciding line is found however fleetd words its reason', () => {
    const source = { file: 'units/db.service', text: '# ours\n[X-Fleet]\nMachineMetadata=disk=ssd\n' }
    const { reasons, remedies } = explainStoredUnit(told, mirrorOf([db], machines), source)
    expect(reasons.map(({ machineId, line }) => [machineId, line])).toEqual([
      ['m2', { file: 'units/db.service', line: 3, text: 'MachineMetadata=disk=ssd' }],
      ['m3', undefined],
    ])
    expect(remedies).toBeUndefined()
  })

  const text = (content: string): FileReadResult => ({ kind: 'text', text: content })
  const submit = (name: string, file: FileReadResult, more: Partial<SubmissionInput> = {}) =>
    planSubmission({
      verb: 'start',
      replace: false,
      units: [{ path: name, name, typed: name, otherPaths: [] }],
      remote: new Map(),
      files: { files: new Map([[name, file]]), dropIns: new Map() },
      ...more,
    })

  it.each([
    ['a file that may not be read', 'a.service', { kind: 'unreadable', why: 'no', remedy: 'yes' }, 'unreadable-file'],
    ['no file', 'a.service', { kind: 'absent' }, 'no-unit'],
    ['no template', 'a@1.service', { kind: 'absent' }, 'no-template'],
    ['a template', 'a@.service', text('[Service]\nExecStart=/bin/true\n'), 'template-does-not-run'],
    ['a template of comments', 'a@.service', text('# later\n'), 'template-does-not-run'],
    ['a broken line', 'a.service', text('[Service]\nRestart\n'), 'bad-unit'],
    ['a unit that waits for itself', 'a.service', text('[X-Fleet]\nMachineOf=a.service\n'), 'cycle'],
  ] as const)('%s is rejected with a kind and a message', (_, name, file, kind) => {
    const { outcome } = submit(name, file)
    expect(outcome).toMatchObject({ ok: false, error: { kind } })
    if (!outcome.ok) expect(submissionErrorText(outcome.error).message).not.toBe('')
  })

  it('a notice about a unit has a kind', () => {
    const content = text('[Service]\r\nExecStart=/bin/true\r\n[X-Fleet]\r\nPriority=1\r\nGlobal=maybe\r\n')
    const { notices, outcome } = submit('a.service', content)
    expect(outcome.ok).toBe(true)
    expect(notices.map(({ kind }) => kind)).toEqual(['cr-lf', 'unknown-key', 'problem'])
  })
})

describe('drain and what-if', () => {
  const global = { section: 'X-Fleet', name: 'Global', value: 'true' }

  it('a drain does not wait for units that have moved or fit nowhere else', () => {
    const states = [
      {
        name: 'web.service',
        machineId: 'm1',
        hash: '',
        loadState: 'loaded',
        activeState: 'active',
        subState: 'running',
      },
    ]
    const progress = (units: Parameters<typeof toFleetSnapshot>[0]) =>
      drainProgress(mirrorOf(units, machines, {}, states), new Set(['m1']), ['web.service', 'db.service'])
    expect(progress([db, web])).toEqual({ leaving: ['web.service'], staying: ['db.service'], sticky: [], stopping: [] })
    expect(progress([db, { ...web, machineId: undefined }])).toMatchObject({ leaving: ['web.service'] })
    expect(progress([db, { ...web, machineId: 'm2' }])).toEqual({
      leaving: [],
      staying: ['db.service'],
      sticky: [],
      stopping: ['web.service'],
    })
  })

  it.each([
    ['waits for a unit that is destroyed', [], ['web.service']],
    ['waits for a unit that is unloaded', [{ ...web, machineId: undefined, targetState: 'inactive' }], ['web.service']],
    ['does not wait for a global unit', [{ ...web, machineId: undefined, options: [global] }], []],
    [
      'waits for a global unit that is unloaded',
      [{ ...web, machineId: undefined, options: [global], targetState: 'inactive' }],
      ['web.service'],
    ],
  ] as const)('a drain %s and still runs on the machine', (_, units, stopping) => {
    const running = { hash: '', loadState: 'loaded', activeState: 'deactivating', subState: 'stop-sigterm' }
    const snapshot = mirrorOf([...units], machines, {}, [{ ...running, name: 'web.service', machineId: 'm1' }])
    expect(drainProgress(snapshot, new Set(['m1']), [])).toMatchObject({ leaving: [], stopping })
  })

  it('units are not moved to a machine that is drained already', () => {
    const drained = machines.map((machine) => ({ ...machine, cordon: 'draining' as const }))
    const { staying } = drainProgress(mirrorOf([db, web], drained), new Set(['m1']), [])
    expect(staying).toEqual(['db.service', 'web.service'])
  })

  it('units leave an already drained machine as soon as they fit elsewhere', () => {
    const withDrain = machines.map((machine) =>
      machine.id === 'm1' ? { ...machine, cordon: 'draining' as const } : machine,
    )
    const snapshot = mirrorOf([db, web], withDrain)
    const answerTo = (question: WhatIfQuestion) => {
      const plan = planWhatIf(question, snapshot)
      return plan.ok && plan.value.kind === 'changes' ? predict(snapshot, plan.value) : undefined
    }
    expect(answerTo({ kind: 'add-machine', count: 1, metadata: { disk: 'ssd' } })).toMatchObject({
      moves: [
        { unit: 'db.service', from: 'm1', to: 'new-machine-1' },
        { unit: 'web.service', from: 'm1', to: 'm2' },
      ],
      unplaced: [],
      loads: [{ machine: 'm1', before: 2, after: 0 }, { machine: 'm2', after: 1 }, { machine: 'new-machine-1' }],
    })
    expect(answerTo({ kind: 'remove', units: ['web.service'] })).toMatchObject({ moves: [], unplaced: [] })
    expect(answerTo({ kind: 'lose', machines: ['m1'] })?.unplaced).toMatchObject([{ unit: 'db.service' }])
  })

  it('a socket is scheduled with its service, also if one of them is only a local file', () => {
    const socket = { name: 'db.socket', options: [], targetState: 'launched', machineId: 'm1' }
    const file = { ...socket, machineId: undefined }
    const source = { file: 'db.socket', text: '[Socket]\nListenStream=1\n' }
    const why = predictUnitPlacement('db.socket', [], mirrorOf([db], machines), source)
    expect(why.reasons.map(({ machineId, fits, rule }) => [machineId, fits, rule])).toEqual([
      ['m1', true, 'fits'],
      ['m2', false, 'peer-missing'],
    ])
    const movesFor = (units: Parameters<typeof toFleetSnapshot>[0], kind: 'add' | 'remove') => {
      const snapshot = mirrorOf(units, machines)
      const text = '[Service]\nExecStart=/bin/true\n[X-Fleet]\nMachineMetadata=disk=hdd\n'
      const files = { files: new Map([['db.service', { kind: 'text', text } as const]]), dropIns: new Map() }
      const argument = { path: 'db.service', name: 'db.service', typed: 'db.service', otherPaths: [] }
      const question: WhatIfQuestion =
        kind === 'add' ? { kind, units: [argument], files } : { kind, units: ['db.service'] }
      const plan = planWhatIf(question, snapshot)
      if (!plan.ok || plan.value.kind !== 'changes') throw new Error('no answer')
      const { moves, unplaced } = predict(snapshot, plan.value)
      return [moves.map(({ unit, to }) => `${unit} ${to}`).sort(), unplaced.map(({ unit }) => unit)]
    }
    expect(movesFor([socket], 'add')).toEqual([['db.service m2', 'db.socket m2'], []])
    expect(movesFor([file, db], 'remove')).toEqual([[], []])
  })

  it.each<readonly [WhatIfQuestion, unknown]>([
    [
      { kind: 'remove', units: ['x.service'] },
      { kind: 'no-such-units', units: ['x.service'] },
    ],
    [
      { kind: 'lose-sets', which: { kind: 'any', count: 3 } },
      { kind: 'too-few-machines', up: 2 },
    ],
    [
      { kind: 'lose-sets', which: { kind: 'metadata', key: 'zone' } },
      { kind: 'no-such-metadata', wanted: 'zone', known: ['disk'] },
    ],
  ])('%j fails with a reason', (question, error) => {
    const snapshot = mirrorOf([db, web], machines)
    expect(planWhatIf(question, snapshot)).toMatchObject({ ok: false, error })
  })
})
