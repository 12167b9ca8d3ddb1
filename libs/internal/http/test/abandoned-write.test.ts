/** A reset discards what the kernel has not delivered yet; a normal close keeps retransmitting it. */
import { once } from 'node:events'
import { type AddressInfo, createServer, type Socket } from 'node:net'
import { createServer as createTlsServer } from 'node:tls'
import { createAuthority, createKey, issueCertificate, renderKey } from '@cluster/pki'
import { expect, it, onTestFinished } from 'vitest'
import { createHttpClient } from '../src/index.ts'

const [authority, key] = [await createAuthority({ subject: 'test' }), await createKey()]
const { pem } = await issueCertificate(authority, { profile: 'server', subject: 'test', key, names: ['127.0.0.1'] })

it.each([
  ['http', 'PUT', 'ECONNRESET'],
  ['https', 'PUT', 'ECONNRESET'],
  ['http', 'GET', 'end'],
])('the server of an aborted %s %s sees %s', async (scheme, method, expected) => {
  const server = scheme === 'http' ? createServer() : createTlsServer({ cert: pem, key: renderKey(key) })
  onTestFinished(() => void server.close())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const controller = new AbortController()
  const seen = new Promise((resolve) =>
    server.once(scheme === 'http' ? 'connection' : 'secureConnection', (socket: Socket) => {
      // In this turn, TLS still writes its session tickets, and that write would consume the error.
      socket.once('data', () => setImmediate(() => controller.abort())).on('end', () => resolve('end'))
      socket.on('error', ({ code }: NodeJS.ErrnoException) => resolve(code))
    }),
  )
  await using client = createHttpClient({ tls: { ca: authority.certificate.pem } })
  const url = `${scheme}://127.0.0.1:${(server.address() as AddressInfo).port}`
  await expect(client.fetch({ url, method, signal: controller.signal })).rejects.toMatchObject({ code: 'http/aborted' })
  expect(await seen).toBe(expected)
})
