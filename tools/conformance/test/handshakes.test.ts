/** Hostile handshakes with each kind of listener and of client that the libraries have. */
import { once } from 'node:events'
import { TLSSocket } from 'node:tls'
import { createGrpcClient, message, method } from '@cluster/grpc'
import {
  createHttpClient,
  fetchServerCertificates,
  openFrameStream,
  type PeerTls,
  serve,
  serveExchanges,
  serveFrameStreams,
  textResponse,
} from '@cluster/http'
import { describeError, isClusterError, type LogFields, type Logger } from '@cluster/prelude'
import { afterEach, describe, expect, it } from 'vitest'
import {
  belowInfinity,
  belowNegativeKey,
  http2Alone,
  knock,
  oldProtocols,
  ours,
  pair,
  refusedByAll,
  refusedByClients,
  renegotiate,
  startHostile,
  trusted,
  withEndlessPurpose,
  withP224,
} from './hostile-handshakes.ts'

const toStop: (() => unknown)[] = []
afterEach(async () => {
  for (const stop of toStop.splice(0).reverse()) await stop()
})

describe.each([
  ['serve, as in fleetd', (tls: PeerTls, log: Logger) => serve(() => textResponse(200, 'in'), { ...local, tls, log })],
  [
    'serveExchanges, as in kvd',
    (tls: PeerTls, log: Logger) =>
      serveExchanges((exchange) => exchange.respond(200, '', 'in'), { ...local, tls, log }),
  ],
  [
    'serveFrameStreams, as between members of kvd',
    (tls: PeerTls, log: Logger) =>
      serveFrameStreams({
        ...local,
        ...{ tls, log, protocol: 'test', frameBytesMax: 1024 },
        receive: () => ({ kind: 'refuse', status: 404, reason: 'nothing here' }),
        answer: () => ({ headers: {}, body: 'in' }),
      }),
  ],
])('%s', (_, start) => {
  it.each(refusedByAll)('refuses a client certificate %s', async (_what, reason, _said, make) => {
    const lines: LogFields[] = []
    const listener = await start({ ...ours.server, ...trusted }, logTo(lines))
    toStop.push(() => listener.close(0))
    expect(await knock(listener.url, pair(make('client')))).toBe('refused')
    await expect.poll(() => lines).toHaveLength(1)
    expect(lines[0]).toMatchObject({
      listener: expect.stringContaining('tcp://127.0.0.1:'),
      client: expect.stringContaining('127.0.0.1:'),
      reason: typeof reason === 'string' ? reason : expect.stringMatching(reason),
      hint: expect.any(String),
    })
    expect(await knock(listener.url, ours.client)).toBe('in')
  })

  it.each([
    ['the point at infinity', belowInfinity, 'client certificate that cannot be read'],
    ['a negative number', belowNegativeKey, 'client certificate with a weak key'],
  ])('survives a key at which Node would abort: %s', async (_what, make, reason) => {
    const lines: LogFields[] = []
    const listener = await start({ ...ours.server, ...trusted }, logTo(lines))
    toStop.push(() => listener.close(0))
    expect(await knock(listener.url, make())).toBe('refused')
    await expect.poll(() => lines).toMatchObject([{ reason }])
    expect(await knock(listener.url, ours.client)).toBe('in')
  })

  it.each([...oldProtocols, http2Alone])('refuses %s', async (_what, reason, old) => {
    const lines: LogFields[] = []
    const listener = await start({ ...ours.server, ...trusted }, logTo(lines))
    toStop.push(() => listener.close(0))
    expect(await knock(listener.url, { ...ours.client, ...old })).toBe('refused')
    await expect.poll(() => lines).toMatchObject([{ reason, hint: expect.any(String) }])
  })

  it('refuses a second handshake, and takes clients that offer HTTP/1.1 among others', async () => {
    const listener = await start({ ...ours.server, ...trusted }, logTo([]))
    toStop.push(() => listener.close(0))
    expect(await renegotiate(listener.url)).toBe('ERR_SSL_NO_RENEGOTIATION')
    for (const ALPNProtocols of [['http/1.1'], ['h2', 'http/1.1']])
      expect(await knock(listener.url, { ...ours.client, ALPNProtocols })).toBe('in')
  })

  it('takes clients without a certificate if its authority is only for connections of its own', async () => {
    const listener = await start({ ...ours.server, ...trusted, clientAuth: 'none' as const }, logTo([]))
    toStop.push(() => listener.close(0))
    expect(await knock(listener.url, {})).toBe('in')
  })
})

describe.each([
  [
    'the client for HTTP',
    async (url: string, tls: PeerTls) => {
      await using client = createHttpClient({ tls })
      return (await client.fetch({ url })).status
    },
  ],
  [
    'the client for streams between members',
    (url: string, tls: PeerTls) =>
      openFrameStream({ url, tls, protocol: 'test', headers: {}, timeoutMs: 60_000, onClose: ignore }),
  ],
  [
    'the client for gRPC, as for the v3 API',
    async (url: string, tls: PeerTls) => {
      await using client = createGrpcClient({ url, tls })
      const rpc = method('/a/b', message('Empty', {}), message('Empty', {}))
      return await client.call(rpc, {})
    },
  ],
])('%s', (_, ask) => {
  it('survives a key at which Node would abort', async () => {
    const { url, requests } = await startHostile(belowInfinity())
    await expect(ask(url, trusted)).rejects.toThrow()
    expect(requests()).toBe(0)
  })

  it.each([
    ['behind a good certificate', withEndlessPurpose.issuer, trusted],
    ['of a stranger whom it believes', withEndlessPurpose.stranger, { insecureSkipVerify: true }],
  ])('survives an endless purpose %s', async (_what, shown, tls) => {
    const { url, requests } = await startHostile(shown)
    // The server speaks no gRPC.
    await Promise.allSettled([ask(url, tls)])
    expect(requests()).toBe(1)
  })

  it('sends nothing to a server with a P-224 key', async () => {
    const { url, requests } = await startHostile(withP224('server'))
    const error = await ask(url, trusted).catch((thrown: unknown) => thrown)
    expect([isClusterError(causeOf(error), 'http/tls'), requests()]).toEqual([true, 0])
  })

  it.each(refusedByClients)('refuses a server certificate %s', async (_what, text, make) => {
    const { url, requests } = await startHostile(pair(make()))
    const error = await ask(url, trusted).catch((thrown: unknown) => thrown)
    expect(describeError(error).join('; ')).toMatch(text)
    expect([isClusterError(causeOf(error), 'http/tls'), requests()]).toEqual([true, 0])
  })
})

it('the client for gRPC says that a server speaks only HTTP/1.1', async () => {
  const { url, requests } = await startHostile({ ...ours.server, ALPNProtocols: ['http/1.1'] })
  await using client = createGrpcClient({ url, tls: trusted })
  const rpc = method('/a/b', message('Empty', {}), message('Empty', {}))
  const error = await client.call(rpc, {}).catch((thrown: unknown) => thrown)
  expect([isClusterError(causeOf(error), 'http/invalid-answer'), requests()]).toEqual([true, 0])
})

it('a client refuses a second handshake, in which the server could show another certificate', async () => {
  const { url, server } = await startHostile({ ...ours.server, maxVersion: 'TLSv1.2' })
  server.removeAllListeners('request').on('request', ({ socket }) => {
    if (socket instanceof TLSSocket) socket.renegotiate({}, ignore)
  })
  await using client = createHttpClient({ tls: trusted })
  const asked = Promise.allSettled([client.fetch({ url })])
  const [error, socket] = await once(server, 'clientError')
  socket.destroy()
  expect([error.code, await asked]).toMatchObject(['ERR_SSL_NO_RENEGOTIATION', [{ status: 'rejected' }]])
})

it('a stream between members that believe everybody survives an endless purpose', async () => {
  const stream = { protocol: 'test', tls: { ...withEndlessPurpose.stranger, insecureSkipVerify: true } }
  await using listener = await serveFrameStreams({
    ...{ ...local, ...stream, frameBytesMax: 1024, answer: () => undefined },
    receive: () => ({ kind: 'accept', onFrame: ignore, onClose: ignore }),
  })
  const opened = await openFrameStream({
    ...stream,
    url: listener.url,
    headers: {},
    timeoutMs: 60_000,
    onClose: ignore,
  })
  expect(opened.kind).toBe('open')
})

it('who looks at the certificates of any server survives an endless purpose', async () => {
  for (const [at, shown] of [withEndlessPurpose.stranger, withEndlessPurpose.issuer].entries())
    expect(await fetchServerCertificates((await startHostile(shown)).url)).toHaveLength(at + 1)
})

/** What gRPC says of a connection is what HTTP said. */
const causeOf = (error: unknown): unknown => (isClusterError(error, 'grpc/unavailable') ? error.cause : error)

const local = { listen: { kind: 'tcp', host: '127.0.0.1', port: 0 } } as const

const ignore = (): void => undefined
const logTo = (lines: LogFields[]): Logger => ({
  debug: ignore,
  info: ignore,
  error: ignore,
  warn: (_, fields = {}) => lines.push(fields),
})
