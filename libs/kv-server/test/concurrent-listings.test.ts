import { expect, it } from 'vitest'
import { createEmbeddedKv } from '../src/embedded.ts'
import { createCluster, ids } from './local-cluster.ts'

it('long listings of the embedded store that begin together end in different turns of the event loop', async () => {
  const { settle, start, until } = createCluster()
  const members = await settle(Promise.all(ids.map((id) => start(id))))
  const replica = await until(() => members.find(({ status }) => status.isLeader))
  const closed = new AbortController().signal
  const { kv } = createEmbeddedKv({ replica, closed, failure: () => undefined, entryBytesMax: 8192 })
  await settle(Promise.all(Array.from({ length: 80 }, (_, at) => kv.put(`/a/${at}`, 'x'.repeat(4000)))))
  let turn = 0
  const endTurns: number[] = []
  for (let count = 0; count < 4; count++) void kv.range('/a').finally(() => endTurns.push(turn))
  for (; endTurns.length < 4; turn++) await new Promise(setImmediate)
  expect(new Set(endTurns).size).toBe(4)
  await settle(Promise.all(members.map((one) => one.close(20))))
})
