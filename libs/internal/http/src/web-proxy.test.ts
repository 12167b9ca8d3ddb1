import { once } from 'node:events'
import { createServer } from 'node:http'
import { connect } from 'node:net'
import { pipeline } from 'node:stream'
import { freePort } from '@cluster/testing/support/free-port'
import { selfSigned } from '@cluster/testing/support/self-signed'
import { expect, it, onTestFinished } from 'vitest'
import { createHttpClient } from './fetch.ts'
import { readText, textResponse } from './handler.ts'
import { serve } from './serve-node.ts'
import { withHttpProxy } from './web-proxy.ts'

it('http asks the proxy; https asks the server through a tunnel, and checks its name', async () => {
  const tls = selfSigned('far.invalid')
  const [port, proxyPort] = [await freePort(), await freePort()]
  await using _server = await serve(({ path }) => textResponse(200, path), {
    listen: { kind: 'tcp', host: '127.0.0.1', port },
    tls,
  })
  const proxy = createServer(({ url, headers }, response) => response.end(`${headers.host} ${url}`))
  proxy.on('connect', ({ url }, socket) => {
    if (!url?.endsWith(':443')) return void socket.end('HTTP/1.1 403 Forbidden\r\n\r\n')
    socket.write('HTTP/1.1 200 OK\r\n\r\n')
    pipeline(socket, connect(port, '127.0.0.1'), socket, () => undefined)
  })
  await once(proxy.listen(proxyPort, '127.0.0.1'), 'listening')
  onTestFinished(() => void proxy.close())
  await using client = createHttpClient({ tls: { ca: tls.cert } })
  const { fetch } = withHttpProxy(client, `http://127.0.0.1:${proxyPort}`)
  const read = async (url: string) => readText((await fetch({ url, timeToHeadersMs: 200_000 })).body)

  expect(await read('http://far.invalid/a?b')).toBe('far.invalid http://far.invalid/a?b')
  expect([await read('https://far.invalid/a'), await read('https://far.invalid/b')]).toEqual(['/a\n', '/b\n'])
  await expect(read('https://other.invalid/')).rejects.toMatchObject({ code: 'http/tls' })
  await expect(read('https://far.invalid:1/')).rejects.toThrow('does not connect to far.invalid:1: status 403')
})
