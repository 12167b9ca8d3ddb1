import { createManualClock } from '@cluster/testing'
import { expect, it } from 'vitest'
import { watchMemoryPressure } from './memory-pressure.ts'

it('pressure is published once with the largest unit, and ends when the last minute was calm', async () => {
  const readings = ['9 9', '40 8', '0 5', '30 9', '0 1'].map((pair) => pair.replace(/(\d+) /, 'full avg10=$1 avg60='))
  const units = [64, 700, undefined].map((memoryBytes, at) => ({
    name: `u${at}`,
    memoryBytes,
    restarts: 0,
    wasOutOfMemory: false,
  }))
  const [clock, changes] = [createManualClock(), [] as unknown[]]
  const watching = watchMemoryPressure(
    {
      read: async () => readings.shift() ?? '',
      readUsage: async () => ({ cpuSeconds: 0, memoryBytes: 0, units }),
      onChange: (pressure) => void changes.push([readings.length, pressure]),
      clock,
    },
    new AbortController().signal,
  )
  await clock.advance(600_000)
  await watching
  expect(changes).toEqual([
    [3, { largest: { unit: 'u1', bytes: 700 } }],
    [0, undefined],
  ])
})
