/** Parses the Authorization header as Go's net/http does (docs/rules/etcd-v2.md §4.2). */

/** The parsed Authorization header. User and password are byte strings (one character per byte), as sent. */
export type Credentials =
  /** The header is missing or empty: the client is a guest. */
  | { readonly kind: 'none' }
  | { readonly kind: 'basic'; readonly user: string; readonly password: string }
  | { readonly kind: 'unreadable'; readonly why: string }

/** The credentials in an Authorization header: scheme `Basic` in any case, the first colon ends the user's name. */
export function parseAuthorization(header: string | undefined): Credentials {
  if (header === undefined || header === '') return { kind: 'none' }
  if (header.slice(0, 6).toLowerCase() !== 'basic ') return unreadable('the scheme of the credentials is not Basic')
  const pair = decodeBase64(header.slice(6))
  if (pair === undefined) return unreadable('the credentials are not valid base64')
  const colon = pair.indexOf(':')
  if (colon < 0) return unreadable('the credentials have no colon between user and password')
  return { kind: 'basic', user: pair.slice(0, colon), password: pair.slice(colon + 1) }
}

const unreadable = (why: string): Credentials => ({ kind: 'unreadable', why })

/** Decodes like Go's `base64.StdEncoding`: padding is required, and unused bits in the last character are ignored. */
function decodeBase64(encoded: string): string | undefined {
  if (encoded.length % 4 !== 0 || !/^[A-Za-z0-9+/]*={0,2}$/.test(encoded)) return undefined
  return atob(encoded)
}
