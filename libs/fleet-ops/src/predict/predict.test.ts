import type { FleetUnit } from '@cluster/fleet-api'
import { defaultBrakePolicy } from '@cluster/scheduler/internal'
import { readOptionsOrEmpty } from '@cluster/unit-file/internal'
import { expect, it } from 'vitest'
import { mirrorOf } from '../../test/mirror-of.ts'
import { predict } from './predict.ts'

const unitOn = (machineId: string, name: string, ...lines: string[]): FleetUnit => ({
  name: `${name}.service`,
  options: readOptionsOrEmpty(`[Service]\nExecStart=/bin/true\n[X-Fleet]\n${lines.join('\n')}\n`),
  targetState: 'launched',
  machineId,
})
const machines = ['m1', 'm2', 'm3', 'm4'].map((id) => ({ id, metadata: {} }))
const members = ['m1', 'm2', 'm3'].map((name) => ({
  id: `e${name}`,
  name,
  behind: 0,
  leads: false,
  votes: true,
  peerUrls: [],
}))
const store = { mayFail: 1, members }

it('a drain places the units without a budget before the first step, whose destination is an estimate', () => {
  const cluster = mirrorOf([unitOn('m1', 'a', 'MaxUnavailable=1'), unitOn('m1', 'b')], machines)
  expect(predict(cluster, { drained: ['m1'] }).moves).toEqual([
    { unit: 'b.service', from: 'm1', to: 'm2' },
    { unit: 'a.service', from: 'm1', to: 'm3', dependsOn: 'steps' },
  ])
})

it.each([
  [['m4'], true, []],
  [['m1', 'm4'], true, [{ kind: 'store', working: 2, voters: 3, mayFail: 0 }]],
  [
    ['m1', 'm2'],
    false,
    [
      { kind: 'store', mayFail: -1 },
      { kind: 'fenced', units: ['db.service'] },
    ],
  ],
])('the loss of %j is safe for the store: %s', (lost, isSafe, effects) => {
  const cluster = mirrorOf([unitOn('m3', 'db', 'AtMostOne=true')], machines, { store })
  expect(predict(cluster, { lost })).toMatchObject({ isSafe, effects })
})

it('no loss is safe if the members of the store are unknown, but a drain is', () => {
  const cluster = mirrorOf([], machines, { store: 'unknown' })
  expect(predict(cluster, { lost: ['m1'] }).isSafe).toBe(false)
  expect(predict(cluster, { drained: ['m1'] }).isSafe).toBe(true)
})

it('nothing moves without a machine that may lead', () => {
  const workers = machines.map((machine) => ({ ...machine, isEngineDisabled: machine.id !== 'm1' }))
  const cluster = mirrorOf([unitOn('m1', 'a')], workers, { engine: { machineId: 'm1' } })
  expect(predict(cluster, { lost: ['m1'] })).toMatchObject({
    moves: [],
    held: [{ by: { kind: 'no-engine' } }],
    after: { units: 0 },
  })
})

it.each([
  [30_000, false],
  [61_000, true],
])('the brake counts the moves after a loss %i ms ago; safe: %s', (nowMs, isSafe) => {
  const units = [unitOn('m1', 'a'), { ...unitOn('m2', 'b'), cameFrom: 'm5' }, unitOn('m3', 'c')]
  const lost = { id: 'm5', metadata: {}, state: 'lost', downSinceMs: 0 } as const
  const cluster = mirrorOf(units, [...machines, lost], { brakePolicy: defaultBrakePolicy, nowMs })
  expect(predict(cluster, { lost: ['m1'] }).isSafe).toBe(isSafe)
})

it('the brake does not hold the units of a lost machine that was being drained', () => {
  const draining = { id: 'm5', metadata: {}, cordon: 'draining' } as const
  const units = [unitOn('m1', 'a'), unitOn('m2', 'b'), unitOn('m5', 'c')]
  const cluster = mirrorOf(units, [...machines, draining], { brakePolicy: defaultBrakePolicy })
  expect(predict(cluster, { lost: ['m1', 'm2', 'm5'] })).toMatchObject({
    moves: [{ unit: 'c.service' }],
    held: { length: 2 },
  })
})

it('an instance without a machine uses up the budget of a drain, unless that is forced', () => {
  const units = [unitOn('m1', 'web@1', 'MaxUnavailable=1'), unitOn('m2', 'web@2', 'MaxUnavailable=1', 'Sticky=yes')]
  const scenario = { drained: ['m1'], lost: ['m2'] }
  const cluster = mirrorOf(units, machines)
  expect(predict(cluster, scenario).held).toMatchObject([
    { unit: 'web@1.service', by: { kind: 'budget', unavailable: 'web@2.service' } },
  ])
  expect(predict(cluster, { ...scenario, isForced: true }).held).toEqual([])
})

it('a move that needs the room of a held step is held too', () => {
  const web = ['MaxUnavailable=0', 'MachineMetadata=disk=ssd']
  const units = [unitOn('m1', 'web@1', ...web), unitOn('m2', 'web@2', ...web), unitOn('m3', 'a', 'Conflicts=web@*')]
  const cluster = mirrorOf(
    units,
    ['m1', 'm2', 'm3'].map((id) => ({ id, metadata: { disk: 'ssd' } })),
  )
  const { moves, held } = predict(cluster, {
    changes: [{ kind: 'put-machine', machine: { id: 'm1', metadata: {} } }],
    drained: ['m3'],
  })
  expect(moves).toEqual([])
  expect(held.map(({ unit }) => unit)).toEqual(['web@1.service', 'a.service'])
})

it('warns that a leader of another version may decide differently', () => {
  const versions = { version: '0.2.0', leaderVersion: '0.1.0' }
  expect(predict(mirrorOf([], machines, versions), {}).effects).toEqual([{ kind: 'other-version', ...versions }])
})
