/** Spreads seeds over the cores, and finds the lowest one that violates an invariant. */
import { Worker } from 'node:worker_threads'
import type { RangeResult, SeedRange } from './seed-worker.ts'

export type SeedsRun = { readonly seeds: number; readonly entries: number; readonly failed: RangeResult['failed'] }

export type SeedsPlan = SeedRange & {
  readonly workerCount: number
  /** Asked before each range. */
  readonly isTimeUp: () => boolean
  readonly onProgress: (seeds: number) => void
}

/** Small enough that all workers stop soon after a failure, and large enough to make dispatch overhead negligible. */
const seedsPerRange = 20
/** Nearly all objects of a run die young, and the default size makes the collector copy them first. */
const maxYoungGenerationSizeMb = 192

export async function runSeeds(
  simulation: string,
  { subject, first, count, workerCount, isTimeUp, onProgress }: SeedsPlan,
): Promise<SeedsRun> {
  const end = first + count
  let [next, seeds, entries] = [first, 0, 0]
  let failed: RangeResult['failed']
  const work = (): Promise<void> =>
    new Promise((resolve, reject) => {
      const worker = new Worker(simulation, { eval: true, resourceLimits: { maxYoungGenerationSizeMb } })
      // Ranges are handed out in order: when the last one ends, nothing below the lowest failure is left to try.
      const goOn = (): void => {
        if (failed !== undefined || next >= end || isTimeUp()) {
          worker.terminate().then(() => resolve(), reject)
          return
        }
        const range: SeedRange = { subject, first: next, count: Math.min(seedsPerRange, end - next) }
        next += range.count
        worker.postMessage(range)
      }
      worker.on('error', reject)
      worker.on('message', (result: RangeResult) => {
        seeds += result.count
        entries += result.entries
        if (result.failed !== undefined && result.failed.seed < (failed?.seed ?? Number.POSITIVE_INFINITY)) {
          failed = result.failed
        }
        onProgress(seeds)
        goOn()
      })
      goOn()
    })
  await Promise.all(Array.from({ length: workerCount }, work))
  return { seeds, entries, failed }
}
