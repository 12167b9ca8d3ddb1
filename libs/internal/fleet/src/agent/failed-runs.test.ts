import type { UnitRuntimeState } from '@cluster/unit-manager'
import { expect, it } from 'vitest'
import { lastFailedRuns } from './failed-runs.ts'

const seen = (more: Partial<UnitRuntimeState>): ReadonlyMap<string, UnitRuntimeState> =>
  new Map([['web', { hash: undefined, loadState: 'loaded', activeState: 'activating', subState: 'pulling', ...more }]])

const failed = lastFailedRuns(
  new Map(),
  seen({ activeState: 'deactivating', result: 'exit-code', invocationId: 'first' }),
  0,
)
const active = lastFailedRuns(failed, seen({ activeState: 'active' }), 100)

it('a failed run is remembered while the next one starts', () =>
  expect(lastFailedRuns(failed, seen({ result: 'success' }), 100).get('web')?.runtime.invocationId).toBe('first'))

it('it outlasts a short run whose end the agent has missed', () =>
  expect(lastFailedRuns(active, seen({ result: 'success' }), 400).get('web')?.runtime.invocationId).toBe('first'))

it('it is forgotten when the unit has stayed up, or is started by a new job', () => {
  expect(lastFailedRuns(active, seen({ result: 'success' }), 60_000).size).toBe(0)
  expect(lastFailedRuns(failed, seen({ job: { kind: 'restart', result: 'running' } }), 100).size).toBe(0)
})

it('a failed run that the agent never saw is taken from the run that follows it', () => {
  const previousRun = { invocationId: 'first', result: 'exit-code' }
  const runs = lastFailedRuns(new Map(), seen({ result: 'success', invocationId: 'second', previousRun }), 0)
  expect(runs.get('web')?.runtime).toMatchObject({ ...previousRun, subState: 'auto-restart' })
})
