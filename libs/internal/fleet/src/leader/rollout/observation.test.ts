import { defaultPolicy } from '@cluster/scheduler'
import { expect, it } from 'vitest'
import { type Keys, unitKeys, viewOf } from '../../../test/secret-views.ts'
import { machineKeys, stateKeys } from '../../../test/view-keys.ts'
import { encodeCordon } from '../../registry/codec.ts'
import { createGroupIndex } from './group-index.ts'
import { createObservation } from './observation.ts'

const unit = 'web.service'

function observe(keys: Keys) {
  const [view, index] = [viewOf({ ...machineKeys('m1'), ...keys }), createGroupIndex()]
  for (const name of view.units.keys()) index.updateUnit(view, name)
  const input = { view, placementView: view, index, policy: defaultPolicy, machineTtlMs: 5000, wallMs: 0 }
  return { index, ...createObservation({ ...input, isLost: (id) => id === 'gone', onRead: () => undefined }) }
}

it('the states of a machine that cannot publish them are no data', () => {
  expect(observe(stateKeys(unit)).run(unit, 'm1')?.status).toBe('ready')
  expect(observe({ ...stateKeys(unit), ...machineKeys('m1', { isStale: true }) }).run(unit, 'm1')).toBeUndefined()
})

it('a machine that is not registered is missing until its loss is confirmed', () => {
  expect(observe({}).machine('away').status).toBe('missing')
  expect(observe({}).machine('gone').status).toBe('lost')
})

it.each([
  [{ drain: false }, { status: 'up' }],
  [{ drain: true }, { status: 'draining', isDrainForced: undefined }],
  [
    { drain: true, isForced: true },
    { status: 'draining', isDrainForced: true },
  ],
] as const)('a machine with the cordon %j is %j', (cordon, machine) =>
  expect(observe({ 'cordon/m1': encodeCordon(cordon) }).machine('m1')).toMatchObject(machine),
)

it('a forced reboot that has no slot does not force a drain', () => {
  const request = JSON.stringify({ source: 'operator', bootId: 'boot', atMs: 1, isForced: true })
  const { machine } = observe({ 'cordon/m1': encodeCordon({ drain: true }), 'reboot/wanted/m1': request })
  expect(machine('m1').isDrainForced).toBeUndefined()
})

it('a dead machine may look alive for a second longer than its TTL', () => expect(observe({}).lossDelayMs()).toBe(6000))

it.each([
  ['Requires', [unit]],
  ['Requisite', [unit]],
  ['BindsTo', [unit]],
  ['PartOf', [unit]],
  ['Wants', []],
])('the restart of a unit that is named in %s= interrupts %j', (key, dependents) =>
  expect([...observe(unitKeys(unit, `[Unit]\n${key}=db.service\n`)).dependentsOf('db.service')]).toEqual(dependents),
)

it.each(['MaxUnavailable=1', 'Recover=restart'])('a group with only %s is planned', (line) =>
  expect(observe(unitKeys(unit, `[X-Fleet]\n${line}\n`)).index.mayNeedSteps(unit)).toBe(true),
)

it.each([
  ['is due in two seconds', { subState: 'waiting', report: { timer: { nextElapseMs: 2000 } } }, true],
  ['has elapsed, and the run is not published yet', { subState: 'running' }, true],
  ['is no longer paused', { subState: 'dead', report: { reason: { kind: 'job-runs' as const, text: '' } } }, true],
  ['is due in a minute', { subState: 'waiting', report: { timer: { nextElapseMs: 60_000 } } }, false],
])('an idle job whose timer %s is waited for only if its run is imminent', (_, timer, isRunning) => {
  const { jobRunSinceMs } = observe({
    ...unitKeys('job.timer', '[Timer]\nOnCalendar=daily\n'),
    ...stateKeys('job.timer', timer),
    ...stateKeys('job.service', { activeState: 'inactive', subState: 'dead' }),
  })
  expect(jobRunSinceMs('job.service', 'm1') !== undefined).toBe(isRunning)
})

it.each([
  [59_000, [], true],
  [59_000, ['m1'], false],
  [2000, ['m1'], true],
  [60_000, [], false],
])('a move waits for a timer that is due in %i ms and is paused on %j: %j', (nextElapseMs, pausedOn, waits) => {
  const { jobRunSinceMs } = observe({
    ...unitKeys('job.timer', '[Timer]\nOnCalendar=daily\n'),
    ...stateKeys('job.timer', { subState: 'waiting', report: { timer: { nextElapseMs } } }),
    ...stateKeys('job.service', { activeState: 'inactive', subState: 'dead' }),
    'job/job.service/runs': JSON.stringify({ active: [], last: [], pausedOn }),
  })
  expect(jobRunSinceMs('job.service', 'm1', true) !== undefined).toBe(waits)
})
