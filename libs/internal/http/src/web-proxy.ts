/** Sends requests through an HTTP proxy (RFC 9112 §3.2.2, §3.2.3). */
import { request as httpRequest } from 'node:http'
import type { Socket } from 'node:net'
import { HttpError, toHttpError } from './errors.ts'
import type { FetchRequest, HttpClient } from './fetch.ts'

/**
 * Wraps a client so that it uses an HTTP proxy. https goes through a CONNECT tunnel, so the server's certificate is
 * verified as usual.
 *
 * @param proxyUrl `http://HOST:PORT`
 */
export const withHttpProxy = (client: Pick<HttpClient, 'fetch'>, proxyUrl: string): Pick<HttpClient, 'fetch'> => ({
  fetch: async ({ headers = [], ...request }) => {
    const { protocol, host, hostname, port, href } = new URL(request.url)
    if (protocol === 'http:') {
      return client.fetch({ ...request, url: proxyUrl, target: href, headers: [...headers, ['Host', host]] })
    }
    const tunnel = await openTunnel(proxyUrl, `${hostname}:${port || 443}`, request)
    return client.fetch({ ...request, tunnel, headers: [...headers, ['Connection', 'close']] })
  },
})

function openTunnel(proxyUrl: string, to: string, { signal, timeToHeadersMs = 10_000 }: FetchRequest): Promise<Socket> {
  return new Promise((resolve, reject) => {
    const options = { method: 'CONNECT', path: to, headers: { Host: to }, timeout: timeToHeadersMs, signal }
    const request = httpRequest(proxyUrl, { ...options, agent: false })
    const fail = (why: string): void => {
      request.socket?.destroy()
      reject(new HttpError('http/unreachable', `the web proxy ${proxyUrl} does not connect to ${to}: ${why}`))
    }
    request.on('timeout', () => fail(`no answer within ${timeToHeadersMs} ms`))
    request.on('error', (cause) => reject(toHttpError(cause, proxyUrl)))
    request.on('connect', ({ statusCode }, socket) => {
      if (statusCode === 200) resolve(socket.setTimeout(0))
      else fail(`status ${statusCode}`)
    })
    request.end()
  })
}
