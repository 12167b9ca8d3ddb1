/**
 * Requests and responses as plain values, with helpers to read and build them. A handler does not see sockets, so a
 * test can simply call it.
 */
import { HttpError } from './errors.ts'
import type { MessageSocket } from './message-socket.ts'

/** Headers in the order sent, with duplicates. Names can be in any case, so look them up with `getHeader`. */
export type HttpHeaders = readonly (readonly [name: string, value: string])[]

/** The client of a request. `certificate` is present only if it was verified. */
export type HttpPeer =
  | { readonly kind: 'unix' }
  | {
      readonly kind: 'tcp'
      readonly address: string
      readonly port: number
      /** Whether the connection uses TLS. */
      readonly isSecure?: boolean | undefined
      readonly certificate?: PeerCertificate
    }

/** The identity in a verified client certificate. */
export type PeerCertificate = {
  /** The common name (CN) of the certificate's subject; empty if there is none, or more than one. */
  readonly commonName: string
  readonly fingerprint256: string
  /** The cluster role in the certificate. The CA sets it from the signing profile; a CSR cannot request it. */
  readonly role?: { readonly role: 'member' | 'agent' | 'operator'; readonly holder: string } | undefined
  /** The IP addresses in the certificate's subjectAltName. */
  readonly addresses?: readonly string[] | undefined
}

/** A request, as `serve` passes it to a handler. `readText` and `readJson` read its body. */
export type HttpRequest = {
  /** The HTTP method, in upper case. */
  readonly method: string
  /** The request target as sent, query included. */
  readonly target: string
  /** The path as sent. Its percent escapes are valid but not decoded, so a router can decode each segment by itself. */
  readonly path: string
  readonly query: URLSearchParams
  readonly headers: HttpHeaders
  /** Yields at most the listener's limit, then throws `http/body-too-large`. Can be read once. */
  readonly body: AsyncIterable<Uint8Array>
  /**
   * Call it before reading a large body of a caller whose right has been checked. A TLS client without a certificate
   * otherwise sends it in turns with all strangers, who share a quarter of the thread.
   */
  readonly prioritizeBody?: (() => void) | undefined
  readonly peer: HttpPeer
  /** Fires when the client disconnects or the listener is force-closed. */
  readonly signal: AbortSignal
}

/** A complete body is sent with Content-Length. An async iterable is streamed. */
export type HttpBody = string | Uint8Array | StreamedBody

/** A body that is sent while it is produced. */
export type StreamedBody = AsyncIterable<string | Uint8Array> & {
  /** The same bytes without copies, which `serve` prefers. A chunk is valid only until the next is asked for. */
  readonly borrow?: () => AsyncIterable<Uint8Array>
}

/** What a handler returns. `jsonResponse`, `textResponse` and `emptyResponse` build the common ones. */
export type HttpResponse = {
  readonly status: number
  readonly headers?: HttpHeaders
  readonly body?: HttpBody
  /**
   * With status 101: `serve` calls it with the open WebSocket, and fires the request's signal when that has closed. It
   * answers 426 instead if the request is no WebSocket handshake.
   */
  readonly onWebSocket?: (socket: MessageSocket) => void
}

/**
 * Handles one request. If it throws, `http/bad-request` becomes 400, `http/body-too-large` 413, and any other error a
 * 500 without details.
 */
export type Handler = (request: HttpRequest) => HttpResponse | Promise<HttpResponse>

/** The first value of a header, whatever the case of its name. */
export function getHeader(headers: HttpHeaders, name: string): string | undefined {
  const wanted = name.toLowerCase()
  return headers.find(([candidate]) => candidate.toLowerCase() === wanted)?.[1]
}

/** Whether the headers of a request ask for a WebSocket. */
export const asksForWebSocket = (headers: HttpHeaders): boolean =>
  getHeader(headers, 'Upgrade')?.toLowerCase() === 'websocket'

/** Whether the headers of a request allow an answer in gzip. */
export const acceptsGzip = (headers: HttpHeaders): boolean =>
  (getHeader(headers, 'Accept-Encoding') ?? '')
    .split(',')
    .some((coding) => /^\s*gzip\s*(;|$)/i.test(coding) && !/;\s*q=0(\.0*)?\s*$/i.test(coding))

/** Converts Node's `rawHeaders`, a flat list of names and values. */
export const rawHeadersToPairs = (raw: readonly string[]): HttpHeaders =>
  Array.from({ length: raw.length / 2 }, (_, at) => [raw[at * 2] ?? '', raw[at * 2 + 1] ?? ''] as const)

/** The size limit for reading a body. */
export type ReadBodyOptions = { readonly sizeBytesMax?: number }

/**
 * A whole body as bytes.
 *
 * @throws HttpError `http/body-too-large` beyond `sizeBytesMax` (default 16 MiB)
 */
export async function readBytes(
  body: AsyncIterable<Uint8Array>,
  { sizeBytesMax = 16 * 1024 * 1024 }: ReadBodyOptions = {},
): Promise<Uint8Array> {
  // Chunks are copied at once: the sender chooses their size, and a chunk of one byte takes hundreds in memory.
  let buffer = new Uint8Array(0)
  let sizeBytes = 0
  for await (const chunk of body) {
    const wanted = sizeBytes + chunk.length
    if (wanted > sizeBytesMax) throw bodyTooLarge(sizeBytesMax)
    if (wanted > buffer.length) {
      const grown = new Uint8Array(Math.min(Math.max(wanted, buffer.length * 2), sizeBytesMax))
      grown.set(buffer)
      buffer = grown
    }
    buffer.set(chunk, sizeBytes)
    sizeBytes = wanted
  }
  return sizeBytes === buffer.length ? buffer : buffer.slice(0, sizeBytes)
}

/**
 * A whole body as text. Errors as `readBytes`.
 *
 * @throws HttpError `http/bad-request` when it is not UTF-8
 */
export async function readText(body: AsyncIterable<Uint8Array>, options?: ReadBodyOptions): Promise<string> {
  const bytes = await readBytes(body, options)
  try {
    return new TextDecoder('utf-8', { fatal: true }).decode(bytes)
  } catch (cause) {
    throw new HttpError('http/bad-request', 'the body is not valid UTF-8', { hint: 'send text as UTF-8', cause })
  }
}

/** Reads a body and parses it as JSON. Throws as `readText` does, and `http/bad-request` for invalid JSON. */
export async function readJson(body: AsyncIterable<Uint8Array>, options?: ReadBodyOptions): Promise<unknown> {
  const text = await readText(body, options)
  try {
    return JSON.parse(text)
  } catch (cause) {
    throw new HttpError('http/bad-request', 'the body is not valid JSON', { hint: 'send one JSON value', cause })
  }
}

/** The error for a body that exceeds its size limit. */
export const bodyTooLarge = (sizeBytesMax: number): HttpError =>
  new HttpError('http/body-too-large', `the body is longer than ${sizeBytesMax} bytes`, {
    hint: 'send less, or raise the limit where it is set',
  })

/** A response with one JSON value, compact, no newline. */
export const jsonResponse = (status: number, value: unknown, headers: HttpHeaders = []): HttpResponse => ({
  status,
  headers: [['Content-Type', 'application/json'], ...headers],
  body: JSON.stringify(value),
})

/** A response with text; a newline is added when there is none. */
export const textResponse = (status: number, text: string, headers: HttpHeaders = []): HttpResponse => ({
  status,
  headers: [['Content-Type', 'text/plain; charset=utf-8'], ...headers],
  body: text.endsWith('\n') ? text : `${text}\n`,
})

/** A response without a body. */
export const emptyResponse = (status: number, headers: HttpHeaders = []): HttpResponse => ({ status, headers })
