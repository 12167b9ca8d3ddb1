/** The step from issued certificates to a connection of `node:tls` or `node:https`. */

import { constants, type KeyObject } from 'node:crypto'
import { argumentRules as is } from '@cluster/prelude'
import { rules, validate } from './arguments.ts'
import { type Authority, renderChain } from './authority.ts'
import { type Certificate, isSelfIssued } from './certificate.ts'
import { notAllowedError } from './errors.ts'
import { publicKeyDer, renderKey } from './key.ts'
import { isCrlIssuedBy, type RevocationList } from './revocation.ts'
import { renderTrustStore } from './trust-anchors.ts'

/** Options for `https.createServer`, `https.request`, `tls.connect` and the like. The texts are PEM. */
export type MutualTlsOptions = {
  readonly key: string
  /** The certificate, followed by its intermediates. */
  readonly cert: string
  readonly ca: string
  readonly crl?: string[]
  /** A server asks each client for a certificate. Override it with `false` for a server that anybody may use. */
  readonly requestCert: true
  readonly rejectUnauthorized: true
  /** `SSL_OP_NO_RENEGOTIATION`. During a renegotiation of TLS 1.2, Node shows a new certificate before it has verified it. */
  readonly secureOptions: number
}

/** Which peers {@link tlsOptionsOf} accepts. */
export type TlsTrustOptions = {
  /**
   * Revoked peers are refused, and so are all peers once a list has expired. Node needs a list from each authority up to
   * the root.
   */
  readonly revocationLists?: readonly RevocationList[] | undefined
  /** Accepts all that was issued below this root. An intermediate authority needs it to use `revocationLists`. */
  readonly root?: Certificate | undefined
}

/**
 * The options for one end of a mutual TLS connection, server or client. It presents `certificate`, and accepts only
 * peers that `authority` has issued.
 *
 * @param authority its private key is not needed: `{ certificate, chain: [] }` is enough for a root
 * @throws `pki/not-allowed` if `key` is not the private key of `certificate`, if a revocation list is missing, or
 *   if lists are given under Deno, whose TLS ignores them
 */
export function tlsOptionsOf(
  authority: Pick<Authority, 'certificate' | 'chain'>,
  certificate: Certificate,
  key: KeyObject,
  trust: TlsTrustOptions = {},
): MutualTlsOptions {
  validate.argument(
    'authority',
    authority,
    is.having('an authority, or { certificate, chain }', 'certificate', 'chain'),
  )
  validate.argument('certificate', certificate, rules.certificate)
  validate.argument('key', key, rules.key)
  validate.options('trust', trust, { revocationLists: rules.revocationLists, root: is.optional(rules.certificate) })
  const { revocationLists = [], root } = trust
  if (key.type !== 'private' || !publicKeyDer(key).equals(publicKeyDer(certificate.publicKey))) {
    const hint = 'pass the key that the certificate was issued for'
    throw notAllowedError(`the key is not the private key of ${certificate.subject}`, hint)
  }
  const anchor = root ?? authority.certificate
  if (revocationLists.length > 0) {
    if (process.versions['deno'] !== undefined)
      throw notAllowedError('the TLS of Deno ignores revocation lists', "call check() with the peer's certificate")
    // Otherwise Node would refuse every peer, without saying why.
    if (!isSelfIssued(anchor))
      throw notAllowedError(`${anchor.subject} is not a root`, 'pass the root as `root`, and its revocation list too')
    const lacking = [anchor, ...authority.chain].find((ca) => !revocationLists.some((list) => isCrlIssuedBy(list, ca)))
    if (lacking !== undefined)
      throw notAllowedError(`there is no revocation list of ${lacking.subject}`, 'add one, even if it is empty')
  }
  return {
    key: renderKey(key),
    cert: renderChain(certificate, authority),
    ca: renderTrustStore([anchor]),
    ...(revocationLists.length > 0 && { crl: revocationLists.map(({ pem }) => pem) }),
    requestCert: true,
    rejectUnauthorized: true,
    secureOptions: constants.SSL_OP_NO_RENEGOTIATION,
  }
}
