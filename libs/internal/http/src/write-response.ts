/** Formats the parts of a response as Latin-1 text. */
import type { ErrorResponse } from './parse-head.ts'
import { statusText } from './status-text.ts'

/** The status line with its CRLF. As in Go, an HTTP/1.0 request gets an HTTP/1.0 response. */
export const statusLine = (status: number, minorVersion: 0 | 1): string =>
  `HTTP/1.${minorVersion} ${status} ${statusText(status) || 'Unknown'}\r\n`

let dateFromMs = 0
let dateToMs = 0
let dateLine = ''

/** The `Date` header with its CRLF, cached for the current second. */
export function dateHeader(): string {
  const nowMs = Date.now()
  // Refresh the cached Date header when its second is over, or when the system clock was set back.
  if (nowMs >= dateToMs || nowMs < dateFromMs) {
    dateFromMs = nowMs - (nowMs % 1000)
    dateToMs = dateFromMs + 1000
    dateLine = `Date: ${new Date(nowMs).toUTCString()}\r\n`
  }
  return dateLine
}

/** Whether a response with this status has a body (RFC 9110 §6.4.1). */
export const mayHaveBody = (status: number): boolean => status >= 200 && status !== 204 && status !== 304

/** A complete error response as Go writes it: the body repeats the status, and closing the connection ends it. */
export const renderErrorResponse = (refused: ErrorResponse): string =>
  `HTTP/1.1 ${refused.status} ${refused.reason}\r\nContent-Type: text/plain; charset=utf-8\r\nConnection: close\r\n\r\n${renderErrorBody(refused)}`

export const renderErrorBody = ({ status, reason, remedy }: ErrorResponse): string =>
  remedy === undefined ? `${status} ${reason}` : `${status} ${reason}\n${remedy}\n`

/** Decodes bytes as Latin-1: one character per byte. */
export const decodeLatin1 = (bytes: Uint8Array): string =>
  Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString('latin1')
