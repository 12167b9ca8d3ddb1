/**
 * Turns a request target into a clean path: decodes percent escapes, cleans the path, and redirects if that changed it
 * (docs/rules/etcd-v2.md §1.1). All text is bytes, one character each.
 */
import { renderGoRedirect } from '@cluster/go-text'
import type { Exchange } from '@cluster/http'
import type { ByteString } from '@cluster/prelude'

/**
 * Whether a path needs neither decoding nor cleaning. It errs towards false: a segment that begins with a dot takes the
 * slow path. It runs for every request, so it is one plain loop.
 */
export function isCleanUnescapedPath(path: ByteString): boolean {
  // 47 is `/`, 46 `.`, 37 `%`.
  let previous = 0
  if (path.charCodeAt(0) !== 47) return false
  for (let at = 0; at < path.length; at += 1) {
    const byte = path.charCodeAt(at)
    if (byte === 37 || byte <= 32 || byte === 127) return false
    if (previous === 47 && (byte === 47 || byte === 46)) return false
    previous = byte
  }
  return true
}

/** Whether a request target contains ASCII control characters, which Go's URL parser rejects. */
export const hasControlCharacter = (text: ByteString): boolean => /[\x00-\x1f\x7f]/.test(text)

const hexValue = (code: number): number => {
  if (code >= 48 && code <= 57) return code - 48
  if (code >= 65 && code <= 70) return code - 55
  if (code >= 97 && code <= 102) return code - 87
  return -1
}

/**
 * Decodes percent escapes.
 *
 * @param isForm whether `+` decodes to a space, as in forms and queries but not in paths
 * @returns the decoded text, or the offset of the first invalid escape
 */
export function decodeEscapes(text: ByteString, isForm: boolean): ByteString | number {
  if (text.indexOf('%') === -1) return isForm && text.indexOf('+') !== -1 ? text.replaceAll('+', ' ') : text
  const bytes = Buffer.allocUnsafe(text.length)
  let size = 0
  for (let at = 0; at < text.length; at += 1) {
    const byte = text.charCodeAt(at)
    if (byte === 37) {
      const high = at + 2 < text.length ? hexValue(text.charCodeAt(at + 1)) : -1
      const low = at + 2 < text.length ? hexValue(text.charCodeAt(at + 2)) : -1
      if (high < 0 || low < 0) return at
      bytes[size] = high * 16 + low
      at += 2
    } else bytes[size] = isForm && byte === 43 ? 32 : byte
    size += 1
  }
  return bytes.toString('latin1', 0, size)
}

/** Percent-encodes a path as Go does: every byte except letters, digits and ``-_.~$&+,/:;=@`` becomes `%XX`. */
export const encodePath = (path: ByteString): string => path.replace(/[^A-Za-z0-9\-_.~$&+,/:;=@]/g, percentEncode)

/** `%XX` for one byte. */
export const percentEncode = (byte: string): string =>
  `%${byte.charCodeAt(0).toString(16).toUpperCase().padStart(2, '0')}`

/** Redirects (301) to the clean path, and keeps the query as sent. Only GET and HEAD get an HTML body. */
export function respondRedirect(exchange: Exchange, path: ByteString, query: string): void {
  const place = query === '' ? encodePath(path) : `${encodePath(path)}?${query}`
  const header = place.replace(/[\x80-\xff]/g, (byte) => `%${byte.charCodeAt(0).toString(16)}`)
  const head = `Location: ${header}\r\n`
  if (exchange.method !== 'GET' && exchange.method !== 'HEAD') exchange.respond(301, head, '')
  else exchange.respond(301, `Content-Type: text/html; charset=utf-8\r\n${head}`, renderGoRedirect(place))
}
