import { noDependencies } from '@cluster/unit-manager'
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { initialSavedState } from './saved-state.ts'
import { createTimerController } from './timer-controller.ts'
import { msSinceBoot } from './unit-controller.ts'

beforeEach(() => void vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'hrtime', 'Date'] }))
afterEach(() => void vi.useRealTimers())

/** A timer that starts a.service ten seconds after it has ended, at first after one second. */
function startTimer({ isIdle = false, isRefused = false, settings = {}, stampMs = 0 } = {}) {
  const started: string[] = []
  const run = createTimerController({
    name: 'a.timer',
    log: { write: () => undefined, say: () => undefined, close: () => undefined },
    onChange: () => undefined,
    onDetail: () => undefined,
    startupMs: 0,
    random: { next: () => 0 },
    timestampsOf: () => ({ enteredInactiveMs: started.length === 0 ? undefined : msSinceBoot() }),
    isIdle: () => isIdle,
    startUnit: (unit) => {
      if (isRefused) throw new Error('no')
      started.push(unit)
    },
  })
  const rules = {
    triggers: [
      { base: 'active', afterMs: 1000 },
      { base: 'unit-inactive', afterMs: 10_000 },
    ],
    calendars: [],
    isPersistent: false,
    remainAfterElapse: true,
    randomizedDelayMs: 0,
  } as const
  const lists = { onFailure: [], onSuccess: [], conditions: [], asserts: [], wantedBy: [], requiredBy: [] }
  run.define({
    kind: 'timer',
    timer: { rules: { ...rules, ...settings }, unit: 'a.service' },
    relations: noDependencies,
    ...lists,
  })
  run.advanceStamp(stampMs)
  run.start(() => true)
  return { run, started }
}

it('waits, starts its unit, and waits again once that has ended', () => {
  const { run, started } = startTimer()
  vi.advanceTimersByTime(999)
  expect([started, run.states().subState]).toEqual([[], 'waiting'])
  vi.advanceTimersByTime(1)
  expect([started, run.states().subState]).toEqual([['a.service'], 'running'])
  run.unitEnded('b.service')
  expect(run.states().subState).toBe('running')
  run.unitEnded('a.service')
  vi.advanceTimersByTime(10_000)
  expect(started).toEqual(['a.service', 'a.service'])
})

it.each([
  ['makes up for a run since its stamp', true, '2026-01-01T03:00:00Z', 1],
  ['does not repeat the run of its stamp', true, '2026-01-02T03:00:00Z', 0],
  ['ignores its stamp without Persistent=', false, '2026-01-01T03:00:00Z', 0],
])('a calendar timer %s, and elapses at its next time', (_, isPersistent, stamp, missed) => {
  vi.setSystemTime('2026-01-02T12:00:00Z')
  const settings = { triggers: [], calendars: ['03:00 UTC'], isPersistent }
  const { run, started } = startTimer({ isIdle: true, settings, stampMs: Date.parse(stamp) })
  const dueMs = Date.parse('2026-01-03T03:00:00Z')
  vi.advanceTimersByTime(dueMs - Date.now() - 1)
  expect([started.length, run.details().timer?.nextElapseMs]).toEqual([missed, dueMs])
  vi.advanceTimersByTime(1)
  expect([started.length, run.details().timer?.lastTriggerMs]).toEqual([missed + 1, dueMs])
})

it('a unit that did not start, for a condition, is not waited for', () => {
  const { run } = startTimer({ isIdle: true })
  vi.advanceTimersByTime(1000)
  expect(run.states().subState).toBe('waiting')
})

it('has failed when its unit is refused', () => {
  const { run } = startTimer({ isRefused: true })
  vi.advanceTimersByTime(1000)
  expect(run.states()).toEqual({ activeState: 'failed', subState: 'failed' })
  expect(run.details().result).toBe('resources')
})

it('goes on where a supervisor that was killed had left it', async () => {
  const { run, started } = startTimer()
  const memory = { ...initialSavedState, ...run.savedState() }
  run.close()
  const next = startTimer()
  next.run.stop()
  await next.run.adopt(memory)
  next.run.resume()
  vi.advanceTimersByTime(1000)
  expect([started, next.started]).toEqual([[], ['a.service']])
})
