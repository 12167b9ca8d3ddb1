import { sampleSize } from '@cluster/testing/support/sample-size'
import { expect, it } from 'vitest'
import { kubernetesSkipReason, startControlPlane } from '../src/kubernetes/control-plane.ts'
import { runWorkload, waitForExpiry } from '../src/kubernetes/workload.ts'
import { startV3Store } from './v3-store.ts'

const skipReason = kubernetesSkipReason()

it.skipIf(skipReason !== undefined)(
  `Kubernetes keeps its lists whole and its watches without a gap while the store's leader is killed${skipReason ? ` (${skipReason})` : ''}`,
  { timeout: 1_200_000 },
  async () => {
    await using store = await startV3Store(3)
    await using plane = await startControlPlane(store.urls, store.folder)
    const remains = await runWorkload(plane, { size: sampleSize(2000), disturb: store.killLeader })
    await waitForExpiry(plane, remains)

    const [first] = store.apis
    const { raftTerm = 0, revision = 0 } = (await first?.range({ key: Buffer.from('any') }))?.header ?? {}
    expect(raftTerm).toBeGreaterThanOrEqual(3)
    await plane[Symbol.asyncDispose]()
    const hashes = store.apis.map(async (api) => {
      await api.range({ key: Buffer.from('any') })
      return (await api.hashKv({ revision })).hash
    })
    expect(new Set(await Promise.all(hashes)).size).toBe(1)
  },
)
