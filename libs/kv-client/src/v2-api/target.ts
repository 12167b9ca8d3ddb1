/** Encodes paths, queries and forms as Go's net/url does, so that requests match those of etcd's own client. */
import { posix } from 'node:path'

/** Maps each byte to its output character, or to 0 if it must be percent-encoded. */
type Alphabet = Uint8Array

function alphabetOf(characters: string): Alphabet {
  const alphabet = new Uint8Array(256)
  const plain = `ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_.~${characters}`
  for (let at = 0; at < plain.length; at++) alphabet[plain.charCodeAt(at)] = plain.charCodeAt(at)
  return alphabet
}

const inPath = alphabetOf('$&+,/:;=@')
const inQuery = alphabetOf('')
inQuery[0x20] = 0x2b // A query encodes a space as `+`.

/** A value may be text or, where it came from a file, any bytes. */
export type TextOrBytes = string | Uint8Array

/** Percent-encodes a URL path. */
export const escapePath = (path: string): string => escapeBytes(path, inPath)

/** Percent-encodes one name or value of a query or form. A space becomes `+`. */
export const escapeQuery = (value: TextOrBytes): string => escapeBytes(value, inQuery)

const hexDigits = Buffer.from('0123456789ABCDEF')

/** Percent-encodes in a single pass over the bytes, because a value may be megabytes long. */
function escapeBytes(value: TextOrBytes, alphabet: Alphabet): string {
  const bytes = typeof value === 'string' ? Buffer.from(value) : value
  const escaped = Buffer.allocUnsafe(3 * bytes.length)
  let end = 0
  for (let at = 0; at < bytes.length; at++) {
    const byte = bytes[at] ?? 0
    const plain = alphabet[byte] ?? 0
    if (plain !== 0) {
      escaped[end++] = plain
      continue
    }
    escaped[end++] = 0x25
    escaped[end++] = hexDigits[byte >> 4] ?? 0
    escaped[end++] = hexDigits[byte & 15] ?? 0
  }
  return escaped.toString('latin1', 0, end)
}

export type FormFields = readonly (readonly [name: string, value: TextOrBytes])[]

/** Encodes fields as a query string or form body, sorted by name. */
export const encodeFields = (fields: FormFields): string =>
  [...fields]
    .sort(([left], [right]) => (left < right ? -1 : left > right ? 1 : 0))
    .map(([name, value]) => `${escapeQuery(name)}=${escapeQuery(value)}`)
    .join('&')

/**
 * Cleans a key as the store does: a leading slash, no empty segments, no `.` or `..`. A trailing slash is kept, because
 * permissions are checked on the path as sent. The result never escapes the root.
 */
export const canonicalKey = (key: string): string => {
  const path = posix.resolve('/', key)
  return key.endsWith('/') && path !== '/' ? `${path}/` : path
}

/** Builds the request path and query for a key: `/v2/keys/a?recursive=true`. */
export function keyRequestPath(key: string, query: FormFields = []): string {
  const path = `/v2/keys${escapePath(canonicalKey(key))}`
  return query.length === 0 ? path : `${path}?${encodeFields(query)}`
}
