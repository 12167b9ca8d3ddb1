import { expect, it } from 'vitest'
import { unitKeys, viewOf } from '../../test/secret-views.ts'
import { encodeMachine, encodeUnitState } from '../registry/codec.ts'
import { planDuplicateUnloads } from './duplicates.ts'

const [own, other] = ['1'.repeat(32), '2'.repeat(32)]
const running = { loadState: 'loaded', activeState: 'active', subState: 'running', hash: '0'.repeat(40) }
const machine = (id: string) => encodeMachine({ id, publicIp: '', metadata: {}, engineDisabled: false, version: '' })

it.each([
  ['unloads a unit that another machine has', 'm2', 'active', own, 1],
  ['unloads a unit that the holder of its ID runs too', 'm1', 'active', other, 1],
  ['keeps a unit that has failed on the holder of its ID', 'm1', 'failed', other, 0],
  ['keeps a unit that a second fleetd on the same host reports', 'm1', 'active', own, 0],
  ['keeps a unit whose machine is lost', 'm3', 'active', other, 0],
  ['keeps a unit that has no machine', undefined, 'active', other, 0],
])('a displaced machine %s', (_, target, activeState, invocation, unloads) => {
  const view = viewOf({
    ...unitKeys('a.service', '[Service]\nExecStart=/bin/a\n'),
    'machines/m1/object': machine('m1'),
    'machines/m2/object': machine('m2'),
    'job/a.service/target': target,
    'states/a.service/m1': encodeUnitState({ ...running, activeState, machine: 'm1', report: { invocation } }),
  })
  const runtimes = new Map([['a.service', { ...running, invocationId: own }]])
  expect(planDuplicateUnloads(runtimes, view, 'm1')).toHaveLength(unloads)
})
