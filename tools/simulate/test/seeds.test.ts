/** The first seeds of `npm run simulate`. They are bundled as there, which is several times faster than vitest's modules. */
import { type Mutation, replicationBugs } from '@cluster/mutation'
import { sampleSize } from '@cluster/testing/support/sample-size'
import { projectRoot } from '@cluster/testing/support/workspace-copy'
import { expect, it } from 'vitest'
import { bundleSimulation } from '../src/bundle.ts'
import { runSeeds } from '../src/run-seeds.ts'
import type { SeedRange } from '../src/seed-worker.ts'

/** The full sample finds every planted bug of the simulator: `npm run plant -- replication rollout`. */
const count = Math.max(80, sampleSize(500))

const run = async (subject: SeedRange['subject'], bug?: Mutation) =>
  await runSeeds(await bundleSimulation(projectRoot, bug), {
    subject,
    first: 1,
    count,
    workerCount: 1,
    isTimeUp: () => false,
    onProgress: () => undefined,
  })

it('simulated clusters violate no invariant', { timeout: 900_000 }, async () => {
  const { seeds, failed } = await run(undefined)
  expect(failed?.outcome.violation, `npm run simulate -- --seed ${failed?.seed}`).toBeUndefined()
  expect(seeds).toBe(count)
})

it('simulated rollouts violate no invariant', { timeout: 900_000 }, async () => {
  const { seeds, failed } = await run('rollouts')
  expect(failed?.outcome.violation, `npm run simulate -- --rollouts --seed ${failed?.seed}`).toBeUndefined()
  expect(seeds).toBe(count)
})

it('a violation is reported with its invariant and its transcript', async () => {
  const bug = replicationBugs.find(({ name }) => name === 'short-log-wins')
  const { failed } = await run(undefined, bug)
  expect(failed?.outcome.violation).toMatch(/^a vote goes only to an up-to-date log/)
  const transcript = failed?.outcome.transcript.join('\n')
  expect(transcript).toContain('leads in term')
  expect(transcript).toContain(' → ')
})
