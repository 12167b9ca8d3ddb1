import type { UnitRuntimeState } from '@cluster/unit-manager'
import { expect, it } from 'vitest'
import { lastFailureStates } from './failed-runs.ts'

const seen = (more: Partial<UnitRuntimeState>): ReadonlyMap<string, UnitRuntimeState> =>
  new Map([['web', { hash: undefined, loadState: 'loaded', activeState: 'activating', subState: 'pulling', ...more }]])

const failed = lastFailureStates(
  new Map(),
  seen({ activeState: 'deactivating', result: 'exit-code', invocationId: 'first' }),
)

it('a failed run is remembered while the next one starts', () =>
  expect(lastFailureStates(failed, seen({ result: 'success' })).get('web')).toMatchObject({ invocationId: 'first' }))

it('it is forgotten when the unit is up, or is started by a new job', () => {
  expect(lastFailureStates(failed, seen({ activeState: 'active' })).size).toBe(0)
  expect(lastFailureStates(failed, seen({ job: { kind: 'restart', result: 'running' } })).size).toBe(0)
})
