import { noDependencies } from '@cluster/unit-manager'
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { initialSavedState } from './saved-state.ts'
import { createTimerController } from './timer-controller.ts'
import { msSinceBoot } from './unit-controller.ts'

beforeEach(() => void vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'hrtime'] }))
afterEach(() => void vi.useRealTimers())

/** A timer that starts a.service ten seconds after it has ended, at first after one second. */
function startTimer({ isIdle = false, isRefused = false } = {}) {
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
    remainAfterElapse: true,
    randomizedDelayMs: 0,
  } as const
  const lists = { onFailure: [], onSuccess: [], conditions: [], asserts: [], wantedBy: [], requiredBy: [] }
  run.define({ kind: 'timer', timer: { rules, unit: 'a.service' }, relations: noDependencies, ...lists })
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
