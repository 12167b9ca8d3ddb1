import type { NameRecord } from '@cluster/rollout'
import { replacedMachineId, runSync } from '@cluster/scheduler/internal'
import { expect, it } from 'vitest'
import { type Keys, unitKeys, viewOf } from '../../../test/secret-views.ts'
import { machineKeys, stateKeys } from '../../../test/view-keys.ts'
import { machineRecordCodec } from '../../registry/codec.ts'
import { createNamePlanner } from './name-planner.ts'

const unit = 'web.service'
const placed = { ...machineKeys('m1'), ...unitKeys(unit, '[X-Fleet]\nPort=80\n'), [`job/${unit}/target`]: 'm1' }
const stored: NameRecord = {
  groups: [unit],
  instances: [{ label: '1', unit, machine: 'm1', addresses: ['10.0.0.1'], ports: [], status: 'ready' }],
}

/** A new leader finds a ready instance in the store. `plan` lists them, or `undefined` if the name is not due. */
function beginTerm(keys: Keys) {
  const first = viewOf({ ...placed, ...keys })
  const planner = createNamePlanner(first, ['web'])
  const plan = (nowMs: number, { view = first, isLost = false } = {}) =>
    runSync(planner.plan({ view, nowMs, storedOf: () => stored, isLost: () => isLost })).get('web')?.instances
  return { ...planner, plan }
}

it('an instance stays for 30 s while its registered machine reports nothing', () => {
  const { plan, nextWakeAtMs } = beginTerm({})
  expect(plan(0)).toMatchObject([{ status: 'ready' }])
  expect(nextWakeAtMs()).toBe(30_000)
  expect(plan(30_000)).toMatchObject([{ status: 'unready' }])
})

it.each<[string, Keys]>([
  ['its machine cannot publish states', machineKeys('m1', { isStale: true })],
  ['its unit cannot be read', { [`job/${unit}/object`]: '{' }],
])('an instance stays as it is while %s', (_, keys) => {
  const { plan, wake } = beginTerm({ ...stateKeys(unit, { activeState: 'failed' }), ...keys })
  plan(0)
  wake('web')
  expect(plan(60_000)).toMatchObject([{ status: 'ready' }])
})

it('a oneshot that has ended serves nothing', () => {
  const { plan } = beginTerm(stateKeys(unit, { activeState: 'inactive', report: { hasEnded: true } }))
  expect(plan(0)).toMatchObject([{ status: 'unready' }])
})

it('an instance leaves when its loss is confirmed, although no key changes', () => {
  const { plan, awaitsLoss } = beginTerm({ 'machines/m1/object': undefined })
  expect(plan(0)).toMatchObject([{ status: 'ready' }])
  expect(awaitsLoss()).toBe(true)
  expect(plan(1, { isLost: true })).toMatchObject([{ status: 'unready' }])
})

const record = (more = {}) => machineRecordCodec.encode({ publicIp: '10.0.0.1', metadata: {}, version: '', ...more })
const lost = { 'machines/m1/object': undefined, 'machines/m1/record': record() }
const withKeys = (...lines: readonly string[]) => unitKeys(unit, `[X-Fleet]\nPort=80\n${lines.join('\n')}\n`)
const follower = { ...withKeys('MachineOf=data.service'), ...unitKeys('data.service', '[X-Fleet]\nSticky=yes\n') }

it.each<[string, Keys, string]>([
  ['is sticky', withKeys('Sticky=yes'), 'silent silent'],
  ['follows a sticky unit', follower, 'silent silent'],
  ['is global', withKeys('Global=true'), 'silent silent'],
  ['fits nowhere else', { [`job/${unit}/target`]: undefined }, 'ready silent'],
  ['was stopped', { [`job/${unit}/target-state`]: 'loaded' }, 'unready unready'],
  ['is fenced', withKeys('AtMostOne=true'), 'unready unready'],
  ['is on a forgotten machine', { 'machines/m1/record': undefined }, 'unready unready'],
  ['is on a machine that was shut down', { 'machines/m1/record': record({ isShutDown: true }) }, 'unready unready'],
  ['is on a replaced machine', { [`homes/${unit}`]: replacedMachineId('m1') }, 'unready unready'],
])('the last instance on a lost machine, at once and after 30 s, if it %s', (_, keys, expected) => {
  const { plan, wake } = beginTerm({ ...lost, ...keys })
  const statusAt = (nowMs: number) => {
    wake('web')
    return plan(nowMs, { isLost: true })?.map(({ status, isSilent }) => (isSilent ? 'silent' : status))
  }
  expect(`${statusAt(0)} ${statusAt(30_000)}`).toBe(expected)
})

it('an instance gets the new address of its machine', () => {
  const { plan, note } = beginTerm(stateKeys(unit))
  plan(0)
  expect(note({ keys: [{ kind: 'machine', machine: 'm1' }], units: new Set() })).toBe(true)
  const view = viewOf({ ...placed, ...stateKeys(unit), ...machineKeys('m1', { publicIp: 'fd00::1' }) })
  expect(plan(1, { view })).toMatchObject([{ addresses: ['fd00::1'] }])
})

it.each<[string, Keys, number]>([
  ['it may run it', machineKeys('m1', { metadata: { role: 'edge' } }), 1],
  ['it lacks the metadata', {}, 0],
  [
    'the unit is inactive',
    { ...machineKeys('m1', { metadata: { role: 'edge' } }), [`job/${unit}/target-state`]: 'inactive' },
    0,
  ],
])('a report of a global unit adds a machine to the name only if the unit belongs there: %s', (_, keys, count) => {
  const text = '[X-Fleet]\nPort=80\nGlobal=true\nMachineMetadata=role=edge\n'
  const view = viewOf({ ...machineKeys('m1'), ...unitKeys(unit, text), ...stateKeys(unit), ...keys })
  const plans = runSync(
    createNamePlanner(view, []).plan({ view, nowMs: 0, storedOf: () => undefined, isLost: () => false }),
  )
  expect(plans.get('web')?.instances).toHaveLength(count)
})

it.each(['MachineLabel', 'SecretOnly'])('an instance leaves 30 s after its machine has lost a label of %s=', (key) => {
  const { plan } = beginTerm({ ...withKeys(`${key}=a=1 b=1`), ...stateKeys(unit), 'machines/m1/metadata/a': '1' })
  const isReadyAt = (nowMs: number) => plan(nowMs)?.some(({ status }) => status === 'ready')
  expect([isReadyAt(0), isReadyAt(30_000)]).toEqual([true, false])
})
