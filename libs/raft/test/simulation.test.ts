/** Whole clusters under random faults: docs/rules/raft.md §15.2, in small. */
import { expect, it } from 'vitest'
import { Chaos } from './chaos.ts'

/** More of them: `RAFT_SEEDS=10000`; one of them again: `RAFT_SEED=17`. */
const seeds = Number(process.env['RAFT_SEEDS'] ?? 40)
const [first, count] = process.env['RAFT_SEED'] === undefined ? [1, seeds] : [Number(process.env['RAFT_SEED']), 1]
const steps = 5_000

function runSeed(seed: number): Chaos {
  const chaos = new Chaos(seed)
  for (let step = 1; step <= steps; step += 1) {
    chaos.step()
    if (step % 500 === 0) chaos.checkLogs()
  }
  return chaos
}

it('keeps the safety properties under faults, and makes progress after them', () => {
  for (let seed = first; seed < first + count; seed += 1) {
    try {
      const chaos = runSeed(seed)
      chaos.recover()
      chaos.checkLogs()
    } catch (cause) {
      throw new Error(`RAFT_SEED=${seed} shows it again`, { cause })
    }
  }
})

it('§1.1 the same seed does the same', () => {
  const transcript = runSeed(5).transcript
  expect(transcript.length).toBeGreaterThan(500)
  expect(runSeed(5).transcript).toEqual(transcript)
})
