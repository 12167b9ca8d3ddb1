import { kvContract } from '@cluster/testing/contracts/kv'
import { vi } from 'vitest'
import { patiently, prepareStores } from './three-stores.ts'

for (const name of ['a follower', 'a leader that was cut off and replaced'] as const) {
  kvContract({
    name,
    open: async () => {
      const stores = await prepareStores({ segmentSizeBytes: 4 * 1024 * 1024 })
      const { leader, follower } = await stores.openAll()
      if (name !== 'a follower') {
        stores.links.isolate(leader.status.memberId)
        await vi.waitUntil(() => !leader.status.isLeader, patiently)
        await follower.put('/missed', 'x')
        stores.links.heal()
      }
      const kv = name === 'a follower' ? follower : leader
      return {
        kv,
        compact: async () => {
          await Promise.all(Array.from({ length: 1050 }, (_, count) => kv.put(`/foreign/${count % 50}`, 'x')))
        },
        close: stores[Symbol.asyncDispose],
      }
    },
    supports: { found: true, directories: true, watchesFromNow: true },
  })
}
