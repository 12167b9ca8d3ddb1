/** An HTTP/1.1 server written directly on TCP and TLS sockets, which is faster than Node's HTTP server. */

import { createServer, type Socket } from 'node:net'
import { createHandle, silentLogger } from '@cluster/prelude'
import { renderListenAddress } from './address.ts'
import { createHostOriginCheck } from './browser-guard.ts'
import { evictOldestIdleConnection, processConnectionLimiter } from './capacity.ts'
import { DeadlineTracker } from './deadlines.ts'
import { type ExchangeHandler, type ExchangeServeOptions, withDefaultExchangeLimits } from './exchange.ts'
import { Connection, type SharedListenerState } from './fast-connection.ts'
import { listenerBaseUrl, startListening } from './listen-on.ts'
import { tooManyConnectionsResponse } from './parse-head.ts'
import { divertPlainClients } from './plain-or-tls.ts'
import { createRefusedConnectionLog } from './refusal-log.ts'
import type { HttpListener } from './serve-node.ts'

/** Up to this many connections above the limit get a 503, but at most an eighth of the limit. The rest are dropped. */
const rejectedMax = 64
const tcpKeepAliveMs = 30_000
/** Connections are checked for activity this many times per idle timeout, and closed if every check finds none. */
const idleChecksPerTimeout = 4

/**
 * Starts a fast listener. `handler` gets one request at a time per connection. A stale unix socket file is replaced.
 *
 * @throws HttpError `http/address-in-use`, `http/permission-denied`, `http/unreachable`, `http/failed`
 */
export async function serveExchanges(handler: ExchangeHandler, options: ExchangeServeOptions): Promise<HttpListener> {
  const { listen, tls, access = {}, capacity = processConnectionLimiter(), log = silentLogger } = options
  const isTlsOnly = tls !== undefined && options.acceptsPlain !== true
  const limits = withDefaultExchangeLimits(options.limits ?? {})
  const shortestMs = Math.min(limits.headTimeoutMs, limits.bodyTimeoutMs, limits.stallTimeoutMs)
  const refusals = createRefusedConnectionLog(log, () => renderListenAddress(listen))
  const context: SharedListenerState = {
    handler,
    http2: options.http2,
    limits,
    capacity,
    refusals,
    log,
    deadlines: new DeadlineTracker<Connection>(Math.max(10, Math.min(500, Math.floor(shortestMs / 4)))),
    open: new Set(),
    guard: createHostOriginCheck(listen, listen, isTlsOnly, access),
    isUnix: listen.kind === 'unix',
    isClosing: false,
  }
  const onConnection = (socket: Socket): void => {
    const beyondOwn = context.open.size + 1 - limits.connectionsMax
    const beyond = Math.max(beyondOwn, capacity.connectionCount + 1 - capacity.connectionsMax)
    if (beyond <= 0 || (beyondOwn > 0 ? evictOldestIdleConnection(context.open) : capacity.evictIdleConnection())) {
      new Connection(socket, context)
      return
    }
    refusals.add('too many connections', socket.remoteAddress)
    if (beyond > Math.min(rejectedMax, Math.ceil(capacity.connectionsMax / 8))) socket.destroy()
    else new Connection(socket, context).reject(tooManyConnectionsResponse)
  }
  const socketOptions = {
    // A client may half-close the connection and still wait for the response.
    allowHalfOpen: true,
    noDelay: true,
    keepAlive: true,
    keepAliveInitialDelay: tcpKeepAliveMs,
  }
  const server = createServer(socketOptions, onConnection)
  const endHandshakes =
    tls &&
    (await import('./secure.ts')).terminateTls(server, {
      tls,
      protocols: options.http2 === undefined ? ['http/1.1'] : ['http/1.1', 'h2'],
      handshakeTimeoutMs: limits.headTimeoutMs,
      capacity,
      refusals,
      log,
    })
  const endSniffing =
    tls && options.acceptsPlain && divertPlainClients(server, onConnection, capacity, limits.headTimeoutMs)
  const address = await startListening(server, listen, log)
  context.isUnix = address.kind !== 'tcp'
  context.guard = createHostOriginCheck(listen, address, isTlsOnly, access)

  const lookForSilent = setInterval(() => {
    for (const connection of context.open) connection.closeAfterIdleChecks(idleChecksPerTimeout)
  }, limits.idleTimeoutMs / idleChecksPerTimeout).unref()

  const close = async (graceMs = 1000): Promise<void> => {
    context.isClosing = true
    clearInterval(lookForSilent)
    refusals.stop()
    const closed = new Promise<void>((resolve) => server.close(() => resolve()))
    for (const connection of context.open) connection.closeIfIdle()
    const timer = setTimeout(() => {
      for (const connection of context.open) connection.destroy()
      endHandshakes?.()
      if (endSniffing) endSniffing()
    }, graceMs)
    await closed
    clearTimeout(timer)
  }
  return { address, url: listenerBaseUrl(address, tls !== undefined), ...createHandle(close) }
}
