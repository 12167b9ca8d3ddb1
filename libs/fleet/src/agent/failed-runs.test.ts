import type { UnitRuntime } from '@cluster/unit-manager'
import { expect, it } from 'vitest'
import { failedRuns } from './failed-runs.ts'

const seen = (more: Partial<UnitRuntime>): ReadonlyMap<string, UnitRuntime> =>
  new Map([['web', { hash: undefined, loadState: 'loaded', activeState: 'activating', subState: 'pulling', ...more }]])

const failed = failedRuns(new Map(), seen({ activeState: 'deactivating', result: 'exit-code', invocationId: 'first' }))

it('a failed run is remembered while the next one starts', () =>
  expect(failedRuns(failed, seen({ result: 'success' })).get('web')).toMatchObject({ invocationId: 'first' }))

it('it is forgotten when the unit is up, or is started by a new job', () => {
  expect(failedRuns(failed, seen({ activeState: 'active' })).size).toBe(0)
  expect(failedRuns(failed, seen({ job: { kind: 'restart', result: 'running' } })).size).toBe(0)
})
