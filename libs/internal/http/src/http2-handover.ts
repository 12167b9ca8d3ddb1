/**
 * How a `serveExchanges` listener shares its port with an HTTP/2 server. The listener keeps what is common to both
 * protocols: TLS, the checks of certificates, the connection limits, idle timeouts and shutdown.
 */
import type { Socket } from 'node:net'
import type { ConnectionLimiter } from './capacity.ts'
import type { HttpPeer } from './handler.ts'
import type { RefusedConnectionLog } from './refusal-log.ts'

/** An admitted connection that began with the HTTP/2 preface. The socket is paused, and the preface is still unread. */
export type Http2Handover = {
  readonly socket: Socket
  readonly peer: HttpPeer
  /** The memory budgets of the process. */
  readonly capacity: ConnectionLimiter
  readonly refusals: RefusedConnectionLog
  /** A response of which the client reads nothing for this long is given up. */
  readonly stallTimeoutMs: number
}

/** An HTTP/2 connection, as its listener sees it. The listener ends it by destroying the socket. */
export type Http2Connection = {
  /** Whether no stream is open, and none was opened since the last call. */
  readonly takeIdle: () => boolean
  /** Sends GOAWAY, and closes the connection after its open streams. */
  readonly close: () => void
}

/** Takes over a connection. It may load its code first. */
export type Http2Acceptor = (handover: Http2Handover) => Http2Connection | Promise<Http2Connection>

/** The first line of the connection preface (RFC 9113 §3.4). */
const prefaceLine = Buffer.from('PRI * HTTP/2.0\r\n')

/** Whether the first bytes of a connection are the preface; `undefined` if more bytes are needed to tell. */
export function startsWithPreface(bytes: Buffer): boolean | undefined {
  const length = Math.min(bytes.length, prefaceLine.length)
  if (prefaceLine.compare(bytes, 0, length, 0, length) !== 0) return false
  return length === prefaceLine.length ? true : undefined
}
