import type { UnitRuntimeState } from '@cluster/unit-manager'
import { describe, expect, it } from 'vitest'
import type { ClusterView } from '../registry/cluster-view.ts'
import { backupPauseOf, pausedUnitsOf, unitsToPause } from './pauses.ts'

const [unit, job] = ['db.service', 'fleet-backup-db.service']

// Only the parts that the function reads.
const view = {
  units: new Map([[unit, { targetState: 'launched' }]]),
  states: new Map(),
  records: { backup: new Map([[job, { set: { mode: 'stop', units: [unit, job] } }]]) },
} as unknown as ClusterView

const inactive: UnitRuntimeState = { loadState: 'loaded', activeState: 'inactive', subState: 'dead', hash: '' }
const exit = { kind: 'exited', status: 0 } as const

it.each<readonly [string, Partial<UnitRuntimeState>, string | undefined]>([
  ['was stopped', { invocationId: '1', exit, wasStopped: true }, 'paused'],
  ['has ended by itself', { invocationId: '1', exit }, undefined],
  ['has never run', {}, undefined],
])('during the pause of its backup, a unit that %s', (_, state, kind) => {
  const runtimes = new Map([
    [unit, { ...inactive, ...state }],
    [job, { ...inactive, activeState: 'activating' }],
  ])
  const input = { view, runtimes, machine: 'm1' }
  expect(backupPauseOf({ ...input, pausing: new Set([job]) }, unit)?.kind).toBe(kind)
  expect(backupPauseOf({ ...input, pausing: new Set() }, unit), 'before the pause').toBeUndefined()
})

it.each([
  ['waits for a job that runs', 'start', {}, []],
  ['stops a job that waits for its restart', 'auto-restart', {}, [unit]],
  ['stops a job that keeps restarting', 'start', { restartLoop: {} }, [unit]],
])('a move with data %s', (_, subState, report, stopped) => {
  const record = { set: { units: [unit] }, transfer: { kind: 'move', phase: 'final', from: 'm1', to: 'm2' } }
  const moving = {
    units: new Map([[unit, { options: [{ section: 'Service', name: 'Type', value: 'oneshot' }] }]]),
    states: new Map([[unit, new Map([['m1', { report }]])]]),
    records: { backup: new Map([[job, record]]) },
  } as unknown as ClusterView
  const runtimes = new Map([[unit, { ...inactive, activeState: 'activating', subState }]])
  expect(unitsToPause(moving, runtimes, 'm1')).toEqual(stopped)
})

describe.each([
  ['move', 'final'],
  ['restore', 'install'],
])('a %s in the phase %s', (kind, phase) => {
  const [work, triggers] = ['work.service', ['work.path', 'work.timer']]

  it.each<[string, readonly string[], true | undefined, readonly string[]]>([
    ['stops a timer before anything else', ['work.timer'], undefined, ['work.timer']],
    ['stops a path unit before anything else', ['work.path'], undefined, ['work.path']],
    ['stops no companion of a running job', [work], undefined, []],
    ['stops the units when no job can run', [], undefined, [unit]],
    ['stops everything at once if it is forced', [work, ...triggers], true, [unit, work, ...triggers]],
  ])('%s', (_, up, isForced, stopped) => {
    const record = {
      set: { units: [unit, work, ...triggers] },
      transfer: { kind, phase, from: 'm1', to: 'm2', isForced },
    }
    const moving = {
      units: new Map([[work, { options: [{ section: 'Service', name: 'Type', value: 'oneshot' }] }]]),
      states: new Map(),
      records: { backup: new Map([[job, record]]) },
    } as unknown as ClusterView
    const stateOf = (name: string) => ({
      ...inactive,
      activeState: name === work ? 'activating' : 'active',
      subState: 'start',
    })
    const runtimes = new Map([unit, ...up].map((name) => [name, stateOf(name)]))
    expect(unitsToPause(moving, runtimes, 'm1')).toEqual(stopped)
  })
})

it.each<[string, object, string, readonly string[]]>([
  ['the old machine of a move', { phase: 'final' }, 'm1', [unit, job, 'inner.service']],
  ['the new machine', { phase: 'install' }, 'm2', [unit, job, 'inner.service']],
  ['a third machine', { phase: 'install' }, 'm3', [unit, job]],
  ['the home after a failed restore', { phase: 'failed', keepsStopped: true }, 'm1', [unit, job, 'inner.service']],
  ['the new machine after a failed restore', { phase: 'failed', keepsStopped: true }, 'm2', [unit, job]],
  ['the new machine while the units may go back', { phase: 'trial', trialUnits: [unit] }, 'm2', [job]],
  ['the new machine if there is no way back', { phase: 'switch' }, 'm2', []],
])('a transfer pauses the right units on %s', (_, transfer, machine, paused) => {
  const unitWith = (name: string, key: string) =>
    [name, { name, machine, requirements: {}, settings: { dataKeys: [key] } }] as const
  const units = new Map([unitWith('inner.service', 'state:db/wal'), unitWith('other.service', 'state:db2')])
  const set = { units: [unit, job], places: [{ place: { kind: 'state', name: 'db' } }] }
  const record = Object({ set, transfer: { from: 'm1', to: 'm2', ...transfer } })
  expect(pausedUnitsOf(Object({ units }), record, machine)).toEqual(paused)
})
