/**
 * Page tokens of list answers: limit and page as two little-endian 16-bit numbers in base64url.
 * Source: docs/rules/fleet.md §8 "Pages"; error messages are those recorded from the original fleetd.
 */
import { err, ok, type Result } from '@cluster/prelude'

export type PageToken = {
  /** Entries on a page, 0 to 65,535. */
  readonly limit: number
  /** The page number, from 1 to 65,535. */
  readonly page: number
}

const alphabet = /^[A-Za-z0-9_-]$/

/** Encodes a token, with padding: `ZAACAA==` is limit 100, page 2. */
export function encodePageToken({ limit, page }: PageToken): string {
  const bytes = String.fromCharCode(limit & 255, (limit >> 8) & 255, page & 255, (page >> 8) & 255)
  return btoa(bytes).replaceAll('+', '-').replaceAll('/', '_')
}

/**
 * Decodes a token. Error messages are those of the original daemon.
 *
 * @param limit the server's page size; a token with another limit is refused
 */
export function decodePageToken(text: string, limit: number): Result<PageToken, { readonly message: string }> {
  const bytes = decodeBase64Url(text)
  if (!bytes.ok) return bytes
  const [low = 0, high = 0, pageLow = 0, pageHigh = 0] = bytes.value
  if (bytes.value.length === 0) return err({ message: 'EOF' })
  if (bytes.value.length < 4) return err({ message: 'unexpected EOF' })
  const token = { limit: low | (high << 8), page: pageLow | (pageHigh << 8) }
  if (token.limit !== limit) return err({ message: `token limit must be ${limit}` })
  if (token.page === 0) return err({ message: 'token page must be greater than zero' })
  return ok(token)
}

/** Decodes like Go: padding is required, CR and LF are skipped, and an error names the offset of the first bad byte. */
function decodeBase64Url(input: string): Result<readonly number[], { readonly message: string }> {
  const illegal = (at: number) => err({ message: `illegal base64 data at input byte ${at}` })
  const skipLineEnds = (from: number): number => from + input.slice(from).search(/[^\r\n]|$/)
  let symbols = ''
  let at = skipLineEnds(0)
  while (at < input.length && alphabet.test(input[at] ?? '')) {
    symbols += input[at]
    at = skipLineEnds(at + 1)
  }
  const left = symbols.length % 4
  if (at === input.length) {
    // Go reports the offset at which the incomplete group of four symbols begins.
    if (left > 0) return illegal(at - left)
  } else {
    if (input[at] !== '=' || left < 2) return illegal(at)
    const second = skipLineEnds(at + 1)
    if (left === 2 && second === input.length) return illegal(input.length)
    if (left === 2 && input[second] !== '=') return illegal(second - 1)
    const end = left === 2 ? skipLineEnds(second + 1) : second
    if (end < input.length) return illegal(end)
  }
  const binary = atob(symbols.replaceAll('-', '+').replaceAll('_', '/'))
  return ok([...binary].map((character) => character.charCodeAt(0)))
}
