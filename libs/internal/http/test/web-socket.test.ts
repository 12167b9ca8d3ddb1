import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import { afterEach, expect, it, onTestFinished, vi } from 'vitest'
import {
  createHttpClient,
  type FetchRequest,
  type Handler,
  type ListenAddress,
  type MessageSocket,
  readText,
  serve,
  textResponse,
} from '../src/index.ts'
import { webSocketLimits } from '../src/limits.ts'

afterEach(() => void vi.useRealTimers())

/** A server that accepts WebSockets at `/socket`, and echoes the body of other requests. */
async function open(listen: ListenAddress = { kind: 'tcp', host: '127.0.0.1', port: 0 }) {
  const accepted: { readonly socket: MessageSocket; readonly signal: AbortSignal }[] = []
  const handler: Handler = async ({ path, body, signal }) =>
    path === '/socket'
      ? { status: 101, onWebSocket: (socket) => accepted.push({ socket, signal }) }
      : textResponse(404, `got ${await readText(body)}`)
  const listener = await serve(handler, { listen })
  const client = createHttpClient()
  onTestFinished(() => Promise.all([listener.close(0), client[Symbol.asyncDispose]()]).then(() => undefined))
  const [base, socketPath] = listen.kind === 'unix' ? ['http://local', listen.path] : [listener.url]
  const ask = (path: string, request: Partial<FetchRequest> = { isWebSocket: true }) =>
    client.fetch({ url: base + path, socketPath, ...request })
  async function pair() {
    const [near, far] = [(await ask('/socket')).socket, accepted.at(-1)]
    if (near === undefined || far === undefined) throw new Error('no WebSocket was opened')
    return { near, far: far.socket, signal: far.signal }
  }
  return { listener, accepted, ask, pair }
}

it.each(['tcp', 'unix'])('carries text and bytes both ways on a %s socket, and closes both ends', async (kind) => {
  const folder = await mkdtemp(join(tmpdir(), 'web-socket-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  const { near, far, signal } = await (
    await open(kind === 'unix' ? { kind, path: join(folder, 's') } : undefined)
  ).pair()
  await Promise.all([near.send('é'), far.send(Uint8Array.of(0, 255))])
  expect([await far.receive(), await near.receive()]).toEqual(['é', Buffer.of(0, 255)])
  await near.send('last')
  near.close()
  expect([await far.receive(), await far.receive(), far.closed.aborted]).toEqual(['last', undefined, true])
  if (!signal.aborted) await once(signal, 'abort')
})

it('gives a refusal as an ordinary response, and 426 to a request that is no handshake', async () => {
  const { ask } = await open()
  const refused = await ask('/other')
  expect([refused.status, await readText(refused.body)]).toEqual([404, 'got \n'])
  expect((await ask('/socket', {})).status).toBe(426)
})

it('refuses a WebSocket of any web page, also one of its own origin', async () => {
  const { ask, listener, accepted } = await open()
  for (const origin of ['https://evil.example', 'null', listener.url])
    expect((await ask('/socket', { isWebSocket: true, headers: [['Origin', origin]] })).status).toBe(403)
  expect(accepted).toEqual([])
})

it('serves a request that offers an upgrade to h2c with its body', async () => {
  const headers = [['Connection', 'Upgrade'] as const, ['Upgrade', 'h2c'] as const]
  const { body } = await (await open()).ask('/other', { method: 'POST', headers, body: 'this' })
  expect(await readText(body)).toBe('got this\n')
})

it('holds a sender up while the peer does not read, and loses nothing', async () => {
  const { near, far } = await (await open()).pair()
  const count = 400
  let sent = 0
  const sending = (async () => {
    for (; sent < count; sent++) await far.send(Buffer.alloc(256 * 1024, sent))
  })()
  for (let turn = 0; turn < 2000; turn++) await setImmediate()
  expect(sent).toBeLessThan(count / 2)
  for (let at = 0; at < count; at++) expect((await near.receive())?.[0]).toBe(at % 256)
  await sending
})

it('ends a connection on which a message is too large', async () => {
  const { near, far } = await (await open()).pair()
  await near.send(new Uint8Array(webSocketLimits.messageBytesMax + 1))
  expect(await far.receive()).toBeUndefined()
})

it('ends a connection whose peer has fallen silent', async () => {
  const { listener, accepted } = await open()
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] })
  const silent = connect(Number(new URL(listener.url).port), '127.0.0.1').on('error', () => undefined)
  onTestFinished(() => void silent.destroy())
  const key = `Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: ${'A'.repeat(22)}==`
  silent.write(`GET /socket HTTP/1.1\r\nHost: localhost\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n${key}\r\n\r\n`)
  await once(silent, 'data')
  vi.advanceTimersByTime(webSocketLimits.pingIntervalMs * webSocketLimits.silentPingsMax)
  expect([accepted.length, await accepted[0]?.socket.receive()]).toEqual([1, undefined])
})

it('closes its WebSockets when the listener is closed', async () => {
  const { listener, pair } = await open()
  const { near } = await pair()
  await listener.close(0)
  expect(await near.receive()).toBeUndefined()
})
