/** Both clients of `@cluster/kv-client` on the built kvd. That package's system tests run them on etcd. */
import { connectEtcd } from '@cluster/kv-client'
import { connectEtcd2 } from '@cluster/kv-client/internal'
import { kvContract } from '@cluster/testing/contracts/kv'
import { freePort } from '@cluster/testing/support/free-port'
import { beforeAll, expect, it } from 'vitest'
import { openPrograms } from './programs.ts'
import { startV3Store } from './v3-store.ts'

const requestTimeoutMs = 60_000
const prefix = '/_below/a b'

// The keys and the histories of the two APIs are separate, so one store serves both suites.
let store: Awaited<ReturnType<typeof startV3Store>>
beforeAll(async () => {
  store = await startV3Store(1)
  return () => store[Symbol.asyncDispose]()
})

kvContract({
  name: 'the v2 client on kvd',
  async open() {
    const kv = connectEtcd2({ endpoints: store.urls, requestTimeoutMs, prefix })
    return {
      kv,
      // The store keeps a thousand events, whatever keys they are about.
      async compact() {
        await using foreign = connectEtcd2({ endpoints: store.urls, requestTimeoutMs, prefix: '/foreign' })
        for (let round = 0; round < 21; round++) {
          await Promise.all(Array.from({ length: 50 }, (_, count) => foreign.put(`/${count}`, String(round))))
        }
      },
      close: async () => await kv[Symbol.asyncDispose](),
    }
  },
  supports: { found: false, directories: true },
})

kvContract({
  name: 'the v3 client on kvd',
  async open() {
    const kv = connectEtcd({ endpoints: store.urls.map((url) => `v3+${url}`), requestTimeoutMs, prefix })
    return {
      kv,
      async compact() {
        // The revision that was compacted last can still be read.
        await kv.put('/compacted', '')
        await store.connect().compact({ revision: (await kv.range('/compacted')).revision })
      },
      close: async () => await kv[Symbol.asyncDispose](),
    }
  },
  supports: { found: true, directories: false, remakes: false },
})

it('a store without the v2 API is used by v3, unless it had v2 before: then it is not taken for an empty one', async () => {
  await using programs = openPrograms()
  const url = `http://127.0.0.1:${await freePort()}`
  const kvd = programs.start(`kvd --enable-v2=false --listen-client-urls ${url} --advertise-client-urls ${url}`)
  await expect.poll(kvd.said).toContain('listening for client requests')
  await using fresh = connectEtcd({ endpoints: [url], requestTimeoutMs })
  expect((await fresh.range('/')).entries).toEqual([])
  const memory = { path: '/run/api', read: async () => `v2 ${url}`, write: async () => undefined }
  await using upgraded = connectEtcd({ endpoints: [url], requestTimeoutMs, memory })
  await expect(upgraded.range('/')).rejects.toMatchObject({ code: 'kv/invalid-answer' })
})
