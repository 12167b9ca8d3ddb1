/** Spreads seeds over the cores, and finds the lowest one that violates an invariant. */
import { availableParallelism } from 'node:os'
import { Worker } from 'node:worker_threads'
import type { RangeResult, SeedRange } from './live-seeds.ts'

export type SeedsRun = { readonly lived: number; readonly entries: number; readonly broken: RangeResult['broken'] }

export type SeedsPlan = {
  readonly first: number
  readonly count: number
  /** Asked before each range. */
  readonly isTimeUp: () => boolean
  readonly onProgress: (lived: number) => void
}

/** Small enough that all workers stop soon after a failure, and large enough to make dispatch overhead negligible. */
const seedsPerRange = 20

export async function runSeeds(
  simulation: string,
  { first, count, isTimeUp, onProgress }: SeedsPlan,
): Promise<SeedsRun> {
  const end = first + count
  let [next, lived, entries] = [first, 0, 0]
  let broken: RangeResult['broken']
  const work = (): Promise<void> =>
    new Promise((resolve, reject) => {
      const worker = new Worker(simulation, { eval: true })
      // Ranges are handed out in order: when the last one ends, nothing below the lowest failure is left to try.
      const goOn = (): void => {
        if (broken !== undefined || next >= end || isTimeUp()) {
          worker.terminate().then(() => resolve(), reject)
          return
        }
        const range: SeedRange = { first: next, count: Math.min(seedsPerRange, end - next) }
        next += range.count
        worker.postMessage(range)
      }
      worker.on('error', reject)
      worker.on('message', (result: RangeResult) => {
        lived += result.count
        entries += result.entries
        if (result.broken !== undefined && result.broken.seed < (broken?.seed ?? Number.POSITIVE_INFINITY)) {
          broken = result.broken
        }
        onProgress(lived)
        goOn()
      })
      goOn()
    })
  await Promise.all(Array.from({ length: availableParallelism() }, work))
  return { lived, entries, broken }
}
