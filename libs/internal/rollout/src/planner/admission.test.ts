import { describe, expect, it } from 'vitest'
import { createFakeCluster, group } from '../../test/fake-cluster.ts'
import type { StepWait } from '../facts/wait.ts'
import type { Step } from '../steps.ts'
import { admitSteps, type Candidate, isOwnJob } from './admission.ts'
import { keepTimers, observeInstances } from './instances.ts'
import type { Observation, ObservedMachine, Run } from './observation.ts'
import { stepKinds } from './step-kinds.ts'

type Facts = {
  /** Default 1. */
  readonly budget?: string
  /** Changes to the machine of web@3, and to what it reports. */
  readonly machine?: Partial<ObservedMachine>
  readonly run?: Partial<Run>
  readonly isForced?: boolean
  /** web@3 is a spare. */
  readonly hasSpare?: boolean
  readonly holdWait?: StepWait
  /** The kind of step that is asked for. Default `restart`. */
  readonly kind?: Step['kind']
  /** The steps of db.service: in the store, and planned earlier in this round. */
  readonly stored?: readonly Step[]
  readonly planned?: readonly Step[]
  readonly dependentsOf?: Observation['dependentsOf']
  readonly companionsOf?: Observation['companionsOf']
  readonly owner?: Observation['owner']
  /** The steps of web@.service that go on. */
  readonly going?: readonly Step[]
}

/** Three instances run on m1, m2 and m3, and db.service on m1. Asks for steps of web@1 and web@2. */
function admit({ budget = '1', isForced, hasSpare, holdWait, stored = [], planned, ...facts }: Facts) {
  const { observation, put, pass, steps } = createFakeCluster()
  for (const number of [1, 2, 3])
    put(`web@${number}`, group('web@', 'v1', `MaxUnavailable=${budget}`, 'MinReadySec=0'), { machine: `m${number}` })
  put('db', group('db', 'v1'), { machine: 'm1' })
  pass(2)
  steps.set('db.service', { steps: stored })
  const cluster: Observation = {
    ...observation,
    dependentsOf: facts.dependentsOf ?? observation.dependentsOf,
    companionsOf: facts.companionsOf ?? observation.companionsOf,
    owner: facts.owner ?? observation.owner,
    machine: (id) => ({ ...observation.machine(id), ...(id === 'm3' && facts.machine) }),
    run(unit, id) {
      const run = observation.run(unit, id)
      return run && { ...run, ...(id === 'm3' && facts.run) }
    },
  }
  const plannedSteps = new Map(planned && [['db.service', planned]])
  const round = { cluster, timers: new Map(), nowMs: 0, wallMs: 0, plannedSteps }
  const instances = [...observeInstances(round, 'web@.service')]
  const spares = hasSpare ? instances.splice(2) : []
  const candidates = instances.slice(0, 2).map((instance) => {
    const step: Step = {
      kind: facts.kind ?? 'restart',
      unit: instance.unit.name,
      machine: instance.machine,
      cause: { kind: 'restart' },
    }
    return { instance, step, isForced }
  })
  const input = { group: 'web@.service', instances, steps: facts.going ?? [], spares, holdWait }
  return admitSteps(round, input, candidates).admitted.map(({ step }) => step)
}

const interrupting = (unit: string, kind: Step['kind'] = 'restart'): readonly Step[] => [
  { kind, unit: 'db.service', interrupts: [unit], cause: { kind: 'restart' } },
]

const kinds = Object.keys(stepKinds) as Step['kind'][]

describe.each(kinds)('a step of the kind %s', (kind) => {
  it.each(Object.entries({ '0': 0, '1': 1, '2': 2, '0%': 0, '1%': 1, '66%': 1, '67%': 2 }))(
    'with MaxUnavailable=%s is taken by %i of three instances',
    (budget, count) => expect(admit({ kind, budget })).toHaveLength(count),
  )

  it('waits while its group has 250 steps', () => {
    const going = Array.from({ length: 249 }, (): Step => ({ kind, unit: 'web@9.service', cause: { kind: 'restart' } }))
    expect(admit({ kind, budget: '3', going })).toHaveLength(1)
  })
})

it.each(
  Object.entries<readonly (readonly string[] | undefined)[]>({
    update: [undefined, undefined],
    restart: [undefined, undefined],
    move: [['db.service'], ['db.service']],
    transfer: [['db.service'], undefined],
  } satisfies Record<Step['kind'], unknown>),
)('a step (%s) interrupts these companions of its own application, and of another: %j', (kind, expected) => {
  const interruptsWith = (other: string) =>
    admit({
      kind: kind as Step['kind'],
      companionsOf: () => ['db.service'],
      owner: (unit) => (unit === 'db.service' ? other : 'shop'),
    })[0]?.interrupts
  expect(['shop', 'wiki'].map(interruptsWith)).toEqual(expected)
})

describe.each(kinds)('before a step (%s), another instance', (kind) => {
  it.each<[string, Facts]>([
    ['is not ready', { run: { status: 'unready' } }],
    ['is about to restart', { run: { isOutdated: true } }],
    ['has yet to load its text', { run: { hash: 'earlier' } }],
    ['is skipped by a condition', { run: { status: 'skipped' } }],
    ['is on a missing machine', { machine: { status: 'missing' } }],
    ['is in a step on a lost machine', { machine: { status: 'lost' }, stored: interrupting('web@3.service') }],
  ])('that %s uses up the budget, and --force takes one step at a time', (_, facts) => {
    expect(admit({ ...facts, kind })).toEqual([])
    expect(admit({ ...facts, kind, isForced: true })).toHaveLength(1)
  })

  it.each<[string, Facts]>([
    ['is on a machine that is cleared for a reboot', { machine: { isRebooting: true } }],
    ['was stopped by a reboot', { machine: { isRebooting: true }, run: { status: 'stopped' } }],
    ['goes down with a stored step of another group', { stored: interrupting('web@3.service') }],
    ['goes down with a step that was just planned', { planned: interrupting('web@3.service') }],
  ])('that %s holds up even a forced step', (_, facts) => expect(admit({ ...facts, kind, isForced: true })).toEqual([]))

  it.each<[string, Facts]>([
    ['was stopped by hand', { run: { status: 'stopped' } }],
    ['has run to its end', { run: { status: 'succeeded' } }],
    ['was in a step that has just ended', { stored: interrupting('web@3.service'), planned: [] }],
  ])('that %s needs no budget', (_, facts) => expect(admit({ ...facts, kind })).toHaveLength(1))
})

describe('a spare', () => {
  const spare = { budget: '0', hasSpare: true }

  it('stands in for one instance', () => expect(admit(spare)).toHaveLength(1))

  it.each<[string, Facts]>([
    ['it has not passed', { run: { status: 'unready' } }],
    ['its machine is cleared for a reboot', { machine: { isRebooting: true } }],
    ['a step interrupts it', { stored: interrupting('web@3.service') }],
  ])('stands in for no instance while %s', (_, facts) => expect(admit({ ...spare, ...facts })).toEqual([]))

  it('is awaited although the budget allows a step', () =>
    expect(admit({ holdWait: { kind: 'spare-starting' } })).toEqual([]))
})

describe('an instance that moves with another unit', () => {
  /** web@1 is on m1, so a move from another machine has taken it there. */
  const admitted = (kind: Step['kind'], from: string, budget = '3') => {
    const stored = interrupting('web@1.service', 'move').map((step) => ({ ...step, machine: from }))
    return admit({ budget, kind, stored }).map(({ unit }) => unit)
  }

  it.each(['update', 'restart', 'move', 'transfer'] as const)('takes no %s step before it has left', (kind) =>
    expect(admitted(kind, 'm1')).toEqual(['web@2.service']),
  )

  it.each(['update', 'restart'] as const)('takes its %s step on the new machine, within the budget', (kind) =>
    expect(admitted(kind, 'm3', '1')).toEqual(['web@1.service']),
  )

  it.each(['move', 'transfer'] as const)('takes no %s step until the move has ended', (kind) =>
    expect(admitted(kind, 'm3')).toEqual(['web@2.service']),
  )
})

it('a step records the dependents on its machine, and no others', () => {
  const steps = admit({ budget: '2', dependentsOf: () => ['db.service'] })
  expect(steps.map(({ interrupts }) => interrupts)).toEqual([['db.service'], undefined])
})

describe('an update overlaps the one before it', () => {
  const cause = { kind: 'restart' } as const

  /** web@1 is ready with the new text, and its update is in the store. web@3 is a spare. Asks for an update of web@2. */
  function admitNext(facts: { isOver?: boolean; asksToMove?: boolean; others?: readonly Step[] }) {
    const { observation: cluster, put, pass, steps } = createFakeCluster()
    for (const number of [1, 2, 3])
      put(`web@${number}`, group('web@', 'v2', 'MaxUnavailable=1', 'MinReadySec=5'), { machine: `m${number}` })
    pass(2)
    const round = { cluster, timers: new Map(), nowMs: 5000, wallMs: 0, plannedSteps: new Map() }
    keepTimers(round, 'web@.service', observeInstances({ ...round, nowMs: 0 }, 'web@.service'))
    const hash = cluster.unit('web@1.service')?.hash
    const earlier: Step = { kind: 'update', unit: 'web@1.service', machine: 'm1', hash, cause }
    steps.set('web@.service', { steps: [earlier] })
    steps.set('db.service', { steps: facts.others ?? [] })
    const instances = [...observeInstances(round, 'web@.service')]
    const spares = instances.splice(2)
    const candidates = instances.flatMap((instance): Candidate[] => {
      const step = { unit: instance.unit.name, machine: instance.machine, cause }
      if (step.unit !== earlier.unit) return [{ instance, step: { ...step, kind: 'update', hash }, drainMs: 5000 }]
      return facts.asksToMove ? [{ instance, step: { ...step, kind: 'move' } }] : []
    })
    const input = {
      group: 'web@.service',
      instances,
      steps: facts.isOver ? [] : [earlier],
      spares,
      holdWait: undefined,
    }
    return admitSteps(round, input, candidates).admitted.map(({ step }) => `${step.kind} ${step.unit}`)
  }

  it.each([
    ['while that instance only waits', {}, ['update web@2.service']],
    ['unless that instance begins to move', { isOver: true, asksToMove: true }, ['move web@1.service']],
    ['unless a step of another group interrupts that instance', { others: interrupting('web@1.service') }, []],
  ])('%s', (_, facts, admitted) => {
    expect(admitNext(facts)).toEqual(admitted)
  })
})

it.each([
  ['backup', 'fleet-backup-db.service', true],
  ['backup', 'db.service', false],
  ['backup', 'report.service', false],
  ['restart', 'db.service', true],
  ['restart', 'fleet-backup-db.service', false],
  ['restart', 'report.service', false],
  ['update', 'db.service', false],
  ['update', 'fleet-backup-db.service', false],
])('a step of db.service for a %s need not wait for the job %s: %s', (kind, job, expected) =>
  expect(isOwnJob({ kind: 'restart', unit: 'db.service', cause: Object({ kind }) }, job)).toBe(expected),
)
