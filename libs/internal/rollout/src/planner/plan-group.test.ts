/** The end of a step, and the action that a new leader derives from a stored one. */
import { expect, it } from 'vitest'
import { createFakeCluster, group } from '../../test/fake-cluster.ts'
import type { Step } from '../steps.ts'
import { planGroup } from './plan-group.ts'

function clusterInStep(step: Pick<Step, 'kind' | 'order' | 'hash'>) {
  const cluster = createFakeCluster()
  cluster.put('api', group('api', 'v1'))
  cluster.pass(2)
  cluster.steps.set('api.service', {
    steps: [{ ...step, unit: 'api.service', machine: 'm1', cause: { kind: 'restart' } }],
  })
  return cluster
}

it('a stored restart is ordered once, also after its order has expired', () => {
  const { pass, observation, timers } = clusterInStep({ kind: 'restart', order: '1' })
  expect(pass(1)).toEqual(['start api v1'])
  const cluster = { ...observation, order: () => undefined }
  expect(planGroup({ cluster, timers, nowMs: 3000, wallMs: 0, plannedSteps: new Map() }, 'api.service').writes).toEqual(
    [],
  )
})

it('a restart ends when its machine is lost', () => {
  const { pass, machines, steps } = clusterInStep({ kind: 'restart', order: '1' })
  machines.set('m1', 'lost')
  pass(1)
  expect(steps.size).toBe(0)
})

it('a restart ends when an operator stops the unit', () => {
  const { pass, setTargetState, steps } = clusterInStep({ kind: 'restart', order: '1' })
  setTargetState('api.service', 'loaded')
  pass(1)
  expect(steps.size).toBe(0)
})

it.each([{ kind: 'move' }, { kind: 'update', hash: 'unwanted' }] as const)(
  'a step that can no longer be carried out ends: $kind',
  (step) => {
    const { pass, machines, steps } = clusterInStep(step)
    machines.set('m2', 'lost').set('m3', 'lost')
    expect(pass(1)).toEqual([])
    expect(steps.size).toBe(0)
  },
)

it('a oneshot that has ended does not run again after an ordinary move', () => {
  const { put, observation: cluster, timers } = clusterInStep({ kind: 'move' })
  put('api', group('api', 'v1'), { machine: 'm2', ended: { machine: 'm1' } })
  expect(planGroup({ cluster, timers, nowMs: 0, wallMs: 0, plannedSteps: new Map() }, 'api.service').writes).toEqual([])
})

it('the leader wakes up at the end of a pause of Recover=', () => {
  const { put, pass, observation: cluster, timers } = createFakeCluster()
  put('api', group('api', 'dies', 'Recover=restart'))
  pass(5)
  expect(planGroup({ cluster, timers, nowMs: 5000, wallMs: 0, plannedSteps: new Map() }, 'api.service').wakeAtMs).toBe(
    14_000,
  )
})

it('a job moves at once if its agent need not acknowledge, although no request is stored', () => {
  const { put, pass, machines, observation, timers } = createFakeCluster()
  put('report', group('report', 'v1', '[Service]\nType=oneshot'))
  pass(2)
  machines.set('m1', 'draining')
  const cluster = { ...observation, isAcknowledged: () => true }
  const { writes } = planGroup({ cluster, timers, nowMs: 3000, wallMs: 0, plannedSteps: new Map() }, 'report.service')
  expect(writes).toMatchObject([{ kind: 'steps', after: { steps: [{ kind: 'move' }] } }])
})
