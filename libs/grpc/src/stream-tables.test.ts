import { once } from 'node:events'
import { connect, createServer, type ServerHttp2Session, type ServerHttp2Stream } from 'node:http2'
import type { AddressInfo } from 'node:net'
import { expect, it, onTestFinished } from 'vitest'
import { createTableRenewal, findStreamTables } from './stream-tables.ts'

it("copies a session's tables now and then, and the session still owns its open streams", async () => {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const client = connect(`http://127.0.0.1:${(server.address() as AddressInfo).port}`).on('error', () => undefined)
  onTestFinished(() => {
    client.destroy()
    server.close()
  })
  const [session]: ServerHttp2Session[] = await once(server, 'session')
  if (session === undefined) throw new Error('no session')
  client.request().on('error', () => undefined)
  const [stream]: ServerHttp2Stream[] = await once(session, 'stream')

  const renew = createTableRenewal(session)
  const seen = Array.from({ length: 200 }, () => {
    renew()
    return { ...findStreamTables(session) }
  })
  expect(new Set(seen.map(({ streams }) => streams)).size).toBe(3)
  expect(new Set(seen.map(({ pendingStreams }) => pendingStreams)).size).toBe(3)
  session.destroy()
  expect(stream?.destroyed).toBe(true)
})
