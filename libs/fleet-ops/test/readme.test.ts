import { simulateCluster } from '@cluster/testing'
import { expectReadmeExample } from '@cluster/testing/support/readme-example'
import { it, onTestFinished, vi } from 'vitest'

// Only the connection is replaced, which connect.test.ts covers.
it.each(['', '-daily', '-follow', '-browser'])('readme%s-example.ts prints what the README says', async (name) => {
  await using cluster = await simulateCluster()
  const connectFleetOps = async () => ({ ...cluster.ops, close: async () => undefined })
  for (const entry of ['@cluster/fleet-ops', '@cluster/fleet-ops/browser']) {
    vi.doMock(entry, async (importOriginal) => ({ ...(await importOriginal<object>()), connectFleetOps }))
    onTestFinished(() => vi.doUnmock(entry))
  }
  await expectReadmeExample(import.meta.url, `readme${name}-example.ts`)
})
