/** A worker: lives the seeds that it is told, in order, and tells what became of them. */
import { parentPort } from 'node:worker_threads'
import { type SimOptions, type SimOutcome, simulate } from '@cluster/testing/sim'
import { simulateStore } from './store/simulate-store.ts'

export type SeedRange = { readonly first: number; readonly count: number }

export type RangeResult = SeedRange & {
  readonly entries: number
  /** The first seed that broke a promise. */
  readonly broken: { readonly seed: number; readonly outcome: SimOutcome } | undefined
}

parentPort?.on('message', async ({ first, count }: SeedRange) => parentPort?.postMessage(await live(first, count)))

/** Every fourth seed is a life of the whole store, which takes longer; the others are lives of its consensus alone. */
const lifeOf = async (seed: number, options?: SimOptions): Promise<SimOutcome> =>
  seed % 4 === 0 ? simulateStore(seed, options) : simulate(seed, options)

async function live(first: number, count: number): Promise<RangeResult> {
  let entries = 0
  for (let seed = first; seed < first + count; seed += 1) {
    const outcome = await lifeOf(seed)
    entries += outcome.entries
    // Once more, with every message: the same happens.
    if (outcome.broken !== undefined) {
      return { first, count, entries, broken: { seed, outcome: await lifeOf(seed, { isDetailed: true }) } }
    }
  }
  return { first, count, entries, broken: undefined }
}
