/** Trust anchors: the certificates of a CA file at which a chain may end (RFC 5280 §6.1.1). */
import { encodeDer, objectId, sequence } from './asn1.ts'
import { type Certificate, hasIssuerName, isSelfIssued } from './certificate.ts'
import { extKeyUsageOids } from './extensions.ts'
import { renderPem } from './pem.ts'

/**
 * Whether a chain ends at this certificate of a CA file: it is a root, or a CA whose issuer is not in the file. If the
 * issuer is in the file, the chain continues, so that the issuer's CRL and constraints still apply.
 */
export const isTrustAnchor = (certificate: Certificate, authorities: readonly Certificate[]): boolean =>
  isSelfIssued(certificate) ||
  (certificate.extensions.basicConstraints !== undefined &&
    !authorities.some((other) => hasIssuerName(certificate, other)))

/**
 * The `ca` option for `node:tls` with which OpenSSL has the same trust anchors as `check`. OpenSSL ends a chain at an
 * intermediate only if that is marked as trusted, as by `openssl x509 -addtrust`. Node's `allowPartialTrustChain` would
 * do the same, but `tls.Server` does not pass it on.
 */
export function renderTrustStore(authorities: readonly Certificate[]): string {
  const trustSettings = encodeDer(sequence(sequence(...Object.values(extKeyUsageOids).map(objectId))))
  const render = (one: Certificate): string =>
    !isSelfIssued(one) && isTrustAnchor(one, authorities)
      ? renderPem('TRUSTED CERTIFICATE', Buffer.concat([one.x509.raw, trustSettings]))
      : one.pem
  return authorities.map(render).join('')
}
