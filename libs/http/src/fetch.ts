/**
 * Asks over node:http: one client per set of TLS options, connections kept and used again, every wait bounded, every
 * failure an `HttpError` that says whether the request can have arrived.
 */
import {
  Agent as HttpAgent,
  request as httpRequest,
  type IncomingMessage,
  type ClientRequest as NodeRequest,
} from 'node:http'
import type { Agent as HttpsAgent } from 'node:https'
import { isIP, type Socket } from 'node:net'
import type { Logger } from '@cluster/prelude'
import { hostOf } from './address.ts'
import { errnoOf, HttpError, toHttpError } from './errors.ts'
import type { HttpHeaders } from './handler.ts'
import type { HttpsAgents } from './https-agents.ts'
import type { ClientTls } from './tls.ts'

export type FetchRequest = {
  /** `http://…` or `https://…`; with `socketPath` the host is only a header. */
  readonly url: string
  /** Sent as it is, in place of the path and query of `url`. */
  readonly target?: string | undefined
  /** For https: a connection that leads to the server. */
  readonly tunnel?: Socket | undefined
  /** Default `GET`. */
  readonly method?: string | undefined
  readonly headers?: HttpHeaders | undefined
  readonly body?: string | Uint8Array | undefined
  /** Ask through this unix socket. */
  readonly socketPath?: string | undefined
  /** Ask from this address of the machine, if it has several. */
  readonly localAddress?: string | undefined
  /** From the call to the head of the answer, connecting included. Default 10 s; may be `Infinity`. */
  readonly timeToHeadersMs?: number | undefined
  /** From the call until there is a connection. Default: no limit of its own. */
  readonly timeToConnectMs?: number | undefined
  /** From the call until the whole request is sent. Default: no limit of its own. */
  readonly timeToSendMs?: number | undefined
  /** Longest silence inside the body of the answer. Default 10 s; `Infinity` for a long poll. */
  readonly idleTimeoutMs?: number | undefined
  readonly signal?: AbortSignal | undefined
}

export type FetchResponse = {
  readonly status: number
  readonly headers: HttpHeaders
  /** Can be read once; leaving the loop early closes the connection. Throws `HttpError` when it breaks off. */
  readonly body: AsyncIterable<Uint8Array>
  /** Gives up the rest of the body and its connection. */
  readonly discard: () => void
}

export type HttpClient = AsyncDisposable & {
  /**
   * Sends one request. Redirects are not followed, statuses are not judged. A read on a kept connection that turns out
   * to be dead is sent once more on a fresh one.
   *
   * @throws HttpError; `wasNotSent` tells whether it can have arrived
   */
  readonly fetch: (request: FetchRequest) => Promise<FetchResponse>
  /**
   * Where requests go: the addresses that the name of each host stood for when a connection to it was last made, or tried.
   */
  readonly addresses: () => readonly string[]
}

export type HttpClientOptions = {
  readonly tls?: ClientTls | undefined
  /** Told when files of `tls` have changed. */
  readonly log?: Logger | undefined
}

/** A client. Dispose of it to close the connections it keeps. */
export function createHttpClient({ tls = {}, log }: HttpClientOptions = {}): HttpClient {
  // Without a name for TLS, Node looks for one, and compiles a large regular expression for that: 5 ms.
  const plain = { keepAlive: true, servername: '' }
  const lookedUp = new Map<string, readonly string[]>()
  const http: Way = { request: httpRequest, agent: new HttpAgent(plain), lookedUp }
  // Read when it is first needed: TLS costs every program a few milliseconds.
  let https: Promise<HttpsAgents> | undefined
  const secureWay = async (): Promise<Way> => {
    https ??= import('./secure.ts').then(({ openHttpsAgents }) => openHttpsAgents(tls, log))
    return { ...(await https).current(), lookedUp }
  }
  return {
    fetch: async (request) => {
      const url = parseUrl(request.url)
      const isTls = url.protocol === 'https:' && request.socketPath === undefined
      const way = isTls ? await secureWay() : http
      const sent = await send(way, url, request)
      if (sent.kind === 'answered') return sent.response
      const method = request.method ?? 'GET'
      // The server closed an idle connection just as we used it. Only reads may be said twice.
      if (sent.wasReused && sent.error.code === 'http/connection-reset' && (method === 'GET' || method === 'HEAD')) {
        const again = await send(way, url, request)
        if (again.kind === 'answered') return again.response
        throw again.error
      }
      throw sent.error
    },
    addresses: () => [...new Set([...lookedUp.values()].flat())],
    [Symbol.asyncDispose]: async () => {
      http.agent.destroy()
      ;(await https?.catch(() => undefined))?.close()
    },
  }
}

/** How one scheme is spoken, with the connections that are kept. */
type Way = {
  readonly request: typeof httpRequest
  readonly agent: HttpAgent | HttpsAgent
  /** Addresses by host. */
  readonly lookedUp: Map<string, readonly string[]>
}

/** Redirects lead to other hosts: so many are remembered. */
const hostsMax = 100

/** Notes where a new connection leads: what the name is looked up as; an address is its own name. */
function noteAddresses(socket: Socket, host: string, { lookedUp }: Way): void {
  const found: string[] = []
  const note = (address: string): void => {
    found.push(address)
    lookedUp.delete(host)
    lookedUp.set(host, found)
    const [oldest] = lookedUp.keys()
    if (lookedUp.size > hostsMax && oldest !== undefined) lookedUp.delete(oldest)
  }
  if (isIP(host) !== 0) note(host)
  else socket.on('lookup', (_error: Error | null, address?: string) => address !== undefined && note(address))
}

type Sent =
  | { readonly kind: 'answered'; readonly response: FetchResponse }
  | { readonly kind: 'failed'; readonly error: HttpError; readonly wasReused: boolean }

function send(way: Way, url: URL, request: FetchRequest): Promise<Sent> {
  const {
    method = 'GET',
    headers = [],
    body,
    socketPath,
    localAddress,
    timeToHeadersMs = 10_000,
    idleTimeoutMs = 10_000,
    signal,
  } = request
  const place = socketPath ?? url.origin
  return new Promise((resolve) => {
    if (signal?.aborted === true) return resolve({ kind: 'failed', error: abortedError(place), wasReused: false })
    const options = {
      method,
      headers: flatten(headers, body, url),
      ...(socketPath === undefined ? {} : { socketPath }),
      ...(localAddress === undefined ? {} : { localAddress }),
      ...(request.target === undefined ? {} : { path: request.target }),
      ...(request.tunnel === undefined ? {} : { socket: request.tunnel }),
    }
    const target = socketPath === undefined ? url : new URL(`http://localhost${url.pathname}${url.search}`)
    const outgoing: NodeRequest = way.request(target, { ...options, agent: way.agent })
    const isTls = url.protocol === 'https:' && socketPath === undefined
    let isConnected = false
    outgoing.on('socket', (socket) => {
      // A kept connection has been made long ago, and would gather one listener for each request.
      if (outgoing.reusedSocket) isConnected = true
      else {
        if (socketPath === undefined) noteAddresses(socket, hostOf(url), way)
        socket.once(isTls ? 'secureConnect' : 'connect', () => {
          isConnected = true
        })
      }
    })

    const giveUp = (afterMs: number): void => {
      const code = isConnected ? 'http/timeout' : 'http/connect-timeout'
      const what = isConnected ? 'did not answer' : 'could not be connected to'
      const hint = 'check that the server is not overloaded or stopped, and the network between'
      outgoing.destroy(new HttpError(code, `${place} ${what} within ${afterMs} ms`, { hint }))
    }
    const limit = (ms: number | undefined, isDone: () => boolean) =>
      ms === undefined ? undefined : afterReading(ms, () => isDone() || giveUp(ms))
    const cancels = [
      limit(request.timeToConnectMs, () => isConnected),
      limit(request.timeToSendMs, () => outgoing.writableFinished),
      limit(timeToHeadersMs, () => false),
    ]
    const onAbort = (): void => {
      outgoing.destroy(abortedError(place))
    }
    signal?.addEventListener('abort', onAbort, { once: true })
    const settleHead = (): void => {
      for (const cancel of cancels) cancel?.()
      signal?.removeEventListener('abort', onAbort)
    }

    outgoing.on('error', (cause) => {
      settleHead()
      const error = isTls ? overTls(toHttpError(cause, place)) : toHttpError(cause, place)
      resolve({
        kind: 'failed',
        error: isConnected ? error : beforeConnected(error, place),
        wasReused: outgoing.reusedSocket,
      })
    })
    outgoing.on('response', (incoming) => {
      settleHead()
      // The signal ends a body, too, whether anybody reads it already or not.
      const onAbortInBody = (): void => {
        incoming.destroy(abortedError(place))
      }
      signal?.addEventListener('abort', onAbortInBody, { once: true })
      incoming.on('close', () => signal?.removeEventListener('abort', onAbortInBody))
      // Whoever reads the body gets the error; when nobody does, it is nobody's.
      incoming.on('error', () => undefined)
      resolve({
        kind: 'answered',
        response: {
          status: incoming.statusCode ?? 0,
          headers: pairsOf(incoming.rawHeaders),
          body: readBody(incoming, { place, idleTimeoutMs }),
          discard: () => incoming.destroy(),
        },
      })
    })
    outgoing.end(body)
  })
}

/**
 * A timer that first lets everything be read that has come: a program that stood still must not blame the server.
 *
 * @returns what cancels it; nothing for a time without end
 */
function afterReading(delayMs: number, onTime: () => void): (() => void) | undefined {
  if (delayMs === Number.POSITIVE_INFINITY) return undefined
  let turn: NodeJS.Immediate | undefined
  const timer = setTimeout(() => {
    turn = setImmediate(onTime)
  }, delayMs)
  return () => {
    clearTimeout(timer)
    clearImmediate(turn)
  }
}

/** Node gives servers no way to say why they refuse a certificate. */
const overTls = (error: HttpError): HttpError =>
  error.code !== 'http/connection-reset'
    ? error
    : new HttpError(error.code, error.message, {
        hint: 'the server may want another client certificate, or one at all (--cert-file, --key-file); its log says why',
        cause: error.cause,
      })

/** Silence and cuts while a connection is being made: nothing of the request was sent yet. */
function beforeConnected(error: HttpError, place: string): HttpError {
  const options = { hint: error.hint, cause: error.cause }
  if (error.code === 'http/timeout') {
    return new HttpError('http/connect-timeout', `${place} could not be connected to`, options)
  }
  if (error.code === 'http/connection-reset') {
    return new HttpError('http/unreachable', `${place} closed the connection before it was established`, options)
  }
  return error
}

type BodyContext = { readonly place: string; readonly idleTimeoutMs: number }

async function* readBody(
  incoming: IncomingMessage,
  { place, idleTimeoutMs }: BodyContext,
): AsyncGenerator<Uint8Array, void, undefined> {
  const onSilence = (): void => {
    const hint = 'the server stopped in the middle of its answer; check that it is not overloaded or stopped'
    incoming.destroy(new HttpError('http/timeout', `${place} sent nothing for ${idleTimeoutMs} ms`, { hint }))
  }
  let cancel = afterReading(idleTimeoutMs, onSilence)
  try {
    for await (const chunk of incoming) {
      cancel?.()
      if (chunk instanceof Uint8Array) yield chunk
      cancel = afterReading(idleTimeoutMs, onSilence)
    }
    if (!incoming.complete) throw cutOff(place)
  } catch (error) {
    throw errnoOf(error) === 'ECONNRESET' ? cutOff(place) : toHttpError(error, place)
  } finally {
    cancel?.()
  }
}

function parseUrl(text: string): URL {
  if (!URL.canParse(text)) throw invalidUrl(text, 'is not a URL')
  const url = new URL(text)
  if (url.protocol !== 'http:' && url.protocol !== 'https:') throw invalidUrl(text, 'is neither http nor https')
  return url
}

const invalidUrl = (text: string, why: string): HttpError =>
  new HttpError('http/invalid-address', `${JSON.stringify(text)} ${why}`, { hint: 'expected http://HOST:PORT/PATH' })

const abortedError = (place: string): HttpError => new HttpError('http/aborted', `the request to ${place} was given up`)

const cutOff = (place: string): HttpError =>
  new HttpError('http/connection-reset', `${place} closed the connection in the middle of its answer`, {
    hint: 'check that the server still runs; its log may say why',
  })

/** Header pairs as node wants them: one flat list, so that order and duplicates stay. */
function flatten(headers: HttpHeaders, body: string | Uint8Array | undefined, url: URL): string[] {
  const flat = headers.flat()
  const has = (name: string): boolean => headers.some(([given]) => given.toLowerCase() === name)
  if (!has('host')) flat.push('Host', url.host)
  if (body !== undefined && !has('content-length')) flat.push('Content-Length', String(Buffer.byteLength(body)))
  return flat
}

function pairsOf(raw: readonly string[]): HttpHeaders {
  return Array.from({ length: raw.length / 2 }, (_, at) => [raw[at * 2] ?? '', raw[at * 2 + 1] ?? ''] as const)
}
