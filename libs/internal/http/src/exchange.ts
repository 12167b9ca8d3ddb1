/**
 * The request and response interface of `serveExchanges`, our HTTP/1.1 server on raw sockets. Headers are parsed on
 * demand, and the handler writes the response directly. All strings are Latin-1: one character per byte.
 */
import type { Logger } from '@cluster/prelude'
import type { ListenAddress } from './address.ts'
import type { AllowedHostsAndOrigins } from './browser-guard.ts'
import type { ConnectionLimiter } from './capacity.ts'
import type { HttpHeaders, HttpPeer } from './handler.ts'
import type { Http2Acceptor } from './http2-handover.ts'
import { defaultExchangeLimits } from './limits.ts'
import type { ServerTls } from './tls.ts'

/** One request with the means to answer it, as `serveExchanges` passes it to a handler. */
export interface Exchange {
  /** The method as sent. It may be lower case or unknown. */
  readonly method: string
  /**
   * The request target with its query, in Latin-1. An absolute-form target is reduced to path and query. It starts with
   * `/`, and the percent escapes of the path (not of the query) are valid. The string may be a slice that keeps the
   * whole head in memory, so copy it before storing it.
   */
  readonly target: string
  /** The first value of a header, by its lower-case name, in Latin-1. */
  header(name: string): string | undefined
  /** All headers, as sent. */
  headers(): HttpHeaders
  /** The complete body, which may be empty. It is valid until the response starts. */
  readonly body: Uint8Array
  /** The body exceeded the listener's limit. `body` holds its start, and the connection closes after the response. */
  readonly isBodyCut: boolean
  readonly peer: HttpPeer
  /**
   * Sends the complete response. Call it once. For HEAD, the body is omitted but its length is sent.
   *
   * @param head preformatted header lines, each ending in CRLF: `Content-Type: application/json\r\n`. The listener adds
   *   Content-Length, Date and Connection
   * @param body a Latin-1 string, or bytes that the caller must not modify afterwards
   */
  respond(status: number, head: string, body: string | Uint8Array): void
  /**
   * Starts a response of unknown length, and sends its head at once. The body is chunked; for HTTP/1.0 it ends with the
   * connection.
   */
  stream(status: number, head: string): ResponseStream
  /**
   * Calls back once if the client disconnects, or the listener is force-closed, before the response is complete. If
   * that has already happened, the callback runs in a microtask. Later output is silently dropped.
   *
   * A half-close cannot be told from a disconnect. With a callback registered, it counts as a disconnect: the callback
   * may still respond, and otherwise the connection is closed. Without a callback, the handler responds as usual.
   */
  onGone(callback: () => void): void
  /** Whether the client has disconnected or half-closed. Unlike `onGone`, reading it leaves the connection open. */
  readonly isGone: boolean
}

/** The body of a response of unknown length, from `Exchange.stream`. Finish it with `end` or `abort`. */
export interface ResponseStream {
  /**
   * Returns false if the write buffer is above the high-water mark. The chunk is still queued; wait for `onDrain`
   * before writing more.
   */
  write(chunk: string | Uint8Array): boolean
  /** Calls back once, when the write buffer has drained. */
  onDrain(callback: () => void): void
  /** Ends the response. `last` is sent in the same system call. */
  end(last?: string | Uint8Array): void
  /** Closes the connection without the final chunk, so that the client can tell that the response is incomplete. */
  abort(): void
}

/**
 * Handles one request, and may respond later. An exception in the handler or in a callback becomes a 500 without
 * details, or closes the connection if the response has started. Responding twice, or writing after the end, throws
 * `InvariantError`.
 */
export type ExchangeHandler = (exchange: Exchange) => void

/** The size limits and timeouts of a `serveExchanges` listener. Each has a default. */
export type ExchangeLimits = { readonly [Name in keyof typeof defaultExchangeLimits]?: number }

/** The options of `serveExchanges`. Only `listen` is required. */
export type ExchangeServeOptions = {
  readonly listen: ListenAddress
  /** Serves HTTPS. With `ca`, clients must by default present a certificate from that CA. */
  readonly tls?: ServerTls | undefined
  /** With `tls`: a client that does not begin with a TLS handshake is served without TLS, and without a certificate. */
  readonly acceptsPlain?: boolean | undefined
  /**
   * The allowed `Origin` and `Host` headers. By default web pages are refused, and local listeners accept only known
   * host names.
   */
  readonly access?: AllowedHostsAndOrigins
  /**
   * Takes the connections that begin with the HTTP/2 preface. With TLS, `h2` is negotiated only with clients that do not
   * offer HTTP/1.1, as gRPC clients do not.
   */
  readonly http2?: Http2Acceptor | undefined
  readonly limits?: ExchangeLimits
  /** The limits that are shared with other listeners. Default: the process-wide ones. */
  readonly capacity?: ConnectionLimiter
  readonly log?: Logger
}

/** Fills in the default limits. */
export const withDefaultExchangeLimits = (limits: ExchangeLimits): Required<ExchangeLimits> => {
  const full = { ...defaultExchangeLimits, ...limits }
  return { ...full, writeHighWaterBytes: Math.max(full.writeHighWaterBytes, 16 * 1024) }
}
