import type { HttpClient } from '@cluster/http'
import { createHandle } from '@cluster/prelude'
import { createManualClock } from '@cluster/testing'
import { expect, it } from 'vitest'
import { createStoreGuard } from './store-guard.ts'

/** A guarded client of a member whose cluster ID, and the verdict on whose history, a test can change. */
function guardMember() {
  const state = { clusterId: '1', verdict: 'follow' as 'follow' | 'gone-back', judgedCount: 0 }
  const member: HttpClient = {
    ...createHandle(async () => undefined),
    addresses: () => [],
    fetch: async () => ({
      status: 404,
      headers: Object.entries({ 'X-Etcd-Index': '7', 'X-Etcd-Cluster-Id': state.clusterId }),
      body: (async function* () {})(),
      discard: () => undefined,
    }),
  }
  const judge = async () => {
    state.judgedCount += 1
    return state.verdict
  }
  const client = createStoreGuard({ prefix: '/trust', judge, clock: createManualClock() })(member)
  return { state, fetch: () => client.fetch({ url: 'https://member/v2/keys/any' }) }
}

it('a member that changes its cluster ID on an open connection is judged again before its answer is used', async () => {
  const { state, fetch } = guardMember()
  const counts: number[] = []
  for (state.clusterId of ['1', '1', '2', '2']) {
    await fetch()
    counts.push(state.judgedCount)
  }
  expect(counts).toEqual([1, 1, 2, 2])
})

it('the answer of a member that has gone back on an open connection is not used, and no further request is sent', async () => {
  const { state, fetch } = guardMember()
  await fetch()
  Object.assign(state, { clusterId: '2', verdict: 'gone-back' })
  await expect(fetch()).rejects.toMatchObject({ code: 'http/connection-reset' })
  await expect(fetch()).rejects.toMatchObject({ code: 'http/unreachable' })
})
