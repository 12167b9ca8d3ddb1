import { availableParallelism } from 'node:os'
import { fileURLToPath } from 'node:url'
import { expect, it } from 'vitest'
import { bundleSimulation } from '../src/bundle.ts'
import type { PlantedBug } from '../src/planted-bugs.ts'
import { rolloutBugs } from '../src/rollout/planted-bugs.ts'
import { runSeeds } from '../src/run-seeds.ts'

const root = fileURLToPath(new URL('../../../', import.meta.url))

const run = async (count: number, bug?: PlantedBug) =>
  await runSeeds(await bundleSimulation(root, bug), {
    subject: 'rollouts',
    first: 1,
    count,
    workerCount: availableParallelism(),
    isTimeUp: () => false,
    onProgress: () => undefined,
  })

it.each(rolloutBugs)('the checker finds that $about', { timeout: 300_000 }, async (bug) => {
  // An exception in the changed code would begin with the name of its class.
  expect((await run(500, bug)).failed?.outcome.violation).toMatch(/^[a-z]/)
})

it('10,000 rollouts violate no invariant', { timeout: 1_800_000 }, async () => {
  const { seeds, failed } = await run(10_000)
  expect([seeds, failed?.seed, failed?.outcome.violation]).toEqual([10_000, undefined, undefined])
})
