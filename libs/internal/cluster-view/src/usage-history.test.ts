import type { FleetUsage } from '@cluster/fleet-api'
import { expect, it } from 'vitest'
import { createUsageHistory } from './usage-history.ts'

const machine = (machineId: string, units = 0): FleetUsage => ({
  ...{ machineId, memoryBytes: 1, reserved: {}, capacity: {} },
  units: Array.from({ length: units }, (_, at) => ({
    name: `${at}`,
    reserved: {},
    restarts: 0,
    wasOutOfMemory: false,
  })),
})

it.each([
  ['five minutes', 0, 31],
  ['200,000 values', 9999, 20],
])('keeps at most %s', (_limit, units, kept) => {
  const [history, reading] = [createUsageHistory(), [machine('a', units)]]
  for (let count = 0; count < 35; count++) history.add(reading, count * 10_000, 10_000)
  const samples = history.select(['a']).samples('memory', [{ machineId: 'a' }])
  expect([samples.length, samples.at(-1)]).toEqual([kept, { position: 1, value: 1 }])
})

it('has no total for a reading that lacks one of the machines', () => {
  const history = createUsageHistory()
  history.add([machine('a')], 0, 2000)
  history.add([machine('a'), machine('b')], 2000, 2000)
  const samples = history.select(['a', 'b']).samples('memory', [{ machineId: 'a' }, { machineId: 'b' }])
  expect(samples.map(({ value }) => value)).toEqual([undefined, 2])
})
