/** Runs a `Handler` on Node's HTTP server. */

import { createServer as createHttpServer, IncomingMessage, type Server, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import { type Duplex, Readable } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { createHandle, type Handle, isClusterError, silentLogger } from '@cluster/prelude'
import { type ListenAddress, renderListenAddress } from './address.ts'
import { collectBodyGarbage } from './body-garbage.ts'
import { createHostOriginCheck, type HostOriginCheck } from './browser-guard.ts'
import { processConnectionLimiter } from './capacity.ts'
import { systemErrorCode } from './errors.ts'
import type { ExchangeServeOptions } from './exchange.ts'
import {
  bodyTooLarge,
  getHeader,
  type Handler,
  type HttpPeer,
  type HttpRequest,
  type HttpResponse,
  rawHeadersToPairs,
  type StreamedBody,
  textResponse,
} from './handler.ts'
import { defaultServeLimits } from './limits.ts'
import { listenerBaseUrl, startListening } from './listen-on.ts'
import type { MemoryBudgetConsumer } from './memory-budget.ts'
import { createErrorResponse, tooManyLargeRequests } from './parse-head.ts'
import { identifySocketPeer } from './peer.ts'
import { prioritizeRecords } from './priority-records.ts'
import { readInTurns } from './read-scheduler.ts'
import { createRefusedConnectionLog, type RefusedConnectionLog } from './refusal-log.ts'
import { mayHaveBody, renderErrorBody, renderErrorResponse } from './write-response.ts'

/** The size limits and timeouts of a `serve` listener. Each has a default. */
export type ServeLimits = { readonly [Name in keyof typeof defaultServeLimits]?: number }

/** The options of `serve`. Only `listen` is required. */
export type ServeOptions = Omit<ExchangeServeOptions, 'limits'> & {
  readonly limits?: ServeLimits
  /** Builds the response when the handler throws. Default: 400, 413 or 500 as plain text. */
  readonly onError?: (error: unknown, request: HttpRequest) => HttpResponse
}

/**
 * A running listener. `close` stops accepting requests, waits up to `graceMs` (default 1000) for those in flight, and
 * then closes their connections.
 */
export type HttpListener = Handle<[graceMs?: number]> & {
  /** The bound address, with the actual port if port 0 was requested. */
  readonly address: ListenAddress
  /** The base URL for clients on this machine, such as `http://127.0.0.1:4711`, or `unix://PATH`. */
  readonly url: string
}

/**
 * Starts a listener that passes requests to `handler`. A stale unix socket file is replaced.
 *
 * @throws HttpError `http/address-in-use`, `http/permission-denied`, `http/unreachable`, `http/failed`
 */
export async function serve(handler: Handler, serveOptions: ServeOptions): Promise<HttpListener> {
  const {
    listen,
    tls,
    access = {},
    capacity = processConnectionLimiter(),
    log = silentLogger,
    onError = answerToError,
  } = serveOptions
  const limits = { ...defaultServeLimits, ...serveOptions.limits }
  const refusals = createRefusedConnectionLog(log, () => renderListenAddress(listen))
  const openRequests = new Set<AbortController>()
  const pipelined = new Set<ServerResponse>()
  const abortRequests = (): void => {
    for (const request of openRequests) request.abort()
  }
  let isClosing = false
  const options = {
    IncomingMessage: WebSocketUpgradesOnly,
    maxHeaderSize: limits.headerSizeBytesMax,
    headersTimeout: limits.headTimeoutMs,
    requestTimeout: limits.requestTimeoutMs,
    keepAliveTimeout: limits.keepAliveTimeoutMs,
    // TCP keep-alive detects clients that disappeared without closing the connection.
    keepAlive: true,
    keepAliveInitialDelay: 30_000,
    connectionsCheckingInterval: 1000,
    insecureHTTPParser: false,
  }
  const contextAt = (address: ListenAddress): AnswerContext => {
    const guard = createHostOriginCheck(listen, address, tls !== undefined, access)
    const isUnix = address.kind !== 'tcp'
    return { guard, isUnix, limits, capacity, refusals, openRequests, pipelined, log, onError }
  }
  // Set before listening, because a request can arrive before `listenOn` resolves.
  let context = contextAt(listen)
  const onRequest = (incoming: IncomingMessage, outgoing: ServerResponse): void => {
    if (incoming.socket.destroyed) return
    const unanswered = closeListeners.get(incoming.socket)?.size ?? 0
    if (
      unanswered >= pipelineLimits.connectionMax ||
      (unanswered > 0 && pipelined.size >= pipelineLimits.listenerMax)
    ) {
      refusals.add('too many pipelined requests', incoming.socket.remoteAddress)
      return void incoming.socket.destroy()
    }
    if (unanswered > 0) pipelined.add(outgoing)
    // During shutdown, a keep-alive connection would otherwise delay `close` until its idle timeout.
    outgoing.on('close', () => {
      if (isClosing) setImmediate(() => server.closeIdleConnections())
    })
    void answer(handler, incoming, outgoing, context)
  }
  const server: Server = createHttpServer(options, onRequest)
  server.on('upgrade', (incoming: IncomingMessage, _, head: Buffer) => {
    const { socket } = incoming
    // Node has taken its own listeners off the socket.
    socket.on('error', () => socket.destroy())
    if (closeListeners.get(socket)?.size) return void socket.destroy()
    const outgoing = new ServerResponse(incoming)
    outgoing.shouldKeepAlive = false
    outgoing.assignSocket(socket)
    outgoing.on('finish', () => socket.destroySoon())
    void answer(handler, incoming, outgoing, context, head)
  })
  server.maxConnections = limits.connectionsMax
  server.on('connection', (socket: Socket) => {
    const evictable = { evictIfIdle: () => false }
    if (capacity.connectionCount >= capacity.connectionsMax && !capacity.evictIdleConnection()) {
      refusals.add('too many connections', socket.remoteAddress)
      socket.destroy()
      return
    }
    capacity.enter(evictable)
    socket.once('close', () => capacity.leave(evictable))
    // TLS clients without a certificate already take turns, within the share of their address.
    const peer = identifySocketPeer(socket, context.isUnix)
    if (peer.kind !== 'tcp' || peer.isSecure !== true || peer.certificate !== undefined) readInTurns(socket)
  })
  const endHandshakes =
    tls &&
    (await import('./secure.ts')).terminateTls(server, {
      tls,
      handshakeTimeoutMs: limits.headTimeoutMs,
      // The rest of the connections is kept for handshakes, and for clients with a certificate.
      scheduledClientsMax: Math.ceil(limits.connectionsMax * 0.75),
      capacity,
      refusals,
      log,
    })
  server.on('clientError', (error, socket) => refuse(error, socket))
  const address = await startListening(server, listen, log)
  context = contextAt(address)

  const close = async (graceMs = 1000): Promise<void> => {
    isClosing = true
    refusals.stop()
    const closed = new Promise<void>((resolve) => server.close(() => resolve()))
    server.closeIdleConnections()
    const timer = setTimeout(() => {
      abortRequests()
      server.closeAllConnections()
      endHandshakes?.()
    }, graceMs)
    await closed
    clearTimeout(timer)
    abortRequests()
  }
  return { address, url: listenerBaseUrl(address, tls !== undefined), ...createHandle(close) }
}

/**
 * A server with a listener for upgrades passes it every request with an `Upgrade` header, without its body. Some clients
 * offer h2c with each request, so only an upgrade to a WebSocket may count as one.
 */
class WebSocketUpgradesOnly extends IncomingMessage {
  declare hasUpgradeHeader: boolean | null

  get upgrade(): boolean {
    const isWebSocket = (): boolean => this.method === 'GET' && this.headers.upgrade?.toLowerCase() === 'websocket'
    return this.hasUpgradeHeader === true && (this.method === 'CONNECT' || isWebSocket())
  }

  set upgrade(value: boolean | null) {
    this.hasUpgradeHeader = value
  }
}

type AnswerContext = Required<Pick<ServeOptions, 'capacity' | 'log' | 'onError'>> & {
  readonly guard: HostOriginCheck
  readonly isUnix: boolean
  readonly limits: Required<ServeLimits>
  readonly refusals: RefusedConnectionLog
  /** The requests that a forced shutdown aborts. */
  readonly openRequests: Set<AbortController>
  /** The open responses to requests that arrived before the previous answer of their connection. */
  readonly pipelined: Set<ServerResponse>
}

/**
 * The most unanswered requests of a connection, and the most pipelined ones of all connections. A connection that exceeds
 * a limit is closed. The requests of connections that close together are aborted in one turn of the event loop.
 */
const pipelineLimits = { connectionMax: 128, listenerMax: 512 } as const
/** For each connection, one listener for each unanswered request. */
const closeListeners = new WeakMap<Socket, Set<() => void>>()

/** Calls `listener` once. Node emits no `close` for a pipelined response whose connection closes before its turn. */
function onResponseClosed(socket: Socket, outgoing: ServerResponse, listener: () => void): void {
  const listeners = closeListeners.get(socket) ?? new Set()
  if (!closeListeners.has(socket)) {
    closeListeners.set(socket, listeners)
    socket.once('close', () => {
      for (const each of listeners) each()
    })
  }
  const once = (): void => {
    if (listeners.delete(once)) listener()
  }
  listeners.add(once)
  outgoing.once('close', once)
}

/** @param head if the request asks for a WebSocket: the input that followed it */
async function answer(
  handler: Handler,
  incoming: IncomingMessage,
  outgoing: ServerResponse,
  { guard, isUnix, limits, capacity, refusals, openRequests, pipelined, log, onError }: AnswerContext,
  head?: Buffer,
): Promise<void> {
  const gone = new AbortController()
  openRequests.add(gone)
  onResponseClosed(incoming.socket, outgoing, () => {
    openRequests.delete(gone)
    pipelined.delete(outgoing)
    if (!outgoing.writableFinished) gone.abort()
    capacity.incoming.leave(body)
    capacity.outgoing.leave(unread)
  })
  // `closeAllConnections` does not know the socket of an upgrade.
  if (head !== undefined) gone.signal.addEventListener('abort', () => incoming.socket.destroy())
  const body: MemoryBudgetConsumer = {
    evict: () => {
      refusals.add(tooManyLargeRequests.reason, incoming.socket.remoteAddress)
      gone.abort()
      incoming.socket.end(renderErrorResponse(tooManyLargeRequests))
    },
  }
  const unread: MemoryBudgetConsumer = { evict: () => outgoing.destroy() }
  // A client that disconnects during a request is not a server error.
  incoming.on('error', () => undefined)
  outgoing.on('error', () => undefined)

  // The same-origin policy does not cover WebSockets, and no page of ours opens one. A browser always sends `Origin`.
  const isPageSocket = head !== undefined && incoming.headers.origin !== undefined
  const refusal = isPageSocket ? webSocketOfPage : guard((name) => firstOf(incoming.headers[name]), incoming.url)
  if (refusal !== undefined) refusals.add(refusal.reason, incoming.socket.remoteAddress)
  const held = (sizeBytes: number): void => capacity.incoming.hold(body, sizeBytes)
  const request =
    refusal === undefined
      ? requestOf(incoming, identifySocketPeer(incoming.socket, isUnix), limits.bodySizeBytesMax, gone.signal, held)
      : textResponse(refusal.status, renderErrorBody(refusal))
  let response: HttpResponse
  try {
    response = 'status' in request ? request : await handler(request)
  } catch (error) {
    if ('status' in request || gone.signal.aborted) return
    if (statusOfError(error) === 500) {
      log.error('request failed', { method: request.method, path: request.path, ...errorFields(error) })
    }
    response = onError(error, request)
  }
  const { onWebSocket } = response
  if (onWebSocket !== undefined && head === undefined) response = textResponse(426, 'open a WebSocket at this path')
  try {
    if (onWebSocket !== undefined && head !== undefined) {
      const { acceptWebSocket } = await import('./web-socket.ts')
      outgoing.detachSocket(incoming.socket)
      return acceptWebSocket(incoming, head, onWebSocket)
    }
    await respond(response, incoming, outgoing, (chunks) => {
      // A stream whose client stops reading would keep its producer and its unsent chunk for ever.
      let stall: NodeJS.Timeout | undefined
      const onDrain = (): void => {
        clearTimeout(stall)
        capacity.outgoing.leave(unread)
      }
      outgoing.on('drain', onDrain).on('close', onDrain)
      const onPause = (): void => {
        clearTimeout(stall)
        stall = setTimeout(unread.evict, limits.stallTimeoutMs)
        capacity.outgoing.hold(unread, outgoing.writableLength)
      }
      if (chunks.borrow) return sendOneByOne(chunks.borrow(), outgoing, { onPause, onDrain }, gone.signal)
      const source = Readable.from(chunks, { objectMode: true, highWaterMark: 1 })
      source.on('pause', () => outgoing.writableNeedDrain && onPause())
      return pipeline(source, outgoing)
    })
    // A response that is written but unsent stays in memory, so it counts against the process's memory limit, and
    // times out if the client stops reading.
    if (!outgoing.writableEnded || outgoing.writableFinished) return
    capacity.outgoing.hold(unread, outgoing.writableLength)
    incoming.socket.setTimeout(limits.stallTimeoutMs)
  } catch (error) {
    if (gone.signal.aborted) return
    // The head may already be sent. Closing the connection is the only way to tell the client that the response is
    // incomplete.
    log.error('answer broke off', { target: incoming.url, ...errorFields(error) })
    outgoing.destroy()
  }
}

const webSocketOfPage = createErrorResponse(403, 'Forbidden: request of a web page', 'a page may not open a WebSocket')

/** @param stream sends a streamed body, and ends the response */
async function respond(
  response: HttpResponse,
  incoming: IncomingMessage,
  outgoing: ServerResponse,
  stream: (chunks: StreamedBody) => Promise<void>,
): Promise<void> {
  const { status, headers = [], body } = response
  // Node's flat header list preserves duplicates and the case of names.
  const flat = headers.flat()
  const isWhole = body === undefined || typeof body === 'string' || body instanceof Uint8Array
  // Discard the unread request body, unless the response is streamed: its generator may still be reading it.
  if (isWhole && !incoming.complete) await drain(incoming)

  if (isWhole && mayHaveBody(status) && getHeader(headers, 'content-length') === undefined) {
    flat.push('Content-Length', String(body === undefined ? 0 : Buffer.byteLength(body)))
  }
  // Close the connection, because the unread rest of the request would be parsed as the next request.
  if (!incoming.complete) flat.push('Connection', 'close')
  outgoing.writeHead(status, flat)
  if (incoming.method === 'HEAD' || body === undefined || !mayHaveBody(status)) {
    outgoing.end()
  } else if (typeof body === 'string' || body instanceof Uint8Array) {
    outgoing.end(body)
  } else {
    outgoing.flushHeaders()
    await stream(body)
  }
}

/** Asks for a chunk only when the connection has taken the one before. */
async function sendOneByOne(
  chunks: AsyncIterable<Uint8Array>,
  outgoing: ServerResponse,
  { onPause, onDrain }: Readonly<Record<'onPause' | 'onDrain', () => void>>,
  gone: AbortSignal,
): Promise<void> {
  let wake = (): void => undefined
  // Node drops the callback of a write to a connection that has closed.
  gone.addEventListener('abort', () => wake())
  for await (const chunk of chunks) {
    if (gone.aborted || outgoing.destroyed || outgoing.socket?.destroyed) return
    await new Promise<void>((resolve) => {
      wake = resolve
      outgoing.write(chunk, () => resolve())
      onPause()
    })
    onDrain()
    collectBodyGarbage(chunk.length)
  }
  outgoing.end()
}

/** The most bytes of an unread request body that are drained. */
const drainSizeBytesMax = 64 * 1024 * 1024

/**
 * Reads and discards the rest of the request body. Closing with unread data would reset the connection, and the client
 * could lose the error response. The size limit and the request timeout bound this.
 */
function drain(incoming: IncomingMessage): Promise<void> {
  return new Promise((resolve) => {
    let sizeBytes = 0
    const onData = (chunk: Uint8Array): void => {
      sizeBytes += chunk.length
      if (sizeBytes > drainSizeBytesMax) done()
    }
    const done = (): void => {
      incoming.off('data', onData)
      incoming.pause()
      resolve()
    }
    incoming.on('data', onData)
    incoming.once('end', done)
    incoming.once('close', done)
    incoming.resume()
  })
}

/** Returns the request, or the response that refuses it. @param held called with the number of body bytes read so far */
function requestOf(
  incoming: IncomingMessage,
  peer: HttpPeer,
  bodySizeBytesMax: number,
  signal: AbortSignal,
  held: (sizeBytes: number) => void,
): HttpRequest | HttpResponse {
  const target = incoming.url ?? ''
  const [, path = '', query = ''] = /^(?:https?:\/\/[^/?#]*)?(\/[^?#]*)(?:\?([^#]*))?$/i.exec(target) ?? []
  if (path === '') return textResponse(400, `not a path: ${target.slice(0, 200)}`)
  try {
    decodeURIComponent(path)
  } catch {
    return textResponse(400, `bad percent escape in the path: ${path.slice(0, 200)}`)
  }
  const lengthBytes = Number(incoming.headers['content-length'] ?? 0)
  if (lengthBytes > bodySizeBytesMax) {
    return textResponse(413, bodyTooLarge(bodySizeBytesMax).message)
  }
  return {
    method: incoming.method ?? '',
    target,
    path,
    query: new URLSearchParams(query),
    headers: rawHeadersToPairs(incoming.rawHeaders),
    body: limited(incoming, bodySizeBytesMax, held),
    prioritizeBody: () => prioritizeRecords(incoming.socket, incoming.complete ? 0 : lengthBytes),
    peer,
    signal,
  }
}

async function* limited(
  incoming: IncomingMessage,
  sizeBytesMax: number,
  held: (sizeBytes: number) => void,
): AsyncGenerator<Uint8Array, void, undefined> {
  let sizeBytes = 0
  // Leaving the loop must not destroy the socket, because the error response still has to be sent.
  for await (const chunk of incoming.iterator({ destroyOnReturn: false })) {
    if (!(chunk instanceof Uint8Array)) continue
    sizeBytes += chunk.length
    if (sizeBytes > sizeBytesMax) throw bodyTooLarge(sizeBytesMax)
    held(sizeBytes)
    yield chunk
    collectBodyGarbage(chunk.length)
  }
}

const firstOf = (value: string | readonly string[] | undefined): string | undefined =>
  typeof value === 'object' ? value[0] : value

const statusOfError = (error: unknown): number => {
  if (isClusterError(error, 'http/bad-request')) return 400
  if (isClusterError(error, 'http/body-too-large')) return 413
  return 500
}

const answerToError = (error: unknown): HttpResponse => {
  const status = statusOfError(error)
  return textResponse(status, status === 500 || !(error instanceof Error) ? 'internal error' : error.message)
}

const errorFields = (error: unknown): Readonly<Record<string, unknown>> => ({
  code: isClusterError(error) ? error.code : systemErrorCode(error),
  reason: error instanceof Error ? error.message : String(error),
})

/** Responds to input that Node's parser rejected, if the socket is still writable. */
function refuse(error: Error, socket: Duplex): void {
  if (!socket.writable || systemErrorCode(error) === 'ECONNRESET') return void socket.destroy()
  const [status, text] = refusals[systemErrorCode(error) ?? ''] ?? [
    '400 Bad Request',
    `not valid HTTP: ${error.message}`,
  ]
  const body = `${text}\n`
  socket.end(
    `HTTP/1.1 ${status}\r\nContent-Type: text/plain; charset=utf-8\r\nContent-Length: ${Buffer.byteLength(body)}\r\nConnection: close\r\n\r\n${body}`,
  )
}

const refusals: Readonly<Record<string, readonly [status: string, text: string]>> = {
  HPE_HEADER_OVERFLOW: ['431 Request Header Fields Too Large', 'the head of the request is too long'],
  ERR_HTTP_REQUEST_TIMEOUT: ['408 Request Timeout', 'the request did not arrive in time'],
}
