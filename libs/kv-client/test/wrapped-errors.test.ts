/** etcd 3.5 answers some errors about a key with status 500. The contract runs on it in `npm test -- system etcd35`. */
import { seededRandom } from '@cluster/prelude'
import { expect, it } from 'vitest'
import { connectEtcd2, createV2Api } from '../src/internal.ts'
import { sendEvent, startV2Server } from './v2-server.ts'

const startServer = (cause: string) =>
  startV2Server((_, response) =>
    sendEvent(response, { errorCode: 300, message: 'Raft Internal Error', cause, index: 0 }, { status: 500 }),
  )

it.each([
  ['nodePath /1/d : Not a file ()', 'kv/invalid-key'],
  ['nodePath /1/a : b : Not a directory (/1/a)', 'kv/invalid-key'],
  ['etcdserver: request timed out', 'kv/timeout'],
])('the internal error %j of a write is %s', async (cause, code) => {
  await using server = await startServer(cause)
  await using kv = connectEtcd2({ endpoints: [server.url], requestTimeoutMs: 20_000 })
  await expect(kv.put('/d', '')).rejects.toMatchObject({ code })
})

it('the administration API does not ask another member after such an error about a key', async () => {
  await using server = await startServer('nodePath /1/d : Not a file ()')
  await using api = createV2Api({
    endpoints: [server.url, server.url],
    requestTimeoutMs: 20_000,
    random: seededRandom(1),
  })
  await expect(api.keys.get('/d')).rejects.toMatchObject({ failure: { kind: 'refused' } })
  expect(server.asked).toHaveLength(1)
})
