/** The response headers that fleetd and the proxy both set for a browser. */
import { getHeader, type HttpHeaders } from '@cluster/http'

/** The path of the console's page. Its files are below it. */
export const consolePath = '/console/'

/** The headers of a page, a file or an API reply. @param nonce allows the page's inline styles that carry it */
export function browserHeaders({ nonce, isImmutable = false }: HeaderOptions = {}): HttpHeaders {
  const policy = [
    "default-src 'none'",
    "script-src 'self'",
    "worker-src 'self'",
    "connect-src 'self'",
    nonce === undefined ? "style-src 'self'" : `style-src 'self' 'nonce-${nonce}'`,
    "img-src 'self' data:",
    "font-src 'self'",
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'none'",
    "require-trusted-types-for 'script'",
  ]
  return [
    ['Content-Security-Policy', policy.join('; ')],
    ['X-Content-Type-Options', 'nosniff'],
    ['Referrer-Policy', 'no-referrer'],
    ['Cross-Origin-Opener-Policy', 'same-origin'],
    ['Cross-Origin-Resource-Policy', 'same-origin'],
    ['Cache-Control', isImmutable ? 'max-age=31536000, immutable' : 'no-store'],
  ]
}

type HeaderOptions = { readonly nonce?: string | undefined; readonly isImmutable?: boolean }

/** The nonce in the policy of a response. The pattern admits nothing that could add to another policy. */
export const readNonce = (headers: HttpHeaders): string | undefined =>
  /'nonce-([\w-]{16,64})'/.exec(getHeader(headers, 'Content-Security-Policy') ?? '')?.[1]

/** Whether this is the path of a file with a content hash in its name. The build puts those in `assets/`. */
export const isHashedPath = (path: string): boolean => path.startsWith(`${consolePath}assets/`)
