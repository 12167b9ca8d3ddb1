import { ClusterError, errnoOf, isClusterError } from '@cluster/prelude'

/** The codes of `HttpError`, for servers and clients. */
export type HttpErrorCode =
  /** No server listens at the address. The request was not sent. */
  | 'http/connection-refused'
  /** The DNS lookup failed. The request was not sent. */
  | 'http/name-not-found'
  /** There is no route to the host. The request was not sent. */
  | 'http/unreachable'
  /** Connecting timed out. The request was not sent. */
  | 'http/connect-timeout'
  /** The unix socket does not exist. The request was not sent. */
  | 'http/no-such-socket'
  /** The process lacks permission, for example for a socket file or a privileged port. The request was not sent. */
  | 'http/permission-denied'
  /** The TLS handshake or the verification of a certificate failed. The request was not sent. */
  | 'http/tls'
  /** The connection closed before the response was complete. The request may have been processed. */
  | 'http/connection-reset'
  /** The response timed out. The request may have been processed. */
  | 'http/timeout'
  /** The response is not valid HTTP. The request may have been processed. */
  | 'http/invalid-answer'
  /** The caller's signal cancelled the HTTP request. It may have been processed. */
  | 'http/aborted'
  /** A body is longer than the limit. */
  | 'http/body-too-large'
  /** The request is malformed. */
  | 'http/bad-request'
  /** Another process already listens at the address. */
  | 'http/address-in-use'
  /** A listen address or a URL is invalid. */
  | 'http/invalid-address'
  /** A key or certificate file cannot be read, or is invalid. */
  | 'http/tls-file'
  /** A socket failed with a system error that has no code of its own; see the cause. */
  | 'http/failed'

/** A failure of a listener, a request or a response. Recognise it by its code. */
export class HttpError extends ClusterError<HttpErrorCode> {
  override readonly name = 'HttpError'
}

/** Checks the error code instead of `instanceof`, because the lazily loaded TLS bundle has its own `HttpError`. */
const isHttpError = (error: unknown): error is HttpError => isClusterError(error) && error.code.startsWith('http/')

const notSent: ReadonlySet<string> = new Set<HttpErrorCode>([
  'http/connection-refused',
  'http/name-not-found',
  'http/unreachable',
  'http/connect-timeout',
  'http/no-such-socket',
  'http/permission-denied',
  'http/tls',
  'http/invalid-address',
])

/** Whether an error proves that the request never reached the server, so that it is safe to retry elsewhere. */
export const isRequestNotSentError = (error: unknown): boolean => isHttpError(error) && notSent.has(error.code)

/** The `code` of a system error (`ECONNREFUSED`), if any. TLS alerts that OpenSSL 3.2 renamed get their old names. */
export const systemErrorCode = (error: unknown): string | undefined => errnoOf(error)?.replace('SSL/TLS_', 'SSLV3_')

type Rule = readonly [code: HttpErrorCode, what: string, hint: string]

const reset: Rule = [
  'http/connection-reset',
  'cut the connection',
  'check that the server still runs; its log may say why',
]

const rules: Readonly<Record<string, Rule>> = {
  ECONNREFUSED: ['http/connection-refused', 'refused the connection', 'check that the server runs and listens there'],
  ENOTFOUND: ['http/name-not-found', 'has no address', 'check the spelling of the host name and the name service'],
  EAI_AGAIN: ['http/name-not-found', 'could not be looked up', 'check the name service of this machine'],
  EHOSTUNREACH: ['http/unreachable', 'cannot be reached', 'check the address, routes and firewalls'],
  ENETUNREACH: ['http/unreachable', 'is on a network that cannot be reached', 'check the routes of this machine'],
  EHOSTDOWN: ['http/unreachable', 'is down', 'check the address and that the machine runs'],
  EADDRNOTAVAIL: ['http/unreachable', 'is not an address of this machine', 'check the address'],
  ENOENT: ['http/no-such-socket', 'does not exist', 'check that the server runs and the path of its socket'],
  ENOTSOCK: ['http/no-such-socket', 'is not a socket', 'check the path'],
  EACCES: [
    'http/permission-denied',
    'may not be used',
    'check the rights of this user, and the mode of the socket if it is one',
  ],
  EPERM: ['http/permission-denied', 'may not be used', 'check the rights of this user'],
  EADDRINUSE: ['http/address-in-use', 'is in use', 'stop the process that listens there, or choose another address'],
  ETIMEDOUT: ['http/timeout', 'did not answer', 'check the address, firewalls, and that the machine runs'],
  ECONNRESET: reset,
  EPIPE: reset,
  ECONNABORTED: reset,
  ERR_STREAM_PREMATURE_CLOSE: reset,
}

const tlsHint = 'check that both sides speak TLS there and that each trusts the authority that signed the other'
const weakKey = 'the server shows a certificate with a weak key: issue it again, with ECDSA or RSA of 2048 bits'
const unknownAuthority =
  'the authority that signed the certificate of the server is not known here: give its certificate (--ca-file)'

/**
 * Hints by OpenSSL's verification error, or by the alert that the server sent about our certificate. Older servers send
 * "bad certificate" for every fault.
 */
const tlsHints: Readonly<Record<string, string>> = {
  CERT_HAS_EXPIRED: 'the certificate of the server has expired: make a new one there',
  CERT_NOT_YET_VALID: 'the certificate of the server is not valid yet: compare the clocks of both machines',
  INVALID_PURPOSE: 'the certificate of the server is not for servers: issue one that is',
  UNABLE_TO_GET_ISSUER_CERT: unknownAuthority,
  UNABLE_TO_GET_ISSUER_CERT_LOCALLY: unknownAuthority,
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: unknownAuthority,
  SELF_SIGNED_CERT_IN_CHAIN: unknownAuthority,
  DEPTH_ZERO_SELF_SIGNED_CERT: unknownAuthority,
  ERR_SSL_SSLV3_ALERT_CERTIFICATE_EXPIRED: 'the client certificate has expired: make a new one',
  ERR_SSL_SSLV3_ALERT_BAD_CERTIFICATE:
    'the server refuses the client certificate: check that it has not expired, and that the server trusts who signed it',
  ERR_SSL_TLSV13_ALERT_CERTIFICATE_REQUIRED: 'the server wants a client certificate: set certificate and key',
}

/**
 * Converts a system error to an `HttpError`; an `HttpError` is returned unchanged. `place` is the URL or listen address
 * for the message.
 */
export function toHttpError(error: unknown, place: string): HttpError {
  if (isHttpError(error)) return error
  const errno = systemErrorCode(error) ?? ''
  const fail = (code: HttpErrorCode, what: string, hint?: string) =>
    new HttpError(code, `${place} ${what}`, { hint, cause: error })
  if (errno === 'ERR_SSL_TLSV1_ALERT_NO_APPLICATION_PROTOCOL') {
    const hint = 'check the address: another protocol is spoken there'
    return fail('http/invalid-answer', 'does not speak this version of HTTP', hint)
  }
  if (isTlsErrno(errno)) {
    // Errors from our own certificate check already carry a hint.
    const found = error instanceof Error && 'hint' in error ? String(error.hint) : undefined
    // In newer Node versions OpenSSL refuses a weak key before our check runs. Only the message identifies that error.
    const isWeak = error instanceof Error && error.message.endsWith('key too weak')
    const hint = found ?? (isWeak ? weakKey : tlsHints[errno]) ?? tlsHint
    return new HttpError('http/tls', `no TLS with ${place}`, { hint, cause: error })
  }
  if (errno.startsWith('HPE_')) {
    const hint = 'check the address: another protocol may be spoken there, or TLS'
    return fail('http/invalid-answer', 'does not answer in HTTP', hint)
  }
  const [code, what, hint] = rules[errno] ?? ['http/failed', 'failed']
  // A timeout during connect means that nothing was sent.
  const isConnecting = error instanceof Error && 'syscall' in error && error.syscall === 'connect'
  return fail(isConnecting && errno === 'ETIMEDOUT' ? 'http/connect-timeout' : code, what, hint)
}

/** OpenSSL's verification errors have no common prefix, and some are reported only as `UNSPECIFIED`. */
const isTlsErrno = (errno: string): boolean =>
  errno === 'EPROTO' ||
  /^(ERR_TLS|ERR_SSL|ERR_OSSL|CERT_|CRL_|ERROR_IN_|UNABLE_TO_|SELF_SIGNED|DEPTH_ZERO)/.test(errno) ||
  /^(INVALID_CA|INVALID_PURPOSE|PATH_LENGTH_EXCEEDED|HOSTNAME_MISMATCH|UNSPECIFIED)$/.test(errno)
