/** The short run of what `npm run chaos` does at length. It needs root and the built kvd. */
import { missingForOverlay } from '@cluster/lab/overlay'
import { describe, expect, it } from 'vitest'
import { runFailureScenarios } from '../src/failure-scenarios.ts'
import { runUnderLoad } from '../src/run.ts'
import { runLeaderFaults } from '../src/storm.ts'

const options = { seed: 1, restMs: 300, say: (): void => undefined }

describe.skipIf(missingForOverlay().length > 0)('three kvd in network namespaces', () => {
  it('stay linearizable through a storm, the failure scenarios and an upgrade (docs/rules/raft.md trap 5)', {
    timeout: 900_000,
  }, async () => {
    const days = ['other-member', 'hanging-disk', 'one-way', 'wrong-state', 'upgrade']
    const { written, watched } = await runUnderLoad(options, async (scene) => {
      await runLeaderFaults(scene, 0)
      await runFailureScenarios(days, { ...scene, entries: 0 })
    })
    expect(Math.min(written, watched)).toBeGreaterThan(0)
  })
})
