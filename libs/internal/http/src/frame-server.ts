/**
 * Long-lived one-way streams of frames between servers. They are opened with an HTTP upgrade, so they share a port and
 * its TLS settings with plain requests.
 */
import { createServer, request as httpRequest, type IncomingMessage } from 'node:http'
import { request as httpsRequest } from 'node:https'
import type { Duplex } from 'node:stream'
import { type ConnectionOptions, type PeerCertificate, TLSSocket } from 'node:tls'
import { createHandle, type Logger, silentLogger } from '@cluster/prelude'
import { type ListenAddress, renderListenAddress, urlHostname } from './address.ts'
import { processConnectionLimiter } from './capacity.ts'
import { createTlsConnector, type TlsConnector } from './connection-tls.ts'
import { toHttpError } from './errors.ts'
import { everySecond, reverifyIntervalMs } from './every-second.ts'
import { createFrameSender, FrameReader, type FrameSender } from './frame-stream.ts'
import { boundAddress, listenerBaseUrl, listenOn } from './listen-on.ts'
import { createRefusedConnectionLog } from './refusal-log.ts'
import type { HttpListener } from './serve-node.ts'
import { sourceOptions } from './source-address.ts'
import type { ClientTls, ServerTls } from './tls.ts'

/** Headers by name. The names of request headers are in lower case. */
export type FrameHeaders = Readonly<Record<string, string | string[] | undefined>>

/** The server's decision on an incoming stream. */
export type FrameStreamAdmission =
  | { readonly kind: 'refuse'; readonly status: number; readonly reason: string }
  | {
      readonly kind: 'accept'
      /** The callback may keep the frame. It can share its buffer with other frames from the same read. */
      readonly onFrame: (frame: Uint8Array) => void
      readonly onClose: () => void
    }

export type FrameServerOptions = {
  readonly listen: ListenAddress
  readonly tls?: ServerTls | undefined
  /** The protocol name in the `Upgrade` header. */
  readonly protocol: string
  readonly frameBytesMax: number
  /** Accepts or refuses an incoming frame stream, given its request headers. @param close closes the stream */
  readonly receive: (headers: FrameHeaders, close: () => void) => FrameStreamAdmission
  /** Returns the JSON response to a plain GET, or undefined for 404. */
  readonly answer: (path: string) => JsonResponse | undefined | Promise<JsonResponse | undefined>
  readonly log?: Logger | undefined
}

export type JsonResponse = { readonly headers: FrameHeaders; readonly body: string }

const keepAliveMs = 10_000
const handshakeTimeoutMs = 10_000

/** Listens for frame streams. @throws HttpError if the address cannot be bound */
export async function serveFrameStreams(options: FrameServerOptions): Promise<HttpListener> {
  const { listen, tls, protocol, frameBytesMax, receive, answer, log = silentLogger } = options
  const refusals = createRefusedConnectionLog(log, () => renderListenAddress(listen))
  // TCP keep-alive. Without it, a stream from a machine that lost power would stay open forever.
  const server = createServer({ keepAlive: true, keepAliveInitialDelay: keepAliveMs })
  const endHandshakes =
    tls &&
    (await import('./secure.ts')).terminateTls(server, {
      tls,
      handshakeTimeoutMs,
      capacity: processConnectionLimiter(),
      refusals,
      log,
    })
  const sockets = new Set<Duplex>()
  server.on('request', async ({ method, url = '/' }, response) => {
    const found = method === 'GET' ? await answer(url) : undefined
    response.writeHead(found === undefined ? 404 : 200, { 'Content-Type': 'application/json', ...found?.headers })
    response.end(found?.body ?? '404 page not found\n')
  })
  server.on('upgrade', (request: IncomingMessage, socket: Duplex, first: Buffer) => {
    sockets.add(socket)
    socket.on('close', () => sockets.delete(socket))
    socket.on('error', () => socket.destroy())
    const refuse = (status: number, reason: string): void => {
      const answer = `HTTP/1.1 ${status} Refused\r\nConnection: close\r\nContent-Length: ${reason.length}\r\n\r\n${reason}`
      // Destroy after the write, because the client may never close its side.
      socket.end(answer, () => socket.destroy())
    }
    if (request.headers.upgrade !== protocol) return refuse(400, `expected Upgrade: ${protocol}`)
    const reception = receive(request.headers, () => socket.destroy())
    if (reception.kind === 'refuse') return refuse(reception.status, reception.reason)
    const reader = new FrameReader(frameBytesMax, reception.onFrame)
    const take = (chunk: Uint8Array): void => {
      if (!reader.take(chunk)) socket.destroy()
    }
    socket.on('close', reception.onClose)
    socket.write(`HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: ${protocol}\r\n\r\n`)
    take(first)
    socket.on('data', take)
  })
  await listenOn(server, listen)
  const address = boundAddress(server, listen)
  const close = async (): Promise<void> => {
    const closed = new Promise<void>((resolve) => server.close(() => resolve()))
    for (const socket of sockets) socket.destroy()
    server.closeAllConnections()
    endHandshakes?.()
    refusals.stop()
    await closed
  }
  return { address, url: listenerBaseUrl(address, tls !== undefined), ...createHandle(close) }
}

export type FrameClientOptions = {
  /** `http://HOST:PORT` or `https://HOST:PORT`. */
  readonly url: string
  readonly tls?: ClientTls | undefined
  readonly protocol: string
  readonly headers: FrameHeaders
  readonly timeoutMs: number
  /** Called once when the stream closes, and only after `openFrameStream` has resolved. */
  readonly onClose: () => void
}

/** The server refused the stream, with this status and reason. */
export type RefusedFrameStream = { readonly kind: 'refused'; readonly status: number; readonly reason: string }
export type OpenFrameStreamResult = { readonly kind: 'open'; readonly sender: FrameSender } | RefusedFrameStream

/**
 * Opens a stream to a server that runs `serveFrameStreams`.
 *
 * @throws HttpError if the server does not respond
 */
export async function openFrameStream(options: FrameClientOptions): Promise<OpenFrameStreamResult> {
  const { url, tls = {}, protocol, headers, timeoutMs, onClose } = options
  const isTls = url.startsWith('https:')
  const secure = isTls ? await createTlsConnector(tls) : undefined
  return new Promise((resolve, reject) => {
    const fail = (cause: unknown): void => reject(toHttpError(cause, url))
    const ask = isTls ? httpsRequest : httpRequest
    const first = secure?.options()
    const request = ask(url, {
      ...first,
      ...sourceOptions(tls, urlHostname(url)),
      // No TLS session reuse: a resumed session would skip certificate verification.
      agent: false,
      headers: { ...headers, Connection: 'Upgrade', Upgrade: protocol },
    })
    const timer = setTimeout(() => request.destroy(new Error(`no answer in ${timeoutMs} ms`)), timeoutMs)
    request.on('close', () => clearTimeout(timer))
    if (secure !== undefined) request.on('socket', secure.guard)
    request.on('error', fail)
    request.on('response', (response) => {
      response.setEncoding('utf8')
      let reason = ''
      response.on('data', (text: string) => {
        reason = (reason + text).slice(0, 500)
      })
      // `close` also fires if the connection breaks in the middle of the body.
      response.on('close', () => resolve({ kind: 'refused', status: response.statusCode ?? 0, reason }))
    })
    request.on('upgrade', (_response, socket) => {
      clearTimeout(timer)
      socket.on('error', () => socket.destroy())
      socket.on('close', onClose)
      // Disable Nagle's algorithm. No data flows back to carry ACKs, so a small frame would wait 40 ms for a delayed
      // ACK.
      socket.setNoDelay()
      // With `insecureSkipVerify` there is nothing to verify again, and Node must not parse the details of an
      // unverified certificate.
      if (secure !== undefined && socket instanceof TLSSocket && socket.authorized)
        followCertificates(socket, options, secure, first?.cert)
      // The server sends no data, but Node notices that the socket has closed only if it is being read.
      socket.resume()
      resolve({ kind: 'open', sender: createFrameSender(socket) })
    })
    // Node verifies the server in JavaScript. A worker that is being terminated skips that, but sends queued data.
    if (isTls) request.once('socket', (socket) => socket.once('secureConnect', () => request.end()))
    else request.end()
  })
}

/**
 * A stream can outlive the certificates that it was opened with. When ours has changed or the server's is no longer
 * valid, both sides exchange their current certificates on a second connection. The stream is closed if the server has
 * no valid certificate for the same key. It looks once a second: that and one failed handshake must fit into the five
 * seconds in which a revoked peer is disconnected.
 */
function followCertificates(
  socket: TLSSocket,
  { url, timeoutMs }: FrameClientOptions,
  secure: TlsConnector,
  shownFirst: ConnectionOptions['cert'],
): void {
  let theirs: PeerCertificate = socket.getPeerCertificate(true)
  let ours = shownFirst
  /** Verifying is costly, so a verdict stands until a file changes or a certificate may have expired. */
  let accepted: { readonly options: ConnectionOptions; readonly atMs: number; readonly endsMs: number } | undefined
  let isLooking = false
  const look = async (options: ConnectionOptions): Promise<void> => {
    const isRefused = options.checkServerIdentity?.(urlHostname(url), theirs) !== undefined
    const next =
      isRefused || options.cert !== ours ? await probeHandshake(url, options, secure.guard, timeoutMs) : undefined
    if (next !== undefined) ours = options.cert
    if (next?.pubkey !== undefined && theirs.pubkey?.equals(next.pubkey) === true) theirs = next
    else if (isRefused) socket.destroy()
    const isSettled = !isRefused && next === undefined && options.cert === ours
    accepted = isSettled ? { options, atMs: performance.now(), endsMs: Date.parse(theirs.valid_to) } : undefined
    isLooking = false
  }
  const stop = everySecond(() => {
    const options = secure.options()
    const isCurrent =
      accepted?.options === options &&
      performance.now() - accepted.atMs < reverifyIntervalMs &&
      Date.now() < accepted.endsMs
    if (isCurrent || isLooking) return
    isLooking = true
    void look(options)
  })
  socket.once('close', stop)
}

/** Makes a handshake on a new connection. Returns the server's certificate if both sides accept each other. */
const probeHandshake = (
  url: string,
  options: ConnectionOptions,
  guard: TlsConnector['guard'],
  timeoutMs: number,
): Promise<PeerCertificate | undefined> =>
  new Promise((resolve) => {
    const signal = AbortSignal.timeout(timeoutMs)
    const request = httpsRequest(url, { ...options, method: 'HEAD', agent: false, signal }, ({ socket }) => {
      resolve(socket instanceof TLSSocket ? socket.getPeerCertificate(true) : undefined)
      socket.destroy()
    })
    request.on('socket', guard)
    request.on('error', () => resolve(undefined)).end()
  })
