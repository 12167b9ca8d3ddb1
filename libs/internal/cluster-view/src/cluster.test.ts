import type { ClusterDetails } from '@cluster/fleet-ops/internal'
import { defaultPolicy } from '@cluster/scheduler'
import { expect, it } from 'vitest'
import { createClusterReader } from './cluster.ts'
import { showRemedy } from './remedy.ts'

const [up, missing] = ['a'.repeat(32), 'b'.repeat(32)]

/** One machine that is up, and a unit that is placed on a missing one. */
const clusterWith = (details: Partial<ClusterDetails>, primaryIp = '10.0.0.1') =>
  createClusterReader()(
    {
      units: new Map([
        ['web.service', { name: 'web.service', options: [], targetState: 'launched', machineId: missing }],
      ]),
      states: new Map(),
      machines: new Map([[up, { id: up, primaryIp, metadata: {}, state: 'up', units: 0 }]]),
      details: {
        ...{ store: undefined, engine: undefined, brake: undefined, anomalies: undefined },
        ...{ name: 'test', servedBy: undefined, version: undefined, policy: defaultPolicy, brakePolicy: 'off' },
        ...{ unconfirmedMachines: [], unanswered: [], certificates: [], applications: [] },
        ...details,
      },
    },
    0,
  )

it.each<[string, Partial<ClusterDetails>, string]>([
  ['moves the unit of a lost machine', {}, up],
  ['leaves it while the loss is not confirmed', { unconfirmedMachines: [missing] }, missing],
  [
    "follows fleetd's policy",
    { unconfirmedMachines: [missing], policy: { ...defaultPolicy, unconfirmedLoss: 'move-units' } },
    up,
  ],
])('like the engine, the planner %s, and the place that is shown is that of the stream', (_title, details, place) => {
  const cluster = clusterWith(details)
  expect(cluster.planner().placeOf('web.service')).toBe(place)
  expect([cluster.unitsOn(up), cluster.unitStatus('web.service')?.word]).toEqual([[], 'Waiting'])
})

it('keeps the address that a machine reports out of the command of a remedy', () => {
  expect(
    showRemedy(clusterWith({}, '$(reboot)'), { text: 'to go on', command: `fleetctl machine replace ${up}` }),
  ).toEqual({
    text: 'To go on:',
    command: 'fleetctl machine replace aaaaaaaa',
  })
})
