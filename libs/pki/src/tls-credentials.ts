/** Mutual TLS in one call for each end: a new key and its certificate as PEM, and the identity of the other end. */
import { argumentRules as is, tryOrUndefined } from '@cluster/prelude'
import { rules, validate } from './arguments.ts'
import { type Authority, type CertificateOptions, issueCertificate, type Subject } from './authority.ts'
import { type Certificate, readCertificate } from './certificate.ts'
import { commonNameOf } from './distinguished-name.ts'
import { createKey, type KeyType, keyTypeRule } from './key.ts'
import { readApplicationRole } from './role.ts'
import { type MutualTlsOptions, tlsOptionsOf } from './tls-options.ts'

type CommonOptions = {
  /** How long the certificate is valid, in milliseconds. Default 90 days, and never longer than the authority. */
  readonly lifetimeMs?: number | undefined
  /** Default `ecdsa-p256`. */
  readonly keyType?: KeyType | undefined
}

/** The options of {@link issueServerCertificate}. */
export type ServerCertificateOptions = CommonOptions & {
  /** The DNS names and IP addresses that clients connect to: `['localhost', '127.0.0.1']`. */
  readonly names: readonly string[]
  /** Default: the first of `names`. Clients do not look at it. */
  readonly subject?: Subject | undefined
}

/** The options of {@link issueClientCertificate}. */
export type ClientCertificateOptions = CommonOptions & {
  /** The client's name: `ann`. */
  readonly subject: Subject
  /** A role of your application, which `readPeer` gives: 1 to 200 printable ASCII characters. */
  readonly role?: string | undefined
}

/** The other end of a TLS connection, as its verified certificate describes it. */
export type Peer = {
  /** The common name of the subject; empty if the subject has none, or several. */
  readonly name: string
  /** The `role` with which the certificate was issued, if any. */
  readonly role: string | undefined
  readonly certificate: Certificate
}

/** A `TLSSocket`, or a `Socket` such as `request.socket`, whose type does not say that it is one. */
export type PeerSocket = {
  /** Tells a socket from a request. It is not called. */
  readonly address: () => unknown
  readonly authorized?: boolean
  /** The peer's certificate, with its DER in `raw`. Only a `TLSSocket` has this method. */
  readonly getPeerCertificate?: () => { readonly raw?: Uint8Array } | null
}

const commonRules = { lifetimeMs: rules.lifetimeMs, keyType: keyTypeRule }
/** The length limit of a common name (RFC 5280, appendix A.1). */
const commonNameLengthMax = 64

/**
 * Creates a key and a server certificate, as options for `https.createServer` or `tls.createServer`. The server accepts
 * only clients of `authority`; add `requestCert: false` for a server that needs no client certificates.
 *
 * @throws `pki/invalid-argument`, `pki/invalid-name`; `pki/not-allowed` if the authority has expired or may not issue it
 */
export async function issueServerCertificate(
  authority: Authority,
  options: ServerCertificateOptions,
): Promise<MutualTlsOptions> {
  validate.options('options', options, { names: rules.names, subject: is.optional(rules.subject), ...commonRules })
  const { names, subject = names[0]?.slice(0, commonNameLengthMax) ?? '' } = options
  return await issueWithKey(authority, { ...options, profile: 'server', subject })
}

/**
 * Creates a key and a client certificate, as options for `https.request` or `tls.connect`. The client accepts only
 * servers of `authority`.
 *
 * @throws `pki/invalid-argument`, `pki/invalid-name`; `pki/not-allowed` if the authority has expired
 */
export async function issueClientCertificate(
  authority: Authority,
  options: ClientCertificateOptions,
): Promise<MutualTlsOptions> {
  validate.options('options', options, { subject: rules.subject, role: rules.role, ...commonRules })
  return await issueWithKey(authority, { ...options, profile: 'client' })
}

async function issueWithKey(authority: Authority, options: CommonOptions & Omit<CertificateOptions, 'key'>) {
  const key = await createKey(options.keyType)
  return tlsOptionsOf(authority, await issueCertificate(authority, { ...options, key }), key)
}

/**
 * The name and the role of the other end of a connection: `readPeer(request.socket)`. It is `undefined` unless the
 * socket is open and TLS has verified the peer's certificate, also on a server with `rejectUnauthorized: false`. A
 * server with options of its own must refuse renegotiation, as the `secureOptions` of this package do.
 *
 * @throws `pki/invalid-argument`
 */
export function readPeer(socket: PeerSocket): Peer | undefined {
  validate.argument('socket', socket, is.having('a socket, such as request.socket', 'address'))
  // Node leaves `authorized` true if a renegotiation brings a certificate that fails the verification.
  const hasFailed = 'authorizationError' in socket && Boolean(socket.authorizationError)
  const der = socket.authorized === true && !hasFailed ? socket.getPeerCertificate?.()?.raw : undefined
  const certificate = der && tryOrUndefined(() => readCertificate(der))
  if (certificate === undefined) return undefined
  return { name: commonNameOf(certificate.subject) ?? '', role: readApplicationRole(certificate), certificate }
}
