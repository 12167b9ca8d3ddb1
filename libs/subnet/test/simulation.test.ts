import { sampleSize } from '@cluster/testing/support/sample-size'
import { describe, expect, it } from 'vitest'
import { defaultAllocationPolicy } from '../src/allocate.ts'
import { simulate } from './simulated-machines.ts'

/** `SUBNET_SEEDS=10000` sets the number of runs. */
const seeds = Number(process.env['SUBNET_SEEDS'] ?? sampleSize(500))

describe('many machines, a lossy store, restarts', () => {
  it(`never give one address to two machines, in ${seeds} runs`, { timeout: 3_600_000 }, () => {
    let acquired = 0
    for (let seed = 0; seed < seeds; seed++) {
      const run = simulate(seed)
      acquired += run.acquired
      const ending = { seed, overlap: run.overlap, waiting: run.waiting }
      if (run.overlap !== undefined || run.waiting.length > 0)
        expect({ ...ending, transcript: run.transcript }).toEqual({ seed, waiting: [], transcript: [] })
    }
    expect(acquired).toBeGreaterThan(seeds * 10)
  })

  it('do so without the second look: the runs are bad enough to show it', () => {
    const blind = { ...defaultAllocationPolicy, confirms: false }
    const someSeeds = Array.from({ length: 200 }, (_, seed) => seed)
    expect(someSeeds.some((seed) => simulate(seed, blind).overlap !== undefined)).toBe(true)
  })

  it('give the same run for the same seed', () => expect(simulate(7)).toEqual(simulate(7)))
})
