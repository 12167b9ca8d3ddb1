import { seededRandom, systemClock } from '@cluster/prelude'
import { kvContract } from '@cluster/testing/contracts/kv'
import { etcdSkipReason } from '@cluster/testing/support/etcd'
import { startEtcd3 } from '@cluster/testing/support/etcd3'
import { describe } from 'vitest'
import { connectEtcd3 } from '../src/internal.ts'

const reason = etcdSkipReason()
if (reason !== undefined) console.warn(`left out: the contract against a real etcd by its v3 API, ${reason}`)

describe.skipIf(reason !== undefined)('with a real etcd that has no v2 API', () => {
  for (const [count, prefix] of [[1, '/'] as const, [3, '/_below/a b'] as const]) {
    kvContract({
      name: `connectEtcd3 with ${count} members and the prefix ${prefix}`,
      open: async () => {
        const cluster = await startEtcd3({ count })
        const options = { requestTimeoutMs: 20_000, clock: systemClock, random: seededRandom(1) }
        const kv = connectEtcd3({ ...options, endpoints: cluster.urls, prefix })
        return {
          kv,
          compact: async () => {
            // What was compacted last can still be read.
            await kv.put('/compacted', '')
            await cluster.admin('/kv/compaction', { revision: (await kv.range('/compacted')).revision })
          },
          close: async () => {
            await kv[Symbol.asyncDispose]()
            await cluster[Symbol.asyncDispose]()
          },
        }
      },
      supports: { found: true, directories: false, remakes: false },
    })
  }
})
