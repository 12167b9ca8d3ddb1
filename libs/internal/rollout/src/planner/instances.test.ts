/** When an instance has passed, and when it fails. */
import { describe, expect, it } from 'vitest'
import { createFakeCluster, group } from '../../test/fake-cluster.ts'
import type { Step } from '../steps.ts'
import { keepTimers, observeInstances } from './instances.ts'
import type { Run } from './observation.ts'
import { parseUnitText } from './unit-text.ts'

const api = group('api', 'v1', 'Port=80', 'MinReadySec=5', 'ReadyTimeoutSec=20')
const { hash } = parseUnitText(api.text)
const unready = { status: 'unready' } as const

/** `at` observes the instance at a second. Its machine reports a ready run with these changes. */
function createInstance() {
  const fake = createFakeCluster()
  fake.put('api', api, { machine: 'm1' })
  function at(second: number, changes: Partial<Run> | 'no state' = {}, update?: string) {
    const run = (): Run | undefined =>
      changes === 'no state' ? undefined : { hash, status: 'ready', restarts: 0, invocation: 'a', ...changes }
    const cluster = { ...fake.observation, run }
    const round = { cluster, timers: fake.timers, nowMs: second * 1000, wallMs: 0, plannedSteps: new Map() }
    const instances = observeInstances(round, api.name, { update, isUpdating: update !== undefined })
    keepTimers(round, api.name, instances)
    return instances[0]
  }
  return { ...fake, at }
}

describe('MinReadySec=', () => {
  it.each<[string, Partial<Run> | 'no state']>([
    ['a failed check', unready],
    ['a missing state', 'no state'],
    ['a run with another text', { hash: 'other' }],
    ['a run whose restart is due', { isOutdated: true }],
  ])('begins again after %s', (_, changes) => {
    const { at } = createInstance()
    at(0)
    at(3, changes)
    expect(at(4)?.changesAtMs).toBe(9000)
    expect(at(8.999)?.phase).not.toBe('passed')
    expect(at(9)?.phase).toBe('passed')
  })

  it.each<Pick<Step, 'kind' | 'hash' | 'order'>>([
    { kind: 'update', hash: 'next' },
    { kind: 'restart', order: '2' },
    { kind: 'move' },
  ])('does not count for the run from before a step: $kind', (step) => {
    const { at, steps } = createInstance()
    steps.set(api.name, { steps: [{ ...step, unit: api.name, machine: 'm1', cause: { kind: 'restart' } }] })
    at(0, { order: '1' })
    expect(at(10, { order: '1' })?.phase).not.toBe('passed')
  })

  it('begins again after a restart between two ready reports', () => {
    const { at } = createInstance()
    const restarted = { invocation: 'b', restarts: 1 }
    at(0)
    at(4, restarted)
    expect(at(8.999, restarted)?.phase).not.toBe('passed')
    expect(at(9, restarted)?.phase).toBe('passed')
  })

  it('may end after ReadyTimeoutSec= if the instance was ready in time', () => {
    const { at } = createInstance()
    at(0, unready)
    at(19)
    expect(at(23)).toMatchObject({ phase: 'proving', failing: undefined })
  })
})

describe('ReadyTimeoutSec=', () => {
  it.each<[string, Partial<Run> | 'no state']>([
    ['an image is fetched', { ...unready, pending: { hash } }],
    ['the start waits for StartAfter=', { status: 'held' }],
    ['the old process serves and the next start waits', { isOutdated: true, isHeld: true }],
    ['the old process stops', { ...unready, isStopping: true }],
    ['the state is missing', 'no state'],
  ])('does not count while %s', (_, changes) => {
    const { at } = createInstance()
    at(0, changes)
    expect(at(100, changes)).toMatchObject({ failing: undefined })
    at(100, unready)
    expect(at(119.999, unready)).toMatchObject({ failing: undefined, changesAtMs: 120_000 })
    expect(at(120, unready)?.failing?.reason).toEqual({ kind: 'ready-timeout', timeoutMs: 20_000 })
  })

  it('begins again on another machine', () => {
    const { at, put } = createInstance()
    at(0, unready)
    put('api', api, { machine: 'm2' })
    expect(at(30, unready)).toMatchObject({ failing: undefined, changesAtMs: 50_000 })
  })

  it('goes on across restarts of the process', () => {
    const { at } = createInstance()
    at(0, unready)
    expect(at(20, { ...unready, invocation: 'b', restarts: 1 })?.failing).toBeDefined()
  })

  it('is longer by the delay of a loss in an update, and only then', () => {
    const { at, state } = createInstance()
    state.lossDelayMs = 6000
    at(0, unready)
    expect(at(20, unready)?.failing).toBeDefined()
    expect(at(25, unready, 'update')).toMatchObject({ failing: undefined, changesAtMs: 26_000 })
  })
})

it('a fetch fails after an hour', () => {
  const { at } = createInstance()
  const fetching = { hash: 'old', pending: { hash } }
  at(0, fetching)
  expect(at(3599, fetching)).toMatchObject({ failing: undefined, changesAtMs: 3_600_000 })
  expect(at(3600, fetching)?.failing).toBeDefined()
})

it('the failed fetch of another text is no failure', () => {
  const pending = { hash: 'other', problem: { text: 'no such image' } }
  expect(createInstance().at(0, { pending })).toMatchObject({ failure: undefined, isStuck: false })
})

it.each([
  [true, { unit: 'api.service', machine: 'm1', reason: { kind: 'not-prepared', detail: 'no' } }],
  [undefined, undefined],
] as const)('a unit that does not run fails only if its text is refused: %s', (isRefused, failure) => {
  const pending = { hash, problem: { text: 'no' }, isRefused }
  expect(createInstance().at(0, { status: 'stopped', pending })?.failure).toEqual(failure)
})

it('the third exit since the beginning of an update fails it', () => {
  const { at } = createInstance()
  at(0, { restarts: 0 }, 'first')
  at(1, { restarts: 7 }, 'second')
  expect(at(10, { restarts: 9 }, 'second')).toMatchObject({ failure: undefined })
  expect(at(20, { restarts: 10 }, 'second')?.failure?.reason).toEqual({ kind: 'exits', count: 3 })
})

it('an instance in a restart loop is unavailable until it has passed', () => {
  const { at } = createInstance()
  at(0)
  expect(at(1, { restarts: 3, invocation: 'b' })?.availability).toBe('unready')
  expect(at(6, { restarts: 3, invocation: 'b' })?.availability).toBe('ready')
})

it('a server that exits with status 0 fails an update', () => {
  const { at, put } = createInstance()
  put('api', api, { ended: { machine: 'm1' } })
  expect(at(0, { status: 'succeeded' })?.failure?.reason).toEqual({ kind: 'quit' })
})

it('a failed check does not hide the log of the crash before it', () => {
  const { at } = createInstance()
  at(0, { ...unready, problem: { text: 'exited', log: ['no database'] } })
  expect(at(20, { ...unready, problem: { text: 'refused' } })?.failure?.log).toEqual(['no database'])
})

it.each([
  ['stopped', 'Port=80'],
  ['skipped', '[Service]\nType=oneshot'],
  ['skipped', 'Global=true'],
] as const)('an instance that is %s on its machine never fails with %j', (status, line) => {
  const { at, put, units } = createInstance()
  units.clear()
  put('api', group('api', 'v1', line), { machine: 'm1' })
  at(0, { status })
  expect(at(100, { status })).toMatchObject({ availability: 'stopped', failing: undefined })
})

it('a skipped service counts against the budget, and fails at once', () =>
  expect(createInstance().at(0, { status: 'skipped' })).toMatchObject({
    availability: 'unready',
    failure: { reason: { kind: 'failed' } },
  }))
