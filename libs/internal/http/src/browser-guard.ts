/**
 * Protects a listener against requests from web pages. A form can POST to any address, including localhost (CSRF,
 * CVE-2018-1098), and DNS rebinding gives a page the same access as a local program (CVE-2018-1099). Other clients send
 * no `Origin`, and use one of the listener's own names as `Host`.
 */
import { isLocalOnly, type ListenAddress } from './address.ts'
import { createErrorResponse, type ErrorResponse } from './parse-head.ts'

/** The allowed values of the `Host` and `Origin` headers. */
export type AllowedHostsAndOrigins = {
  /** The host names that a plain-HTTP loopback listener accepts besides IP addresses and localhost. `*` allows all. */
  readonly hosts?: readonly string[]
  /** Checks `Host` on all plain-HTTP listeners, and not only on local ones. */
  readonly hostsEverywhere?: boolean
  /** The allowed origins, as browsers send them (`https://ui.example`). `*` allows all. */
  readonly origins?: readonly string[]
  /** The paths of pages to which any site may link. Only `serve` supports them. */
  readonly publicPaths?: readonly string[]
  /** The names of the flags or settings that configure `hosts` and `origins`, for error messages. */
  readonly settings?: { readonly hosts: string; readonly origins?: string }
}

/**
 * Checks a request's headers, which it reads by lower-case name. Returns the error response, or undefined if the
 * request is allowed.
 */
export type HostOriginCheck = (field: (name: string) => string | undefined, path?: string) => ErrorResponse | undefined

/**
 * Creates the check for one listener:
 *
 * - A web page is allowed if its origin is listed, or is the listener itself under a known name.
 * - A link from any site may lead to one of `publicPaths`.
 * - On loopback, `Host` must be a known name. The same holds on a unix socket, which may be forwarded to a port. There
 *   a name without a dot is accepted too, because clients send placeholders such as `domain-sock`.
 * - On the network, any `Host` is accepted unless `hostsEverywhere` is set, because a machine does not know all its
 *   names.
 * - With TLS, any `Host` is accepted, because the browser verifies the name against the certificate.
 *
 * @param listen the configured address; its host name counts as known
 * @param address the address that was actually bound
 */
export function createHostOriginCheck(
  listen: ListenAddress,
  address: ListenAddress,
  isTls: boolean,
  {
    hosts = [],
    hostsEverywhere = false,
    origins = [],
    publicPaths = [],
    settings = { hosts: 'hosts' },
  }: AllowedHostsAndOrigins,
): HostOriginCheck {
  const names = new Set([...hosts, ...(listen.kind === 'tcp' ? [listen.host] : [])].map(nameOf))
  const listed = new Set(origins)
  const isHostChecked = !isTls && !names.has('*') && (hostsEverywhere || isLocalOnly(address))
  const isKnown = (name: string): boolean => names.has('*') || names.has(name) || isOwnName(name)

  return (field, path = '') => {
    const host = field('host')
    const name = host === undefined ? '' : nameOf(host)
    const isPlaceholder = address.kind === 'unix' && !name.includes('.')
    if (isHostChecked && name !== '' && !isPlaceholder && !isKnown(name)) return unknownHost(name, settings.hosts)
    if (listed.has('*')) return undefined
    const origin = field('origin')
    if (origin === undefined) {
      if (field('sec-fetch-site') !== 'cross-site') return undefined
      return publicPaths.includes(path) && field('sec-fetch-mode') === 'navigate'
        ? undefined
        : foreignPage('', settings)
    }
    if (listed.has(origin)) return undefined
    const isOwn = origin.slice(origin.indexOf('://') + 3).toLowerCase() === host?.toLowerCase()
    if (!isOwn) return foreignPage(origin, settings)
    return isKnown(name) ? undefined : unknownHost(name, settings.hosts)
  }
}

/** The host name in a `Host` header or a setting, in lower case, without port and trailing dot. */
const nameOf = (host: string): string => host.toLowerCase().replace(/:\d*$/, '').replace(/\.$/, '')

/**
 * Names that DNS rebinding cannot use: localhost, and IP addresses in every form that browsers accept (a DNS name never
 * ends in a number).
 */
const isOwnName = (name: string): boolean =>
  name.startsWith('[') || /(^|\.)(\d+|0x[0-9a-f]*)$/.test(name) || /(^|\.)localhost$/.test(name)

const unknownHost = (name: string, setting: string): ErrorResponse =>
  createErrorResponse(
    403,
    'Forbidden: unknown Host',
    `this server does not accept the host name ${name}: use its IP address or localhost, or add the name to ${setting}`,
  )

const foreignPage = (origin: string, { origins }: { readonly origins?: string }): ErrorResponse =>
  createErrorResponse(
    403,
    'Forbidden: request of a web page',
    `a page of ${origin === '' ? 'another site' : origin.slice(0, 200)} may not send requests to this server${origins === undefined ? '' : `: add its origin to ${origins}`}`,
  )
