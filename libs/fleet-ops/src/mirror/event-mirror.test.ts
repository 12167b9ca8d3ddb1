import { type ApplicationInstance, type ApplicationStatus, type FleetEvent, statusWithoutRun } from '@cluster/fleet-api'
import { defaultPolicy } from '@cluster/scheduler'
import { expect, it } from 'vitest'
import { createEventMirror } from './event-mirror.ts'

const synced: FleetEvent = { kind: 'synced' }
const snapshotStart: readonly FleetEvent[] = [
  { kind: 'reset' },
  {
    kind: 'cluster',
    cluster: {
      name: 'shop',
      servedBy: 'm1',
      version: '1',
      engine: {},
      policy: defaultPolicy,
      brakePolicy: 'off',
      brake: { kind: 'idle', released: [] },
      unconfirmedMachines: [],
      anomalies: { duplicateMachines: [], staleMachines: [], unreadableUnits: [] },
      unanswered: [],
    },
  },
]
const unit = (name: string): FleetEvent => ({ kind: 'unit', unit: { name, options: [] } })

function replicaOf(...events: readonly FleetEvent[]) {
  const replica = createEventMirror()
  const take = (...more: readonly FleetEvent[]) => {
    for (const event of more) replica.take(event)
    return replica.data()
  }
  return { take, first: take(...snapshotStart, ...events, synced) }
}

it('keeps the old data during a new snapshot, and changes over at its end', () => {
  const { take, first } = replicaOf(unit('a'), unit('b'))
  expect(take(...snapshotStart, unit('c'))).toBe(first)
  expect([...(take(synced)?.units.keys() ?? [])]).toEqual(['c'])
  expect([...(first?.units.keys() ?? [])]).toEqual(['a', 'b'])
})

it('never shows a part of a batch, also if the rest does not come', () => {
  const { take, first } = replicaOf(unit('a'))
  expect(take({ kind: 'unit-gone', name: 'a' })).toBe(first)
  expect(take({ kind: 'store-away', reasons: [] }, synced)).toBe(first)
})

it('takes events about names that it does not know', () => {
  const { take } = replicaOf()
  const state = { name: '__proto__', machineId: 'm9', hash: '', activeState: '', loadState: '', subState: '' }
  const data = take(
    { kind: 'unit-gone', name: 'new' },
    unit('new'),
    { kind: 'state-gone', name: 'other', machineId: 'm9' },
    { kind: 'machine-gone', machineId: 'm9' },
    { kind: 'instance-gone', application: 'shop', group: 'web@.service', unit: 'web@1.service' },
    { kind: 'state', state },
    synced,
  )
  expect([...(data?.units.keys() ?? [])]).toEqual(['new'])
  expect([...(data?.states ?? [])]).toEqual([['__proto__', [state]]])
})

it('keeps the objects of the parts that have not changed', () => {
  const { take, first } = replicaOf(unit('a'))
  const next = take(unit('b'), synced)
  expect(next?.units.size).toBe(2)
  for (const part of ['states', 'machines', 'details'] as const) expect(next?.[part]).toBe(first?.[part])
})

it('gives an application its instances in natural order, and follows one that moves', () => {
  const [application, group] = ['shop', 'web@.service']
  const status: ApplicationStatus = {
    name: application,
    state: 'done',
    newest: { number: 1, atMs: 0, user: 'ann', cause: { kind: 'apply', message: 'apply' } },
    wanted: 1,
    health: 'ready',
    groups: [{ name: group, size: 2, ready: 2, steps: 0, readyTimeoutMs: 0, instances: [] }],
  }
  const instance = (name: string, machine: string): FleetEvent => {
    const value: ApplicationInstance = {
      unit: name,
      machine,
      role: 'regular',
      status: statusWithoutRun('loaded'),
      isReady: true,
    }
    return { kind: 'instance', application, group, instance: value }
  }
  const { take } = replicaOf(
    instance('web@10', 'm1'),
    { kind: 'application', application: status },
    instance('web@2', 'm1'),
  )
  const data = take(
    { kind: 'instance-gone', application, group, unit: 'web@2', machine: 'm1' },
    instance('web@2', 'm2'),
    synced,
  )
  expect(data?.details.applications[0]?.groups[0]?.instances).toMatchObject([
    { unit: 'web@2', machine: 'm2' },
    { unit: 'web@10', machine: 'm1' },
  ])
})
