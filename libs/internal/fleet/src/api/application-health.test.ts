import { type ApplicationInstance, type ApplicationStatus, statusWithoutRun } from '@cluster/fleet-api'
import { expect, it } from 'vitest'
import { healthOf } from './application-health.ts'

type Given = Partial<ApplicationInstance> & { readonly isStopped?: true; readonly isNewRun?: true }

const down = (...status: Parameters<typeof statusWithoutRun>): Given => ({
  isReady: false,
  status: statusWithoutRun(...status),
})
const stopped: Given = { ...down('stopped'), isStopped: true }
const lost = down('waiting', { kind: 'machine-lost', text: '' })

type Row = [string, ApplicationStatus['state'] | 'stuck', readonly Given[], ApplicationStatus['health']]

it.each<Row>([
  ['all instances are ready', 'done', [{}, {}], 'ready'],
  ['the previous revision serves after a failure', 'rolled-back', [{}], 'ready'],
  ['a backup pauses an instance', 'done', [down('waiting', { kind: 'paused', text: '' })], 'ready'],
  ['a running job pauses a timer', 'done', [down('waiting', { kind: 'job-runs', text: '' })], 'ready'],
  ['a restore of its own unit pauses it', 'done', [down('waiting', { kind: 'paused', text: '', about: '0' })], 'ready'],
  [
    'a restore of another application pauses it',
    'done',
    [down('waiting', { kind: 'paused', text: '', about: 'net' })],
    'degraded',
  ],
  ['an instance awaits its rollback', 'rolling-back', [down('outdated')], 'updating'],
  ['an instance keeps crashing in its step', 'rolling', [{ ...down('restarting'), step: 'update' }], 'degraded'],
  ['an instance was stopped by hand', 'stuck', [{}, stopped], 'updating'],
  ['an instance keeps crashing', 'done', [{}, down('restarting')], 'degraded'],
  [
    'a ready instance has failed to reload',
    'done',
    [{ ...down('outdated', { kind: 'reload-failed', text: '' }), isReady: true }],
    'degraded',
  ],
  ['some instances are stopped', 'done', [{}, stopped], 'degraded'],
  ['all instances are stopped', 'done', [stopped, stopped], 'stopped'],
  ['the count is 0', 'done', [], 'stopped'],
  ['an instance is in its step', 'rolling', [{ ...down('not-ready'), step: 'update' }], 'updating'],
  ['a new instance starts', 'rolling', [down('starting'), { ...down('not-ready'), isNewRun: true }], 'updating'],
  ['only the spare has failed', 'rolling', [{}, { ...down('failed'), role: 'spare' }], 'updating'],
  ['a migration runs', 'rolling', [down('running')], 'updating'],
  ['a canary waits', 'paused', [{}], 'updating'],
  ['the machine of an instance is down', 'rolling', [{}, lost], 'degraded'],
  ['an untouched instance fails its check', 'rolling', [down('not-ready')], 'degraded'],
  ['an instance fails in its step', 'rolling', [{ ...down('failed'), step: 'update' }], 'degraded'],
  ['an instance does not come up', 'stuck', [down('waiting')], 'degraded'],
])('%s, and the update is %s', (_, state, given, health) => {
  const instances = given.map((each, at) => ({
    unit: `${at}`,
    role: 'regular' as const,
    isReady: true,
    status: statusWithoutRun('running'),
    ...each,
  }))
  const groups = [{ name: 'web@.service', size: 0, ready: 0, steps: 0, readyTimeoutMs: 0, instances }]
  const update = state === 'stuck' ? ({ state: 'rolling', isStuck: true } as const) : { state }
  const fact =
    (key: 'isStopped' | 'isNewRun') =>
    ({ unit }: ApplicationInstance) =>
      given[Number(unit)]?.[key] === true
  expect(healthOf({ ...update, groups }, { isStopped: fact('isStopped'), isNewRun: fact('isNewRun') })).toBe(health)
})

it.each([
  [{ name: 'fleet-backup-db.timer' }, 'stopped'],
  [{ name: 'report.service', isLoadOnly: true }, 'stopped'],
  [{ name: 'report.timer' }, 'degraded'],
])('if only %j was not stopped, the application is %s', (other, health) => {
  const groupOf = (group: { readonly name: string }, given: Given) =>
    Object({ ...group, instances: [{ unit: group.name, role: 'regular', ...given }] })
  const groups = [groupOf({ name: 'db.service' }, stopped), groupOf(other, down('running'))]
  expect(
    healthOf({ state: 'done', groups }, { isStopped: ({ unit }) => unit === 'db.service', isNewRun: () => false }),
  ).toBe(health)
})
