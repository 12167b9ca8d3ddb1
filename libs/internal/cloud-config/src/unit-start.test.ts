import { expect, it } from 'vitest'
import { followStart, type JobOutcome, type UnitStatus } from './unit-start.ts'

const running = { activeState: 'active', subState: 'running', result: 'success', invocationId: 'a', restarts: 0 }

it.each<[string, Partial<UnitStatus>, number, string, string]>([
  ['runs counts as started after three seconds', {}, 3000, 'running', 'started'],
  [
    'keeps restarting has 20 seconds to recover',
    { subState: 'auto-restart', result: 'exit-code' },
    20_000,
    'starting',
    'failed',
  ],
])('a service that %s', (_, changes, limitMs, before, after) => {
  const status = { ...running, hasJob: false, isSkipped: false, ...changes }
  const first = followStart(undefined, status, { kind: 'done' }, 0)
  const verdictAt = (nowMs: number) => followStart(first, status, { kind: 'done' }, nowMs).verdict.kind
  expect([verdictAt(limitMs - 1), verdictAt(limitMs)]).toEqual([before, after])
})

const done: JobOutcome = { kind: 'done' }
const refused: JobOutcome = { kind: 'failed', message: 'a dependency failed' }

it.each<[string, Partial<UnitStatus>, JobOutcome, string]>([
  ['has failed after its job', { activeState: 'failed', result: 'exit-code' }, done, 'failed'],
  ['is inactive after a failed job', { activeState: 'inactive' }, refused, 'failed'],
  ['has given up its restarts', { activeState: 'inactive', restarts: 2 }, refused, 'failed'],
  ['still runs its old process after a failed job', {}, refused, 'failed'],
  ['has recovered from a failed job', { restarts: 1 }, refused, 'started'],
  ['has a command that has not returned', { activeState: 'inactive' }, { kind: 'pending' }, 'starting'],
  ['waits for another unit', { activeState: 'inactive', hasJob: true }, done, 'starting'],
  ['is still activating', { activeState: 'activating' }, done, 'starting'],
  ['has an unmet condition', { activeState: 'inactive', isSkipped: true }, done, 'skipped'],
  ['has finished', { activeState: 'inactive' }, done, 'started'],
])('a service that %s', (_, changes, job, verdict) => {
  const status = { ...running, hasJob: false, isSkipped: false, ...changes }
  expect(followStart(followStart(undefined, status, job, 0), status, job, 5000).verdict.kind).toBe(verdict)
})

it.each<[Partial<UnitStatus>, string]>([
  [{ invocationId: 'b' }, 'running'],
  [{ restarts: 1 }, 'starting'],
])('a service that has restarted between two observations, as %j shows, is still %s', (changes, verdict) => {
  const status = { ...running, hasJob: false, isSkipped: false }
  const first = followStart(undefined, status, done, 0)
  expect(followStart(first, { ...status, ...changes }, done, 5000).verdict.kind).toBe(verdict)
})
