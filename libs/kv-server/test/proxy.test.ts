/** A proxy in front of members that do what a test tells them. With real ones: tools/conformance/test/discovery.system.test.ts. */

import { once } from 'node:events'
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { createServer, type RequestListener } from 'node:http'
import { createServer as createTcpServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createHttpClient, type FetchRequest, readText, serveExchanges } from '@cluster/http'
import { freePort } from '@cluster/testing/support/free-port'
import { selfSigned } from '@cluster/testing/support/self-signed'
import { expect, it, onTestFinished } from 'vitest'
import { createProxyEndpointPool } from '../src/proxy/endpoints.ts'
import { openProxy, type ProxyOptions } from '../src/proxy/open-proxy.ts'

async function serve(listener: RequestListener) {
  const port = await freePort()
  const server = createServer(listener).listen(port, '127.0.0.1')
  await once(server, 'listening')
  const stop = (): void => server.close().closeAllConnections()
  onTestFinished(stop)
  return { url: `http://127.0.0.1:${port}`, stop }
}

/** A peer port. It lists the members as the two arrays are when it is asked. */
const servePeers = (clientURLs: readonly string[], peerURLs: readonly string[] = []) =>
  serve((_, response) =>
    response.setHeader('X-Etcd-Cluster-Id', '1').end(JSON.stringify([{ id: 1, peerURLs, clientURLs }])),
  )

async function start(clientUrls: readonly string[], options: Partial<ProxyOptions> = {}) {
  const directory = mkdtempSync(join(tmpdir(), 'kv-proxy-'))
  const proxy = await openProxy({
    directory,
    listen: [{ address: { kind: 'tcp', host: '127.0.0.1', port: 0 } }],
    peerUrls: [(await servePeers(clientUrls)).url],
    dialTimeoutMs: 0,
    writeTimeoutMs: 0,
    failureWaitMs: 3_600_000,
    ...options,
  })
  const client = createHttpClient()
  onTestFinished(async () => {
    await proxy.close(0)
    await client[Symbol.asyncDispose]()
    rmSync(directory, { recursive: true })
  })
  const url = proxy.listeners[0]?.url ?? ''
  const send = (target: string, request: Partial<FetchRequest> = {}) =>
    client.fetch({ url, target, timeToHeadersMs: 200_000, idleTimeoutMs: 200_000, ...request })
  const ask = async (target: string, request?: Partial<FetchRequest>): Promise<string> => {
    const { status, body } = await send(target, request)
    return `${status} ${await readText(body)}`
  }
  const endpoints = async (): Promise<string[]> => JSON.parse((await ask('/v2/config/local/proxy')).slice(4)).endpoints
  return { url, directory, send, ask, endpoints }
}

const echo: RequestListener = (request, response) => request.pipe(response)
const write = { method: 'POST', body: 'value=1' }

it('passes on target, headers and status as they are, but not what belongs to one connection', async () => {
  const member = await serve(({ url, headers }, response) => {
    response
      .writeHead(412, { 'X-Etcd-Index': '7', 'Access-Control-Allow-Origin': '*' })
      .end(JSON.stringify({ url, ...headers }))
  })
  const { send } = await start([member.url], { corsOrigins: ['http://ui'] })
  const given = { Authorization: 'a', Connection: 'x-hop', 'X-Hop': '1', 'X-Forwarded-For': 'far', Origin: 'http://ui' }
  const target = '/v2/keys/a\\b%2Fc#d?e="f"'
  const { status, headers, body } = await send(target, { headers: Object.entries(given) })
  const { host, connection, via, ...seen } = JSON.parse(await readText(body))
  expect(seen).toEqual({ url: target, authorization: 'a', 'x-forwarded-for': 'far, 127.0.0.1' })
  expect([status, ...headers.filter(([name]) => /Index|Origin/.test(name)).map(([, value]) => value)]).toEqual([
    412,
    'http://ui',
    '7',
  ])
})

it('passes on megabytes both ways, and never the beginning of a request that is too large', async () => {
  const { ask } = await start([(await serve(echo)).url])
  expect(await ask('/a', { method: 'PUT', body: 'x'.repeat(5_000_000) })).toHaveLength(5_000_004)
  expect(await ask('/a', { method: 'PUT', body: 'x'.repeat(11_000_000) })).toMatch(/^413/)
})

it('a watch gets its head at once; when one side cuts it, so does the proxy on the other', async () => {
  const watches: Parameters<RequestListener>[1][] = []
  const member = await serve((_, response) => {
    watches.push(response)
    response.flushHeaders()
  })
  const { send } = await start([member.url])
  const [left, cut] = [await send('/a'), await send('/b')]
  left.discard()
  await expect.poll(() => watches.map(({ closed }) => closed)).toEqual([true, false])
  member.stop()
  await expect(readText(cut.body)).rejects.toMatchObject({ code: 'http/connection-reset' })
})

it('a write goes to the next member if the first takes no connection', async () => {
  const members = [await serve(echo), await serve(echo)]
  const { ask, endpoints } = await start(members.map(({ url }) => url))
  const [first, second] = await endpoints()
  members.find(({ url }) => url === first)?.stop()
  expect([await ask('/a', write), await endpoints()]).toEqual(['200 value=1', [second]])
})

it('answers 502 when all members fail, and 503 while they are left out', async () => {
  const { ask } = await start([`http://127.0.0.1:${await freePort()}`])
  expect(await ask('/a')).toBe('502 {"message":"proxy: unable to get response from 1 endpoint(s)"}')
  expect(await ask('/a')).toBe('503 {"message":"proxy: zero endpoints currently available"}')
})

it('a write that may have arrived is not sent again; a read is', async () => {
  const seen: unknown[] = []
  const drop: RequestListener = ({ method, socket }) => {
    seen.push(method)
    socket.destroy()
  }
  const { ask } = await start([(await serve(drop)).url, (await serve(drop)).url])
  expect(await ask('/a', write)).toMatch(/^502/)
  await ask('/a')
  expect(seen).toEqual(['POST', 'GET', 'GET'])
})

it('a member that lets a client wait in vain is asked last from then on', async () => {
  const clientTimeout = new AbortController()
  const hang = (): void => clientTimeout.abort()
  const { send, endpoints } = await start([(await serve(hang)).url, (await serve(hang)).url])
  const before = await endpoints()
  await expect(send('/a', { signal: clientTimeout.signal })).rejects.toThrow()
  await expect.poll(endpoints).toEqual(before.reverse())
})

it.each([
  ['http', { readTimeoutMs: 20 }, 1],
  ['http', { writeTimeoutMs: 20 }, 10_000_000],
  ['https', { dialTimeoutMs: 20 }, 1],
])('gives up on a silent %s member with %j', async (scheme, options, size) => {
  const port = await freePort()
  const silent = createTcpServer({ pauseOnConnect: true }, (socket) => socket.unref()).listen(port, '127.0.0.1')
  onTestFinished(() => void silent.close())
  const { ask } = await start([`${scheme}://127.0.0.1:${port}`], options)
  expect(await ask('/a', { method: 'PUT', body: 'x'.repeat(size) })).toMatch(/^502/)
})

it('shows its certificate to members, and believes only those that it trusts', async () => {
  const tls = selfSigned('member')
  const listen = { kind: 'tcp', host: '127.0.0.1', port: 0 } as const
  await using member = await serveExchanges((exchange) => exchange.respond(200, '', 'in'), {
    listen,
    tls: { ...tls, ca: tls.cert },
  })
  const askWith = async (peerTls: ProxyOptions['peerTls']) => (await start([member.url], { peerTls })).ask('/a')
  expect(await askWith({ ...tls, ca: tls.cert })).toBe('200 in')
  expect(await askWith({ ca: tls.cert })).not.toMatch(/^200/)
  expect(await askWith({ ...tls, ca: selfSigned('other').cert })).toMatch(/^502/)
})

it('read-only lets nothing through that writes', async () => {
  const { ask } = await start([(await serve(echo)).url], { isReadOnly: true })
  for (const method of ['PUT', 'POST', 'DELETE', 'HEAD', 'OPTIONS']) expect(await ask('/a', { method })).toBe('501 ')
  expect(await ask('/a')).toBe('200 ')
})

it('follows the members until none of the first ones is left, and remembers them', async () => {
  const [clientUrls, peerUrls]: [string[], string[]] = [[], []]
  const old = await servePeers(clientUrls, peerUrls)
  const { directory, endpoints } = await start([], { peerUrls: [old.url], refreshMs: 10 })
  const file = join(directory, 'proxy/cluster')
  expect([await endpoints(), existsSync(file)]).toEqual([[], false])
  const next = await servePeers(['http://next:2379'])
  clientUrls.push('http://old:2379')
  peerUrls.push(next.url)
  await expect.poll(endpoints).toHaveLength(1)
  old.stop()
  await expect.poll(() => readFileSync(file, 'utf8')).toBe(`{"PeerURLs":["${next.url}"]}`)
  expect(await endpoints()).toEqual(['http://next:2379'])
})

it('does not ask itself for ever when a member advertises its address', async () => {
  const port = await freePort()
  const { ask } = await start([`http://127.0.0.1:${port}`], {
    listen: [{ address: { kind: 'tcp', host: '127.0.0.1', port } }],
  })
  expect(await ask('/a')).toMatch(/^508 .*--advertise-client-urls/)
})

it('a member that has failed comes back after its time, as the last one', () => {
  let nowMs = 0
  const endpoints = createProxyEndpointPool(5000, { monotonicMs: () => nowMs }, { next: () => 0 })
  endpoints.replace(['a', 'b'])
  endpoints.suspend('a')
  endpoints.replace(['a', 'b'])
  expect(endpoints.available()).toEqual(['b'])
  nowMs = 5000
  expect(endpoints.available()).toEqual(['b', 'a'])
})
