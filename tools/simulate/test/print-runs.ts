/** A program that prints the outcomes of the store's seeds in its arguments, as JSON. */
import { simulateStore } from '../src/store/simulate-store.ts'

async function print(seeds: readonly number[]): Promise<void> {
  const outcomes = []
  for (const seed of seeds) outcomes.push(await simulateStore(seed, { isDetailed: true }))
  process.stdout.write(JSON.stringify(outcomes))
}

// The first run begins outside a microtask, as in a worker's message handler.
setImmediate(() => void print(process.argv.slice(2).map(Number)))
