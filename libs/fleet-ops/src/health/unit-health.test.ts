import type { FleetMachine, FleetUnit, FleetUnitState, UnitStatusKind } from '@cluster/fleet-api'
import { parseUnitOptions } from '@cluster/testing/support/api-cluster'
import { hashOptions, type UnitFailureKind } from '@cluster/unit-file/internal'
import { expect, it } from 'vitest'
import { machinesById } from '../cluster/machine-label.ts'
import { classifyUnits, countUnits } from './unit-health.ts'

const machines: readonly FleetMachine[] = [
  { id: 'm1', primaryIp: '', metadata: { disk: 'ssd' } },
  { id: 'm2', primaryIp: '', metadata: {} },
]

const unit = (name: string, lines: string, more: Partial<FleetUnit> = {}): FleetUnit => ({
  name,
  options: parseUnitOptions(`[Service]\nExecStart=/bin/web\n${lines}`),
  targetState: 'launched',
  currentState: 'launched',
  machineId: 'm1',
  ...more,
})

/** @param states systemd's active state and sub-state, such as `active running` */
function stateOf({ name, options }: FleetUnit, states: string, more: Partial<FleetUnitState> = {}): FleetUnitState {
  const [activeState = '', subState = ''] = states.split(' ')
  return { name, machineId: 'm1', hash: hashOptions(options), loadState: 'loaded', activeState, subState, ...more }
}

const classify = (units: readonly FleetUnit[], states: readonly FleetUnitState[]) =>
  classifyUnits({ machines: machinesById(machines), units, states, anomalies: undefined })

const summary = (...args: Parameters<typeof classify>): readonly string[] =>
  classify(...args).map(({ name, kind, machineId = '-' }) => `${name} ${machineId} ${kind}`)

const because = (kind: UnitFailureKind) => ({ report: { reason: { kind, text: 'why' } } })
const simple = unit('a.service', '')
const oneshot = unit('a.service', 'Type=oneshot')
const remaining = unit('a.service', 'Type=oneshot\nRemainAfterExit=yes')
const loaded = { ...simple, targetState: 'loaded' }

it.each<[string, UnitStatusKind, FleetUnit, string, Partial<FleetUnitState>?]>([
  ['an active service', 'running', simple, 'active running'],
  ['a dead service without a reason', 'stopped', simple, 'inactive dead'],
  [
    'a service that is said to have ended elsewhere',
    'stopped',
    simple,
    'inactive dead',
    { report: { hasEnded: true } },
  ],
  ['a service that has exited with 0', 'stopped', simple, 'inactive dead', because('ended')],
  ['a service that hangs in its stop', 'stopping', simple, 'deactivating stop-sigterm'],
  ['a state of a newer systemd', 'stopped', simple, 'hibernating frozen'],
  ['a service that is not ready', 'starting', simple, 'activating start'],
  [
    'a start that waits for a dependency',
    'starting',
    simple,
    'inactive dead',
    { report: { job: { kind: 'start', result: 'running' } } },
  ],
  ['a container at its first start', 'pulling', simple, 'activating pulling'],
  [
    'a container that starts again after a crash',
    'starting',
    simple,
    'activating pulling',
    { report: { restarts: 1 } },
  ],
  ['a service between two runs', 'restarting', simple, 'activating auto-restart'],
  ['a service on its way to a restart', 'restarting', simple, 'inactive dead-before-auto-restart'],
  ['an active service with another unit file', 'outdated', simple, 'active running', { hash: 'old' }],
  [
    'an old run whose replacement was refused',
    'failed',
    simple,
    'active running',
    { hash: 'old', ...because('refused') },
  ],
  ['an active service whose file is gone', 'failed', simple, 'active running', { loadState: 'not-found' }],
  ['a service with an unmet condition', 'failed', simple, 'inactive dead', because('condition')],
  ['a oneshot with an unmet condition', 'skipped', oneshot, 'inactive dead', because('condition')],
  ['an unmet assertion', 'failed', simple, 'inactive dead', because('assertion')],
  ['a oneshot at work', 'running', oneshot, 'activating start'],
  ['a oneshot that has succeeded', 'finished', oneshot, 'inactive dead'],
  ['a oneshot that was never started', 'stopped', { ...oneshot, currentState: 'loaded' }, 'inactive dead'],
  ['a oneshot that was interrupted', 'stopped', oneshot, 'inactive dead', because('stopped')],
  ['a oneshot that failed on its last machine', 'failed', oneshot, 'inactive dead', because('exited')],
  ['an inactive oneshot that should remain active', 'stopped', remaining, 'inactive dead'],
  ['a unit that is only loaded', 'loaded', loaded, 'inactive dead'],
  ['a loaded unit whose last run failed', 'failed', loaded, 'failed failed'],
])('%s is %s', (_title, kind, wanted, states, more) => {
  expect(summary([wanted], [stateOf(wanted, states, more)])).toEqual([`a.service m1 ${kind}`])
})

it('a service that has exited with 0 is finished while its timer waits on the same machine', () => {
  const timer = unit('a.timer', '')
  const ended = stateOf(simple, 'inactive dead', because('ended'))
  expect(summary([simple, timer], [ended, stateOf(timer, 'active waiting')])).toEqual([
    'a.service m1 finished',
    'a.timer m1 running',
  ])
  expect(summary([simple, timer], [ended, stateOf(timer, 'inactive dead')])).toEqual([
    'a.service m1 stopped',
    'a.timer m1 stopped',
  ])
})

it('a unit that runs twice, or that the registry does not know, is a stray', () => {
  const running = stateOf(simple, 'active running')
  expect(summary([simple], [running, { ...running, machineId: 'm2' }, { ...running, name: 'gone.service' }])).toEqual([
    'a.service m1 running',
    'a.service m2 stray',
    'gone.service m1 stray',
  ])
})

it('a global unit must run on every machine that fits and has no conflicting unit', () => {
  const global = (lines: string) => unit('g.service', `[X-Fleet]\nGlobal=true\n${lines}`, { machineId: undefined })
  const onFirst = (wanted: FleetUnit, ...others: FleetUnit[]) =>
    summary([wanted, ...others], [stateOf(wanted, 'active running')]).filter((line) => line.startsWith('g.'))
  expect(onFirst(global(''))).toEqual(['g.service m1 running', 'g.service m2 not-loaded'])
  expect(onFirst(global('MachineMetadata=disk=ssd'))).toEqual(['g.service m1 running'])
  expect(onFirst(global('Conflicts=a.service'), { ...simple, machineId: 'm2' })).toEqual(['g.service m1 running'])
  expect(summary([global('MachineMetadata=disk=tape')], [])).toEqual(['g.service - waiting'])
})

it('counts each unit once, by its worst state', () => {
  const global = unit('g.service', '[X-Fleet]\nGlobal=true')
  const template = unit('t@.service', '', { targetState: 'inactive' })
  const states = [stateOf(global, 'active running'), stateOf(global, 'failed failed', { machineId: 'm2' })]
  const counts = Object.entries(countUnits(classify([global, template, simple], states)))
  expect(Object.fromEntries(counts.filter(([, count]) => count > 0))).toEqual({
    failed: 1,
    inactive: 1,
    'not-loaded': 1,
  })
})
