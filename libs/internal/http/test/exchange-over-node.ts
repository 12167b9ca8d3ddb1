/** Exchanges over node's own HTTP server: the first listener, and what the fast one is held to. */
import { createServer as createHttpServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http'
import type { Duplex } from 'node:stream'
import { assert, createHandle, type Logger, silentLogger } from '@cluster/prelude'
import { renderListenAddress } from '../src/address.ts'
import { createHostOriginCheck } from '../src/browser-guard.ts'
import { processConnectionLimiter } from '../src/capacity.ts'
import { systemErrorCode } from '../src/errors.ts'
import {
  type Exchange,
  type ExchangeHandler,
  type ExchangeServeOptions,
  type ResponseStream,
  withDefaultExchangeLimits,
} from '../src/exchange.ts'
import type { HttpPeer } from '../src/handler.ts'
import { boundAddress, listenerBaseUrl, listenOn } from '../src/listen-on.ts'
import {
  badRequest,
  type ErrorResponse,
  headersTooLarge,
  parseRequestTarget,
  requestTooSlow,
  unsupportedVersion,
} from '../src/parse-head.ts'
import { identifySocketPeer } from '../src/peer.ts'
import { createRefusedConnectionLog } from '../src/refusal-log.ts'
import { GrowableBodyBuffer } from '../src/request-body.ts'
import type { HttpListener } from '../src/serve-node.ts'
import { terminateTls } from '../src/tls-listener.ts'
import { mayHaveBody, renderErrorBody, renderErrorResponse } from '../src/write-response.ts'

/** How long a connection that has had its last answer may still send. */
const lingerMs = 2000

/**
 * As `serveExchanges`, over node:http. What it cannot do: raw bytes from 0x80 on in a target and methods that node does
 * not know are refused; connections beyond the limit are dropped without a word; a client that closes its side before
 * the answer counts as gone, unless the handler answers at once.
 *
 * @throws HttpError `http/address-in-use`, `http/permission-denied`, `http/unreachable`, `http/failed`
 */
export async function serveExchangesOverNode(
  handler: ExchangeHandler,
  { listen, tls, access = {}, limits: given = {}, log = silentLogger }: ExchangeServeOptions,
): Promise<HttpListener> {
  const limits = withDefaultExchangeLimits(given)
  let isClosing = false
  /** The last request of each connection that could be read: what follows it is refused after its answer. */
  const atWork = new WeakMap<Duplex, AtWork>()
  // A request may come before we are told that the server listens, and where.
  let address = listen
  let guard = createHostOriginCheck(listen, listen, tls !== undefined, access)
  const isUnix = (): boolean => address.kind === 'unix'
  const options = {
    maxHeaderSize: limits.headSizeBytesMax,
    headersTimeout: limits.headTimeoutMs,
    requestTimeout: limits.headTimeoutMs + limits.bodyTimeoutMs,
    keepAliveTimeout: 0,
    connectionsCheckingInterval: Math.max(10, Math.min(500, Math.floor(limits.headTimeoutMs / 4))),
    insecureHTTPParser: false,
    noDelay: true,
    keepAlive: true,
    keepAliveInitialDelay: 30_000,
    highWaterMark: limits.writeHighWaterBytes,
  }
  const onRequest = (incoming: IncomingMessage, outgoing: ServerResponse, mayContinue: boolean): void => {
    outgoing.on('close', () => {
      if (isClosing) setImmediate(() => server.closeIdleConnections())
    })
    incoming.on('error', ignore)
    outgoing.on('error', ignore)
    const target = parseRequestTarget(incoming.url ?? '')
    if (target === undefined || incoming.httpVersionMajor !== 1) {
      const isBad = target === undefined || incoming.httpVersion === '0.9'
      refuseInTurn(outgoing, isBad ? badRequest : unsupportedVersion)
      return
    }
    const refusal = guard((name) => fieldIn(incoming, name))
    if (refusal !== undefined) {
      refuseInTurn(outgoing, refusal)
      return
    }
    atWork.set(incoming.socket, { incoming, outgoing, before: atWork.get(incoming.socket)?.outgoing })
    const context = { incoming, outgoing, target, isUnix: isUnix(), isClosing: () => isClosing, log }
    const body = new GrowableBodyBuffer(limits.bodySizeBytesMax)
    const handOut = (isBodyCut: boolean): void => {
      const exchange = new NodeExchange(context, body.whole(), isBodyCut)
      try {
        handler(exchange)
      } catch (error) {
        exchange.fail(error)
      }
    }
    if (mayContinue && Number(incoming.headers['content-length'] ?? 0) > limits.bodySizeBytesMax) {
      handOut(true)
      return
    }
    if (mayContinue) outgoing.writeContinue()
    let isHandedOut = false
    incoming.on('data', (chunk: Uint8Array) => {
      if (isHandedOut) return
      body.append(chunk, 0, chunk.length)
      if (!body.isCut) return
      isHandedOut = true
      handOut(true)
    })
    incoming.on('end', () => {
      if (!isHandedOut) handOut(false)
    })
  }
  const server: Server = createHttpServer(options)
  if (tls !== undefined) {
    const listener = { capacity: processConnectionLimiter(), refusals: createRefusedConnectionLog(log, () => ''), log }
    terminateTls(server, { ...listener, tls, handshakeTimeoutMs: limits.headTimeoutMs })
  }
  server.on('request', (incoming, outgoing) => onRequest(incoming, outgoing, false))
  server.on('checkContinue', (incoming, outgoing) => onRequest(incoming, outgoing, true))
  server.on('connect', (_, socket) => refuseSocket(socket, badRequest))
  server.on('clientError', (error, socket) => {
    const errno = systemErrorCode(error) ?? ''
    const last = atWork.get(socket)
    // What follows the last request of a connection is nobody's.
    if (errno === 'HPE_CLOSED_CONNECTION') return
    if (!socket.writable || errno === 'ECONNRESET') {
      socket.destroy()
      return
    }
    // A request whose body cannot be read is refused itself, after the answer to the one before.
    const toAnswer = last?.incoming.complete === true ? last.outgoing : last?.before
    const refuse = (): void => refuseSocket(socket, refusals[errno] ?? badRequest)
    if (toAnswer === undefined || toAnswer.writableFinished) refuse()
    else toAnswer.once('finish', refuse)
  })
  server.maxConnections = limits.connectionsMax
  await listenOn(server, listen)
  server.on('error', (error) =>
    log.error('listener failed', { address: renderListenAddress(listen), reason: error.message }),
  )
  address = boundAddress(server, listen)
  guard = createHostOriginCheck(listen, address, tls !== undefined, access)

  const close = async (graceMs = 1000): Promise<void> => {
    isClosing = true
    const closed = new Promise<void>((resolve) => server.close(() => resolve()))
    server.closeIdleConnections()
    const timer = setTimeout(() => server.closeAllConnections(), graceMs)
    await closed
    clearTimeout(timer)
  }
  return { address, url: listenerBaseUrl(address, tls !== undefined), ...createHandle(close) }
}

const ignore = (): void => undefined

const refusals: Readonly<Record<string, ErrorResponse>> = {
  HPE_HEADER_OVERFLOW: headersTooLarge,
  ERR_HTTP_REQUEST_TIMEOUT: requestTooSlow,
}

/** After the answers that are still to be given on that connection. */
function refuseInTurn(outgoing: ServerResponse, refusal: ErrorResponse): void {
  const { status, reason } = refusal
  outgoing.writeHead(status, reason, ['Content-Type', 'text/plain; charset=utf-8', 'Connection', 'close'])
  outgoing.end(renderErrorBody(refusal))
}

/** The first value of a field by its lower-case name. */
function fieldIn({ rawHeaders }: IncomingMessage, name: string): string | undefined {
  for (let at = 0; at < rawHeaders.length; at += 2) {
    if (rawHeaders[at]?.toLowerCase() === name) return rawHeaders[at + 1]
  }
  return undefined
}

function refuseSocket(socket: Duplex, refusal: ErrorResponse): void {
  socket.end(renderErrorResponse(refusal))
  const timer = setTimeout(() => socket.destroy(), lingerMs).unref()
  socket.once('close', () => clearTimeout(timer))
  socket.resume()
}

type AtWork = {
  readonly incoming: IncomingMessage
  readonly outgoing: ServerResponse
  readonly before: ServerResponse | undefined
}

type NodeContext = {
  readonly incoming: IncomingMessage
  readonly outgoing: ServerResponse
  readonly target: string
  readonly isUnix: boolean
  readonly isClosing: () => boolean
  readonly log: Logger
}

class NodeExchange implements Exchange, ResponseStream {
  readonly method: string
  readonly target: string
  readonly body: Uint8Array
  readonly isBodyCut: boolean
  readonly #context: NodeContext
  readonly #peer: HttpPeer | undefined
  #state: 'open' | 'streaming' | 'done' | 'gone' = 'open'
  #onGone: (() => void)[] = []

  constructor(context: NodeContext, body: Uint8Array, isBodyCut: boolean) {
    const { incoming, outgoing, target } = context
    this.method = incoming.method ?? ''
    this.target = target
    this.body = body
    this.isBodyCut = isBodyCut
    this.#context = context
    this.#peer = identifySocketPeer(incoming.socket, context.isUnix)
    const onGone = (): void => {
      if (this.#state === 'done' || this.#state === 'gone') return
      this.#state = 'gone'
      for (const callback of this.#onGone.splice(0)) this.#call(callback)
    }
    outgoing.on('close', onGone)
  }

  get peer(): HttpPeer {
    return this.#peer ?? { kind: 'tcp', address: '', port: 0 }
  }

  header(name: string): string | undefined {
    return fieldIn(this.#context.incoming, name)
  }

  headers() {
    return Object.entries(this.#context.incoming.headers).map(([name, value]) => [name, String(value)] as const)
  }

  respond(status: number, head: string, body: string | Uint8Array): void {
    if (this.#state === 'gone') return
    assert(this.#state === 'open', 'an exchange is answered once')
    this.#state = 'done'
    const lines = this.#headOf(head)
    if (mayHaveBody(status)) lines.push('Content-Length', String(body.length))
    const { outgoing } = this.#context
    outgoing.writeHead(status, lines)
    if (this.method === 'HEAD' || !mayHaveBody(status)) outgoing.end()
    else if (typeof body === 'string') outgoing.end(body, 'latin1')
    else outgoing.end(body)
  }

  stream(status: number, head: string): ResponseStream {
    if (this.#state === 'gone') return this
    assert(this.#state === 'open', 'an exchange is answered once')
    this.#state = 'streaming'
    this.#context.outgoing.writeHead(status, this.#headOf(head))
    this.#context.outgoing.flushHeaders()
    return this
  }

  write(chunk: string | Uint8Array): boolean {
    if (this.#state === 'gone') return false
    assert(this.#state === 'streaming', 'an answer is written between its beginning and its end')
    const { outgoing } = this.#context
    if (chunk.length === 0) return !outgoing.writableNeedDrain
    return typeof chunk === 'string' ? outgoing.write(chunk, 'latin1') : outgoing.write(chunk)
  }

  onDrain(callback: () => void): void {
    if (this.#state !== 'streaming') return
    if (this.#context.outgoing.writableNeedDrain) this.#context.outgoing.once('drain', () => this.#call(callback))
    else queueMicrotask(() => this.#call(callback))
  }

  end(last: string | Uint8Array = ''): void {
    if (this.#state === 'gone') return
    assert(this.#state === 'streaming', 'an answer is ended once')
    this.#state = 'done'
    if (last.length === 0) this.#context.outgoing.end()
    else if (typeof last === 'string') this.#context.outgoing.end(last, 'latin1')
    else this.#context.outgoing.end(last)
  }

  abort(): void {
    if (this.#state === 'streaming') this.#context.outgoing.destroy()
  }

  get isGone(): boolean {
    return this.#state === 'gone'
  }

  onGone(callback: () => void): void {
    if (this.#state === 'gone') queueMicrotask(() => this.#call(callback))
    else if (this.#state !== 'done') this.#onGone.push(callback)
  }

  #call(callback: () => void): void {
    try {
      callback()
    } catch (error) {
      this.fail(error)
    }
  }

  fail(error: unknown): void {
    const reason = error instanceof Error ? error.message : String(error)
    this.#context.log.error('request failed', { method: this.method, target: this.target, reason })
    if (this.#state === 'open') this.respond(500, 'Content-Type: text/plain; charset=utf-8\r\n', 'internal error\n')
    else if (this.#state === 'streaming') this.#context.outgoing.destroy()
  }

  /** Names and values in turn, as node takes them when they shall stay as they are. */
  #headOf(head: string): string[] {
    const lines = head.split('\r\n').slice(0, -1)
    const flat = lines.flatMap((line) => {
      const colon = line.indexOf(':')
      return [line.slice(0, colon), line.slice(colon + 1).trim()]
    })
    const { incoming, isClosing } = this.#context
    if (this.isBodyCut || !incoming.complete || isClosing()) flat.push('Connection', 'close')
    return flat
  }
}
