/** Passes one request on to a member, and its answer back. Rules: docs/rules/etcd-v2.md §5.3. */
import { randomUUID } from 'node:crypto'
import {
  type Exchange,
  type ExchangeHandler,
  type FetchRequest,
  type FetchResponse,
  getHeader,
  type HttpClient,
  type HttpHeaders,
  isRequestNotSentError,
  readBytes,
} from '@cluster/http'
import { describeError, type Logger, type Meter } from '@cluster/prelude'
import { respondJsonError } from '../http/plain-answers.ts'
import type { ProxyEndpointPool } from './endpoints.ts'

export type ForwardOptions = {
  readonly endpoints: Pick<ProxyEndpointPool, 'postpone' | 'suspend'> & {
    /** The members to try, in order; for one request if it is given. */
    readonly available: (exchange?: Exchange) => readonly string[]
  }
  readonly client: Pick<HttpClient, 'fetch'>
  readonly timeouts: Pick<FetchRequest, 'timeToConnectMs' | 'timeToSendMs' | 'timeToHeadersMs' | 'idleTimeoutMs'>
  readonly log: Logger
  readonly meter: Meter
}

/** The limit on the total size of all forwarded requests that still wait for a member's response. */
const waitingBytesMax = 64 * 1024 * 1024
/** Requests up to this size are exempt from `waitingBytesMax`, and responses up to this size are not streamed. */
const smallBytes = 16 * 1024

/** Hop-by-hop headers, and the CORS headers, which the proxy sets itself. */
const notPassedOn =
  /^(connection|keep-alive|proxy-.*|te|trailers?|transfer-encoding|upgrade|content-length|date|expect|host|x-forwarded-for|via|origin|sec-fetch-site|access-control-.*)$/i

export function createForwarder({ endpoints, client, timeouts, log, meter }: ForwardOptions): ExchangeHandler {
  const handled = meter.counter('etcd_proxy_handled_total', 'Requests that a member has answered', ['code'])
  const dropped = meter.counter('etcd_proxy_dropped_total', 'Requests that no member has answered', ['proxying_error'])
  const self = `1.1 ${randomUUID()}`
  let waitingBytes = 0

  const drop = (exchange: Exchange, status: number, reason: string, message: string): undefined => {
    dropped.add({ proxying_error: reason })
    respondJsonError(exchange, status, `proxy: ${message}`)
  }

  /** Returns undefined if no member answered. The client has then been sent an error, or has gone. */
  const askInTurn = async (exchange: Exchange, signal: AbortSignal): Promise<FetchResponse | undefined> => {
    const { method, target } = exchange
    const isRead = method === 'GET' || method === 'HEAD'
    const body = isRead ? undefined : Buffer.from(exchange.body)
    const request = { ...timeouts, method, target, headers: requestHeaders(exchange, self), body, signal }
    let tries = 0
    for (const url of endpoints.available(exchange)) {
      tries += 1
      try {
        const response = await client.fetch({ ...request, url })
        // A member that is cut off from the others still answers, but only with errors.
        if (response.status >= 500) endpoints.postpone(url)
        handled.add({ code: String(response.status) })
        return response
      } catch (error) {
        noteFailure(url, error)
        if (signal.aborted) return undefined
        // A write that may have reached the member is not retried, because it could be applied twice.
        if (!isRead && !isRequestNotSentError(error)) break
      }
    }
    if (tries === 0) return drop(exchange, 503, 'zero_endpoints', 'zero endpoints currently available')
    return drop(exchange, 502, 'failed_getting_response', `unable to get response from ${tries} endpoint(s)`)
  }

  /** Only a failure to connect suspends a member, because a client could provoke any other failure. */
  const noteFailure = (url: string, error: unknown): void => {
    if (!isRequestNotSentError(error)) endpoints.postpone(url)
    else if (endpoints.available().includes(url)) {
      endpoints.suspend(url)
      log.warn(`proxy: marked endpoint ${url} unavailable`, { reason: describeError(error).join('; ') })
    }
  }

  return (exchange) => {
    const headBytes = exchange.headers().reduce((sum, [name, value]) => sum + name.length + value.length, 0)
    const sizeBytes = exchange.target.length + headBytes + exchange.body.length
    if (exchange.isBodyCut) return drop(exchange, 413, 'too_large', 'the request is too large')
    if (sizeBytes > smallBytes && waitingBytes + sizeBytes > waitingBytesMax) {
      return drop(exchange, 503, 'too_many', 'too many large requests at once')
    }
    if (exchange.header('via')?.includes(self) === true) {
      return drop(exchange, 508, 'loop', 'a member has the address of this proxy in its --advertise-client-urls')
    }
    const gone = new AbortController()
    exchange.onGone(() => gone.abort())
    waitingBytes += sizeBytes
    askInTurn(exchange, gone.signal)
      .finally(() => {
        waitingBytes -= sizeBytes
      })
      .then((response) => response && passBack(response, exchange, gone.signal))
      .catch(() => drop(exchange, 502, 'failed_getting_response', 'the answer of the member broke off'))
  }
}

function passedOn(headers: HttpHeaders): HttpHeaders {
  const named = (getHeader(headers, 'connection') ?? '').toLowerCase().split(/[\s,]+/)
  return headers.filter(([name]) => !notPassedOn.test(name) && !named.includes(name.toLowerCase()))
}

function requestHeaders(exchange: Exchange, self: string): HttpHeaders {
  const { peer } = exchange
  const appended = (name: string, value: string) => {
    const before = exchange.header(name.toLowerCase())
    return [name, before === undefined ? value : `${before}, ${value}`] as const
  }
  const from = peer.kind === 'tcp' ? [appended('X-Forwarded-For', peer.address)] : []
  return [...passedOn(exchange.headers()), ...from, appended('Via', self)]
}

/** Relays a member's response to the client. Rejects only if nothing has been sent to the client yet. */
async function passBack(
  { status, headers, body }: FetchResponse,
  exchange: Exchange,
  gone: AbortSignal,
): Promise<void> {
  const head = passedOn(headers)
    .map(([name, value]) => `${name}: ${value}\r\n`)
    .join('')
  const sizeBytes = status === 204 ? 0 : Number(getHeader(headers, 'content-length'))
  if (sizeBytes <= smallBytes) {
    const whole = await readBytes(body)
    // For HEAD, the listener sends only the body's length, so a blank body of the right size is passed.
    return exchange.respond(status, head, exchange.method === 'HEAD' ? new Uint8Array(sizeBytes) : whole)
  }
  const stream = exchange.stream(status, head)
  let resume = (): void => undefined
  gone.addEventListener('abort', () => resume())
  try {
    for await (const chunk of body) {
      if (stream.write(chunk) || gone.aborted) continue
      await new Promise<void>((resolve) => {
        resume = resolve
        stream.onDrain(resolve)
      })
    }
    stream.end()
  } catch {
    stream.abort()
  }
}
