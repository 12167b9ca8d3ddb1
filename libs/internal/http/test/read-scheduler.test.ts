/** However many connections have input, and however it is framed, the server parses only a little in each turn. */
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { connect, type Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect as connectTls } from 'node:tls'
import { createAuthority, createKey, issueCertificate, renderKey } from '@cluster/pki'
import { expect, it, onTestFinished } from 'vitest'
import { type Handler, readBytes, readText } from '../src/handler.ts'
import { serve } from '../src/serve-node.ts'

type Transport = (handler: Handler) => Promise<() => Socket>

async function listen(...args: Parameters<typeof serve>): Promise<number> {
  const listener = await serve(...args)
  onTestFinished(() => listener.close(0))
  return listener.address.kind === 'tcp' ? listener.address.port : 0
}

const loopback = { kind: 'tcp', host: '127.0.0.1', port: 0 } as const

const tcp: Transport = async (handler) => {
  const port = await listen(handler, { listen: loopback })
  return () => connect(port, '127.0.0.1')
}

const unix: Transport = async (handler) => {
  const folder = mkdtempSync(join(tmpdir(), 'cluster-turns-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const path = join(folder, 'socket')
  await listen(handler, { listen: { kind: 'unix', path } })
  return () => connect(path)
}

const tls =
  (clientAuth: 'required' | 'none'): Transport =>
  async (handler) => {
    const authority = await createAuthority({ subject: 'root' })
    const key = await createKey()
    const { pem } = await issueCertificate(authority, { profile: 'peer', subject: 'a', key, names: ['127.0.0.1'] })
    const files = { cert: pem, key: renderKey(key), ca: authority.certificate.pem }
    const port = await listen(handler, { listen: loopback, tls: { ...files, clientAuth } })
    return () => connectTls({ ...files, port, host: '127.0.0.1' })
  }

/** Counts the work in each turn of the event loop. The first call of a turn outlasts a slice. */
function createCostlyWork() {
  let amount = 0
  let amountMax = 0
  return {
    amountMax: () => amountMax,
    run(more: number) {
      if (amount === 0) {
        setTimeout(() => {
          amount = 0
        })
        Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 3)
      }
      amount += more
      amountMax = Math.max(amountMax, amount)
    },
  }
}

it.each([
  ['TCP', tcp],
  ['a unix socket', unix],
  ['TLS with certificates', tls('required')],
  ['TLS without certificates', tls('none')],
])('timers run between the requests of many connections: %s', async (_, transport) => {
  const work = createCostlyWork()
  const open = await transport(({ path }) => {
    if (path === '/costly') work.run(1)
    return { status: 204 }
  })
  const sockets = Array.from({ length: 20 }, open)
  for (const path of ['/connected', '/costly']) {
    for (const socket of sockets) socket.write(`GET ${path} HTTP/1.1\r\nHost: localhost\r\n\r\n`)
    await Promise.all(sockets.map((socket) => once(socket, 'data')))
  }
  for (const socket of sockets) socket.destroy()
  expect(work.amountMax()).toBe(1)
})

it('a body of one-byte chunks arrives whole, and timers run between its pieces', async () => {
  const work = createCostlyWork()
  async function* measured(body: AsyncIterable<Uint8Array>) {
    for await (const chunk of body) {
      work.run(chunk.length)
      yield chunk
    }
  }
  const open = await tcp(async ({ body }) => ({ status: 200, body: `${(await readBytes(measured(body))).length}` }))
  const chunk = '1\r\na\r\n'
  const socket = open()
  socket.write('POST / HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\nTransfer-Encoding: chunked\r\n\r\n')
  socket.write(`${chunk.repeat(20_000)}0\r\n\r\n`)
  expect(await readText(socket)).toContain('20000')
  // The handler can be one piece of 4 KiB behind the parser.
  expect(work.amountMax()).toBeLessThanOrEqual(2 * Math.ceil(4096 / chunk.length))
})
