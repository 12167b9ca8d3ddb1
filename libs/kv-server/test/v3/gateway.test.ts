/** What the vector set `etcd-v3-gateway` does not cover. */
import { connect } from 'node:net'
import { etcdError, etcdMethods } from '@cluster/etcd-api'
import { streamHandler, unaryHandler } from '@cluster/grpc'
import { serveExchanges } from '@cluster/http'
import { MemoryBudget } from '@cluster/http/internal'
import { silentLogger } from '@cluster/prelude'
import { expect, it, onTestFinished } from 'vitest'
import { createGateway } from '../../src/v3/gateway.ts'
import { FakeExchange } from '../fake-exchange.ts'

async function start() {
  const watch = { isOver: false }
  const handlers = [
    unaryHandler(etcdMethods.leaseGrant, ({ id }) => ({ id })),
    unaryHandler(etcdMethods.range, () => ({ kvs: Array(5).fill({ value: Buffer.alloc(150_000) }), count: 5 })),
    streamHandler(etcdMethods.leaseKeepAlive, async (stream) => {
      for await (const { id } of stream.requests) stream.send({ id })
    }),
    streamHandler(etcdMethods.watch, async (stream) => {
      if (stream.metadata('hasleader') === 'true') throw etcdError('noLeader')
      stream.signal.addEventListener('abort', () => Object.assign(watch, { isOver: true }))
      await new Promise(() => undefined)
    }),
  ]
  const findHandler = (path: string) => handlers.find((handler) => handler.path === path)
  const gateway = createGateway({ findHandler, messageSizeBytesMax: 2 ** 21, log: silentLogger })
  const listener = await serveExchanges((exchange) => gateway(exchange, exchange.target, ''), {
    listen: { kind: 'tcp', host: '127.0.0.1', port: 0 },
  })
  onTestFinished(() => listener.close(0))
  const post = (path: string, body: string, init: RequestInit = {}) =>
    fetch(`${listener.url}/v3/${path}`, { method: 'POST', body, ...init })
  return { post, watch }
}

it('keeps all digits of an ID that is sent as a number', async () => {
  const response = await (await start()).post('lease/grant', '{"note":"\\\\\\"}","ID":9223372036854775807}')
  expect(await response.json()).toEqual({ ID: '9223372036854775807' })
})

it('answers each renewal in the body of a keep-alive stream', async () => {
  const response = await (await start()).post('lease/keepalive', '{"ID":1}\n{"ID":2}')
  expect(await response.text()).toBe('{"result":{"ID":"1"}}\n{"result":{"ID":"2"}}\n')
})

it('answers the pipelined requests of a connection in separate turns of the event loop', async () => {
  let isSameTurn = false
  const shared: boolean[] = []
  const handler = unaryHandler(etcdMethods.range, () => {
    shared.push(isSameTurn)
    isSameTurn = true
    setImmediate(() => {
      isSameTurn = false
    })
    return {}
  })
  const gateway = createGateway({ findHandler: () => handler, messageSizeBytesMax: 2 ** 21, log: silentLogger })
  const listener = await serveExchanges((exchange) => gateway(exchange, exchange.target, ''), {
    listen: { kind: 'tcp', host: '127.0.0.1', port: 0 },
  })
  onTestFinished(() => listener.close(0))
  const socket = connect(Number(new URL(listener.url).port), '127.0.0.1').resume()
  onTestFinished(() => void socket.destroy())
  socket.write('POST /v3/kv/range HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: 2\r\n\r\n{}'.repeat(3))
  await expect.poll(() => shared, { timeout: 10_000 }).toEqual([false, false, false])
})

it('sends a large response in chunks', async () => {
  const response = await (await start()).post('kv/range', '{}')
  expect(response.headers.get('transfer-encoding')).toBe('chunked')
  expect(await response.json()).toMatchObject({ kvs: { length: 5 }, count: '5' })
})

it.each(['kv/range', 'watch'])(
  'counts the unread responses of %s, and disconnects the slowest reader',
  async (path) => {
    const kv = { value: Buffer.alloc(400_000) }
    const handlers = [
      unaryHandler(etcdMethods.range, () => ({ kvs: [kv, kv] })),
      streamHandler(etcdMethods.watch, async (stream) => {
        stream.send({ created: true })
        stream.send({ events: [{ kv }, { kv }] })
      }),
    ]
    const budget = new MemoryBudget(2_000_000)
    const findHandler = (path: string) => handlers.find((handler) => handler.path === path)
    const gateway = createGateway({ findHandler, messageSizeBytesMax: 1000, log: silentLogger, budget })
    const stall = async () => {
      const exchange = new FakeExchange({ method: 'POST', target: `/v3/${path}`, body: '{}' })
      exchange.isStalled = true
      gateway(exchange, exchange.target, '')
      await expect.poll(() => exchange.chunks.length, { interval: 1 }).toBe(1)
      return exchange
    }
    const [first, second, third] = [await stall(), await stall(), await stall()]
    expect([first, second, third].map(({ isAborted }) => isAborted)).toEqual([true, false, false])
    second.leave()
    third.drain()
    await expect.poll(() => third.isEnded, { interval: 1 }).toBe(true)
    expect(budget.sizeBytes).toBe(0)
  },
)

it('refuses a body of countless values before it parses it', async () => {
  expect((await (await start()).post('kv/range', '['.repeat(300_000))).status).toBe(429)
})

it('gives a refused stream its HTTP status', async () => {
  const response = await (await start()).post('watch', '{}', { headers: { 'Grpc-Metadata-hasleader': 'true' } })
  expect([response.status, await response.json()]).toMatchObject([
    503,
    { error: { grpc_code: 14, message: 'etcdserver: no leader' } },
  ])
})

it('cancels a silent watch when its client leaves', async () => {
  const { post, watch } = await start()
  const leaving = new AbortController()
  await post('watch', '{}', { signal: leaving.signal })
  leaving.abort()
  await expect.poll(() => watch.isOver, { interval: 2 }).toBe(true)
})
