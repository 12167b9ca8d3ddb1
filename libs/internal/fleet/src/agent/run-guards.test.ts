import { silentLogger } from '@cluster/prelude'
import { createManualClock } from '@cluster/testing'
import { createFakeSystemd } from '@cluster/testing/internal'
import { expect, it } from 'vitest'
import { unitKeys, viewOf } from '../../test/secret-views.ts'
import { createMemoryCheckpointStorage, openCheckpointer } from './checkpoint.ts'
import { runUnitSteps } from './execute.ts'
import type { QuiesceInput } from './quiesce.ts'
import type { AgentStep } from './round-plan.ts'
import { createRunGuards } from './run-guards.ts'

const job = 'job.service'
type Facts = { state?: string; request?: object; run?: object; isDestroyed?: boolean }

function inputOf({ state = 'inactive', request, run, isDestroyed }: Facts = {}): QuiesceInput {
  const active = run === undefined ? [] : [{ machineId: 'm1', invocation: 'late', sinceMs: 9, ...run }]
  const text = '[Unit]\nAfter=db.service\nRequires=job.timer\n[Service]\nType=oneshot\nExecStart=/bin/work\n'
  const view = viewOf({
    ...(isDestroyed ? {} : unitKeys(job, text)),
    ...unitKeys('job.timer', '[Timer]\nOnCalendar=daily\n'),
    ...unitKeys('db.service', '[Unit]\nRequires=disk.service\n[Service]\nExecStart=/bin/db\n'),
    [`job/${job}/runs`]: JSON.stringify({ active, last: [], requests: [{ unit: job, id: 7, ...request }] }),
  })
  const runtime = (activeState: string) => ({
    loadState: 'loaded',
    activeState,
    subState: '',
    hash: '',
    invocationId: 'late',
  })
  const others = ['job.timer', 'db.service', 'disk.service', 'web.service'].map(
    (name) => [name, runtime('active')] as const,
  )
  const runtimes = new Map([[job, runtime(state)], ...others])
  return { view, ownId: 'm1', wanted: new Set(runtimes.keys()), runtimes }
}

/** Guards on a machine whose systemd has a start of the job in its queue. */
async function openGuards(isAcknowledged = true) {
  const checkpointer = await openCheckpointer(
    createMemoryCheckpointStorage(),
    { machine: 'm1', bootId: 'b' },
    silentLogger,
  )
  const guards = createRunGuards(checkpointer, { hasQueuedJob: async (name) => name === job })
  guards.renew(inputOf(), new Map(isAcknowledged ? [[job, [7]]] : []), new Set())
  return guards
}

const stepOf = (kind: 'stop' | 'restart' | 'unload', unit: string): AgentStep => ({ kind, unit, reason: '' })

it.each<[string, Facts, string, boolean]>([
  ['the job, whose start is only queued', {}, job, true],
  ['a unit that the job is ordered after', { state: 'activating' }, 'db.service', true],
  ['a unit whose stop would stop that one', { state: 'activating' }, 'disk.service', true],
  ['a unit that the job does not need', { state: 'activating' }, 'web.service', false],
  ['the job, when the leader waits for its run', { state: 'activating', run: { isAwaited: true } }, job, false],
  [
    'the job, when the leader has waited for an earlier run',
    { run: { isAwaited: true, invocation: 'old' } },
    job,
    true,
  ],
  ['the job, when the change is over', { state: 'activating', request: { mayStart: true } }, job, false],
  ['a job whose run a forced change may end', { state: 'activating', run: { mayBeEnded: true } }, job, false],
  ['a job that is destroyed', { state: 'activating', isDestroyed: true }, job, false],
])('after an acknowledgement, the unload of %s', async (_, facts, unit, isPostponed) => {
  const guards = await openGuards()
  guards.renew(inputOf(facts), new Map(), new Set())
  const { steps } = await guards.postpone({ steps: [stepOf('unload', unit)], held: new Map() }, inputOf(facts))
  expect(steps).toHaveLength(isPostponed ? 0 : 1)
})

it.each<[string, isAcknowledged: boolean, AgentStep, readonly string[]]>([
  ['a restart waits', true, stepOf('restart', 'db.service'), []],
  ['a stop waits', true, stepOf('stop', 'db.service'), []],
  ['an unload waits', true, stepOf('unload', job), []],
  [
    'the stop of a timer that the job requires waits, even before the acknowledgement',
    false,
    stepOf('stop', 'job.timer'),
    [],
  ],
  [
    'the stop that an operator has ordered is made',
    true,
    { ...stepOf('stop', 'db.service'), order: '1' },
    ['db.service'],
  ],
  ['a step without an acknowledgement is forced, and is made', false, stepOf('stop', 'db.service'), ['db.service']],
])('if the job is started after the round was planned, %s', async (_, isAcknowledged, step, expected) => {
  const [guards, clock, calls] = [await openGuards(isAcknowledged), createManualClock(), [] as string[]]
  const note = async (unit: string) => void calls.push(unit)
  const ignore = () => undefined
  await runUnitSteps([step], {
    units: { ...createFakeSystemd().open(), stop: note, restart: note, unload: note },
    mustWait: (each) => guards.mustWait(each, inputOf()),
    content: ignore,
    isWithdrawn: () => false,
    onDone: ignore,
    onFailed: ignore,
    onSlow: ignore,
    beginUnitReload: ignore,
    isReloadPending: false,
    clock,
  })
  expect(calls).toEqual(expected)
})
