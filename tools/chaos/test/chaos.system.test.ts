/** The short run of what `npm run chaos` does at length. It needs root and the built kvd. */
import { rmSync } from 'node:fs'
import { missingForOverlay, until } from '@cluster/lab/overlay'
import { describeError } from '@cluster/prelude'
import { describe, expect, it } from 'vitest'
import { runFailureScenarios } from '../src/failure-scenarios.ts'
import { createPatchedBuild } from '../src/patched-build.ts'
import { runUnderLoad } from '../src/run.ts'
import { runLeaderFaults } from '../src/storm.ts'

const options = { seed: 1, restMs: 300, say: (): void => undefined }

describe.skipIf(missingForOverlay().length > 0)('three kvd in network namespaces', () => {
  it('stay linearizable through a storm, the failure scenarios and an upgrade (docs/rules/raft.md trap 5)', {
    timeout: 900_000,
  }, async () => {
    const days = ['other-member', 'hanging-disk', 'one-way', 'wrong-state', 'upgrade']
    const { v2, v3 } = await runUnderLoad(options, async (scene) => {
      await runLeaderFaults(scene, 0)
      await runFailureScenarios(days, { ...scene, entries: 0 })
    })
    expect(Math.min(v2.written, v2.watched, v3.written, v3.watched)).toBeGreaterThan(0)
  })

  it('fail the check if their v3 watchers lose events', { timeout: 300_000 }, async () => {
    const failure = await runUnderLoad({ ...options, restMs: 20 }, async ({ cluster, clients }) => {
      const build = createPatchedBuild(cluster.folder, (bundle) =>
        bundle.replace(/\((revision\d*) < (watch\d*\.nextRevision)/, '($1 % 5 === 0 || $1 < $2'),
      )
      for (const member of cluster.members) await member.restart({ build })
      await cluster.whole()
      const count = clients.history.length + 1000
      await until(() => clients.history.length, { what: 'more traffic', is: (length) => length > count })
    }).catch((error: unknown) => describeError(error).join('\n'))
    rmSync(/logs and data are in (\S+)/.exec(String(failure))?.[1] ?? '', { recursive: true, force: true })
    expect(failure).toContain('a watch did not get the next revision')
  })
})
