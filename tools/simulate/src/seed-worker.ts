/** A worker that simulates a range of seeds in order, and reports the results. */
import { parentPort } from 'node:worker_threads'
import { type SimOptions, type SimOutcome, simulate } from '@cluster/testing/internal/sim'
import { withDetails } from './rerun.ts'
import { simulateRollout } from './rollout/simulate-rollout.ts'
import { simulateStore } from './store/simulate-store.ts'

/** `subject`: what is simulated; by default the store. */
export type SeedRange = { readonly first: number; readonly count: number; readonly subject?: 'rollouts' | undefined }

export type RangeResult = SeedRange & {
  readonly entries: number
  /** The first seed that violated an invariant. */
  readonly failed: { readonly seed: number; readonly outcome: SimOutcome } | undefined
}

parentPort?.on('message', async (range: SeedRange) => parentPort?.postMessage(await runRange(range)))

/** Every fourth seed simulates the whole store, which takes longer. The others simulate only consensus. */
const runStoreSeed = async (seed: number, options?: SimOptions): Promise<SimOutcome> =>
  seed % 4 === 0 ? simulateStore(seed / 4, options) : simulate(seed, options)

async function runRange({ first, count, subject }: SeedRange): Promise<RangeResult> {
  const runSeed = subject === 'rollouts' ? simulateRollout : runStoreSeed
  let entries = 0
  for (let seed = first; seed < first + count; seed += 1) {
    const outcome = await runSeed(seed)
    entries += outcome.entries
    if (outcome.violation !== undefined) {
      const rerun = await runSeed(seed, { isDetailed: true })
      return { first, count, entries, failed: { seed, outcome: withDetails(outcome, rerun) } }
    }
  }
  return { first, count, entries, failed: undefined }
}
