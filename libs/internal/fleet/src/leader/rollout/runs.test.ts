import type { AgentUnitReport } from '@cluster/fleet-api'
import type { Run } from '@cluster/rollout'
import type { UnitFailureKind } from '@cluster/unit-file/internal'
import { expect, it } from 'vitest'
import { runningState } from '../../../test/view-keys.ts'
import { runOf } from './runs.ts'

const because = (kind: UnitFailureKind) => ({ reason: { kind, text: kind } })
const failedStart = { start: { status: 'failed' } } as const
const stopJob = { job: { kind: 'stop', result: 'done' } } as const

it.each<[string, AgentUnitReport, Run['status']]>([
  ['active', { health: { status: 'starting' } }, 'unready'],
  ['activating', { ...failedStart, ...because('exited') }, 'unready'],
  ['inactive', because('start-after'), 'held'],
  ['inactive', { start: { status: 'succeeded', outcome: 'skipped' } }, 'skipped'],
  ['inactive', because('stopped'), 'stopped'],
  ['inactive', { reason: { kind: 'stopped', text: '', about: 'db.service' } }, 'unready'],
  ['inactive', { ...stopJob, order: '1' }, 'stopped'],
  ['inactive', { ...stopJob, order: '1', isStoppedByTarget: true }, 'unready'],
  ['inactive', stopJob, 'unready'],
  ['inactive', { start: { status: 'succeeded', outcome: 'ended' } }, 'succeeded'],
  ['failed', { start: { status: 'succeeded', outcome: 'ended' }, ...because('exited') }, 'failed'],
  ['failed', { start: { status: 'pending' } }, 'unready'],
  ['inactive', { ...failedStart, ...because('missing-dependency') }, 'unready'],
  ['inactive', { ...failedStart, ...because('exited'), hasEnded: true }, 'failed'],
])('a unit that is %s and reports %j is %s', (activeState, report, status) =>
  expect(runOf({ ...runningState, activeState, report }).status).toBe(status),
)

it.each<[AgentUnitReport, Partial<Run>]>([
  [{ isOutdated: true }, { isOutdated: true, pending: undefined }],
  [{ job: { kind: 'restart', result: 'running' } }, { isOutdated: true }],
  [{ job: { kind: 'stop', result: 'running' } }, { isOutdated: true }],
  [because('start-after'), { isHeld: true }],
  [because('fetching'), { isHeld: true }],
  [because('secret-withheld'), { isHeld: true }],
  [{ fetch: { hash: 'next', ...because('image') } }, { pending: { hash: 'next', problem: { text: 'image' } } }],
  [
    { isOutdated: true, ...because('reload-failed') },
    { pending: { hash: runningState.hash, problem: { text: 'reload-failed' } } },
  ],
  [because('reload-failed'), { pending: undefined }],
  [{ refusedText: 'next', ...because('unsupported') }, { pending: { hash: 'next', problem: { text: 'unsupported' } } }],
  [{ refusedText: 'next', ...because('missing-dependency') }, { pending: undefined }],
  [{ refusedText: 'next', ...because('no-answer') }, { pending: undefined }],
])('a serving unit that reports %j has %j', (report, run) =>
  expect(runOf({ ...runningState, report })).toMatchObject(run),
)

it.each<[string, AgentUnitReport, true | undefined]>([
  ['deactivating', { job: { kind: 'restart', result: 'running' } }, true],
  ['deactivating', { job: { kind: 'start', result: 'running' } }, true],
  ['active', { job: { kind: 'restart', result: 'running' } }, true],
  ['inactive', because('still-elsewhere'), true],
  ['activating', { job: { kind: 'restart', result: 'running' } }, undefined],
  ['deactivating', { job: { kind: 'restart', result: 'done' } }, undefined],
])('a unit that is %s and reports %j waits for the end of its old process: %s', (activeState, report, isStopping) =>
  expect(runOf({ ...runningState, activeState, report }).isStopping).toBe(isStopping),
)
