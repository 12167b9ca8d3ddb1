/** One case for each rule of the table of phases, and what an update and a budget make of each phase. */
import { describe, expect, it } from 'vitest'
import { createFakeCluster, group } from '../../test/fake-cluster.ts'
import type { Application } from '../application.ts'
import { readContext } from './application-context.ts'
import { observeGroup } from './group-progress.ts'
import type { ObservedMachine, Run, StoredUnit } from './observation.ts'
import { type Availability, budgetByPhase, type Phase } from './phases.ts'
import { parseUnitText } from './unit-text.ts'

type Facts = {
  readonly line?: string
  readonly unit?: Partial<StoredUnit>
  readonly machine?: Partial<ObservedMachine>
  /** Changes to a run that is not ready. `fetch`: its agent fetches the unit's text. */
  readonly run?: Partial<Run> | 'none' | 'fetch'
  /** For how long the leader has seen this. `MinReadySec=` is 5, and `ReadyTimeoutSec=` 20. */
  readonly seconds?: number
}

/** Observes the only instance of a group during an update, which has changed its text or has not. */
function observe({ line = '', unit, machine, run, seconds = 0 }: Facts, { isChanged = true, isForced = false } = {}) {
  const api = (version: string) => group('api', version, 'MinReadySec=5', 'ReadyTimeoutSec=20', line)
  const { hash } = parseUnitText(api('v2').text)
  const { observation, put, timers } = createFakeCluster()
  put('api', api('v2'), { machine: 'm1', ...unit })
  const changes = run === 'fetch' ? { pending: { hash } } : run
  const cluster = {
    ...observation,
    machine: (id: string) => ({ ...observation.machine(id), ...machine }),
    run: (): Run | undefined => (changes === 'none' ? undefined : { hash, status: 'unready', restarts: 0, ...changes }),
  }
  const record = (number: number) => ({
    number,
    sha256: `v${number}`,
    atMs: 0,
    user: '',
    cause: { kind: 'apply' as const },
  })
  const application: Application = {
    state: 'rolling',
    revisions: [record(1), record(2)],
    good: 1,
    scale: {},
    isForced: isForced || undefined,
  }
  const context = readContext('shop', application, (version) => ({
    groups: [api(isChanged ? version : 'v2')],
    sources: [],
  }))
  if (context === undefined) throw new Error('both revisions are there')
  const [goal, good] = [context.contents.last, context.contents.good].map((each) => each?.groups.get('api.service'))
  const at = (nowMs: number) =>
    observeGroup({ cluster, timers, nowMs, wallMs: 0, plannedSteps: new Map() }, context, {
      name: 'api.service',
      goal,
      good,
    })
  at(0)
  return at(seconds * 1000)
}

const job = '[Service]\nType=oneshot'
const unplaced = { machine: undefined }

/** `waits`: `always`, also for an instance that the update has not changed; `if changed`; or `never`. */
type Case = readonly [Phase, about: string, Facts, budget: Availability, waits: string, failsAfterAMinute: boolean]

// biome-ignore format: one case on each line
const cases: readonly Case[] = [
  ['triggered', 'a timer runs a loaded job', { line: job, unit: { targetState: 'loaded' }, run: { isExecuting: true } }, 'stopped', 'never', false],
  ['stopped', 'it is only loaded', { unit: { targetState: 'loaded' } }, 'stopped', 'never', false],
  ['unknown', 'a reboot has stopped it', { machine: { isRebooting: true }, run: { status: 'stopped' } }, 'unknown', 'always', false],
  ['stopped', 'an operator has stopped it', { run: { status: 'stopped' } }, 'stopped', 'never', false],
  ['stopped', 'a condition excludes a job', { line: job, run: { status: 'skipped' } }, 'stopped', 'never', false],
  ['lost', 'its machine is lost', { machine: { status: 'lost' } }, 'lost', 'if changed', false],
  ['unknown', 'its machine is missing', { machine: { status: 'missing' } }, 'unknown', 'always', false],
  ['suspended', 'its agent keeps it stopped for a handshake', { run: { isSuspended: true, isHeld: true } }, 'stopped', 'never', false],
  ['unknown', 'it has no state', { run: 'none' }, 'unknown', 'always', false],
  ['unplaceable', 'it has got no machine in time', { unit: unplaced, seconds: 20 }, 'unplaced', 'if changed', true],
  ['unplaced', 'it has no machine yet', { unit: unplaced }, 'unplaced', 'always', true],
  ['passed', 'it has been ready for long enough', { run: { status: 'ready' }, seconds: 5 }, 'ready', 'never', false],
  ['working', 'a job runs', { line: job, run: { isExecuting: true } }, 'unready', 'if changed', false],
  ['data-missing', 'its start was refused for lack of its data', { run: { status: 'failed', isDataMissing: true } }, 'unready', 'if changed', false],
  ['pausing', 'a backup stops it', { run: { status: 'held', isPaused: true, isStopping: true } }, 'unready', 'always', false],
  ['stopping', 'its old process still serves', { run: { status: 'ready', isStopping: true } }, 'ready', 'always', false],
  ['paused', 'a backup keeps it down', { run: { status: 'held', isPaused: true } }, 'unready', 'if changed', false],
  ['held', 'it waits for StartAfter=', { run: { status: 'held' } }, 'unready', 'if changed', false],
  ['overdue', 'it may be replaying a log', { line: 'Recover=on-failure', run: { isAlive: true }, seconds: 20 }, 'unready', 'always', false],
  ['failed', 'it is not ready in time', { run: { isAlive: true }, seconds: 20 }, 'unready', 'if changed', true],
  ['failed', 'systemd has given it up', { run: { status: 'failed' } }, 'unready', 'if changed', true],
  ['delayed', 'its agent delays the start', { run: { isHeld: true } }, 'unready', 'if changed', false],
  ['delayed', 'its agent fetches an image', { run: 'fetch' }, 'unready', 'if changed', false],
  ['proving', 'it has just become ready', { run: { status: 'ready' } }, 'ready', 'always', false],
  ['starting', 'it is not ready yet', {}, 'unready', 'always', true],
]

describe.each(cases)('an instance is %s if %s', (phase, _, facts, availability, waits, fails) => {
  it(`counts as ${availability} in the budget`, () =>
    expect(observe(facts).instances).toMatchObject([{ phase, availability }]))

  it(`is waited for: ${waits}`, () => {
    expect(observe(facts).isUpdated).toBe(waits === 'never')
    expect(observe(facts, { isChanged: false }).waitsFor !== undefined).toBe(waits === 'always')
  })

  it(`${fails ? 'fails' : 'does not fail'} the update within a minute`, () =>
    expect(observe({ ...facts, seconds: 60 }).failure !== undefined).toBe(fails))
})

it('every phase has a case', () =>
  expect(new Set(cases.map(([phase]) => phase))).toEqual(new Set(Object.keys(budgetByPhase))))

it('--force ends the wait for a changed instance only if it has no machine', () => {
  const excused = cases.filter(
    ([, , facts]) => observe(facts, { isForced: true }).isUpdated !== observe(facts).isUpdated,
  )
  expect(excused.map(([phase]) => phase)).toEqual(['unplaceable', 'unplaced'])
})

it('--force ends the wait for an unchanged instance only if it is overdue', () => {
  const isAwaited = (facts: Facts, isForced: boolean) =>
    observe(facts, { isChanged: false, isForced }).waitsFor !== undefined
  const excused = cases.filter(([, , facts]) => isAwaited(facts, true) !== isAwaited(facts, false))
  expect(excused.map(([phase]) => phase)).toEqual(['overdue'])
})
