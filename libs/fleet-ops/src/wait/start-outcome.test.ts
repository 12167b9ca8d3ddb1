import type { AgentUnitReport, FleetUnitState } from '@cluster/fleet-api'
import { expect, it } from 'vitest'
import { createStartOutcomeChecker } from './start-outcome.ts'

const stateOf = (activeState: string, report: AgentUnitReport): FleetUnitState => ({
  ...{ name: 'a.timer', machineId: '1a', hash: '0'.repeat(40), loadState: 'loaded', subState: '' },
  ...{ activeState, report },
})
const expected = { targetState: 'launched' } as const
const up = stateOf('active', { start: { status: 'succeeded', outcome: 'up' } })

it('a missing unit that is started by the same command gets five seconds to arrive', () => {
  const reason = { kind: 'missing-trigger' as const, text: 'in whatever words', about: 'a.service' }
  const lacking = stateOf('inactive', { start: { status: 'failed' }, reason })
  expect(createStartOutcomeChecker(expected)(lacking, 3000)).toEqual({ kind: 'failed' })
  const check = createStartOutcomeChecker({ ...expected, together: ['a.timer', 'a.service'] })
  expect([check(lacking, 3000), check(lacking, 7000), check(up, 7500)]).toEqual([undefined, undefined, { kind: 'up' }])
  expect(check(lacking, 8000)).toEqual({ kind: 'failed' })
})

it('a restart that was refused has failed, though the unit goes on running', () => {
  const reason = { kind: 'name-taken' as const, text: 'this machine has its own a.service' }
  const refused = stateOf('active', { order: '2', start: { status: 'failed' }, reason })
  expect(createStartOutcomeChecker({ ...expected, order: '2' })(refused, 100)).toEqual({ kind: 'failed' })
})

it('the verdict of the agent decides, however much or little time has passed', () => {
  const check = createStartOutcomeChecker(expected)
  expect(check(up, 0)).toEqual({ kind: 'up' })
  expect(check(stateOf('active', { start: { status: 'pending' } }), 60_000)).toBeUndefined()
  const reason = { kind: 'restarts' as const, text: 'in a loop' }
  expect(check(stateOf('active', { start: { status: 'failed', reason } }), 0)).toEqual({ kind: 'failed', reason })
})

it('a verdict on another text, or from before the order, is ignored', () => {
  expect(createStartOutcomeChecker({ ...expected, expectedHash: '1'.repeat(40) })(up, 60_000)).toBeUndefined()
  expect(createStartOutcomeChecker({ ...expected, order: '2' })(up, 60_000)).toBeUndefined()
})

it.each([
  ['active', { kind: 'up' }],
  ['activating', undefined],
  ['inactive', { kind: 'failed', reason: { kind: 'unknown', text: expect.stringContaining('does not know how') } }],
])('an order that the agent has taken and has no result for is judged by the state %s', (activeState, outcome) => {
  const check = createStartOutcomeChecker({ ...expected, order: '2' })
  const pending = stateOf(activeState, { order: '2', start: { status: 'pending' } })
  const untracked = stateOf(activeState, { order: '2' })
  const waiting = [check(untracked, 0), check(pending, 1000), check(untracked, 6000), check(untracked, 10_000)]
  expect(waiting).toEqual([undefined, undefined, undefined, undefined])
  expect(check(untracked, 11_000)).toEqual(outcome)
})

it.each([
  ['passing', { kind: 'up' }],
  ['starting', undefined],
  ['failing', { kind: 'failed', reason: expect.objectContaining({ kind: 'not-ready' }) }],
] as const)('an order without a result is judged by the health %s of an active unit', (status, outcome) => {
  const check = createStartOutcomeChecker({ ...expected, order: '2' })
  const untracked = stateOf('active', { order: '2', health: { status, text: 'connection refused' } })
  expect([check(untracked, 0), check(untracked, 5000)]).toEqual([undefined, outcome])
})

it('a unit that has crashed since its successful start is not up', () => {
  expect(createStartOutcomeChecker(expected)({ ...up, activeState: 'failed' }, 0)).toEqual({ kind: 'failed' })
})

it('keeps waiting while the agent retries a timer whose service arrived after it', () => {
  const check = createStartOutcomeChecker({
    targetState: 'launched',
    together: ['a.service'],
  })
  const reason = { kind: 'missing-trigger' as const, text: 'a.service is not on this machine', about: 'a.service' }
  const states = { loadState: 'loaded', activeState: 'inactive', subState: 'dead' }
  const timer = { name: 'a.timer', hash: '', machineId: 'm1', ...states }
  expect(check({ ...timer, report: { start: { status: 'failed', reason } } }, 0)).toBeUndefined()
  expect(check({ ...timer, report: { start: { status: 'succeeded' } } }, 100)).toEqual({ kind: 'up' })
})
