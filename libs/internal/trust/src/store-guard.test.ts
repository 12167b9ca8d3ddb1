import type { HttpClient } from '@cluster/http'
import { createHandle } from '@cluster/prelude'
import { createManualClock } from '@cluster/testing'
import { expect, it } from 'vitest'
import { createStoreGuard } from './store-guard.ts'

it('a member that changes its cluster ID on an open connection is judged again before its answer is used', async () => {
  let [clusterId, judgedCount] = ['1', 0]
  const member: HttpClient = {
    ...createHandle(async () => undefined),
    addresses: () => [],
    fetch: async () => ({
      status: 404,
      headers: Object.entries({ 'X-Etcd-Index': '7', 'X-Etcd-Cluster-Id': clusterId }),
      body: (async function* () {})(),
      discard: () => undefined,
    }),
  }
  const judge = async () => {
    judgedCount += 1
    return 'follow' as const
  }
  const client = createStoreGuard({ prefix: '/trust', judge, clock: createManualClock() })(member)
  const counts: number[] = []
  for (clusterId of ['1', '1', '2', '2']) {
    await client.fetch({ url: 'https://member/v2/keys/any' })
    counts.push(judgedCount)
  }
  expect(counts).toEqual([1, 1, 2, 2])
})
