/**
 * A certificate authority of your own, for mutual TLS with roles. `createAuthority` creates it, `issueServerCertificate`
 * and `issueClientCertificate` give the options of a connection, and `readPeer` tells who is at its other end.
 * @packageDocumentation
 */
export {
  type Authority,
  type AuthorityOptions,
  type CertificateOptions,
  createAuthority,
  createIntermediate,
  issueCertificate,
  type RenewalOptions,
  renewCertificate,
  type Subject,
} from './authority.ts'
export { readAuthority, renderAuthority } from './authority-pem.ts'
export { type Certificate, readCertificate } from './certificate.ts'
export { type CertificateFinding, type CertificateFindingKind, type CheckOptions, check } from './check.ts'
export { isPkiError, PkiError, type PkiErrorCode } from './errors.ts'
export type { TlsKeyPurpose } from './extensions.ts'
export { createKey, type KeyType, readKey, renderKey } from './key.ts'
export type { NameConstraints } from './name-constraints.ts'
export type { Profile, ProfileName } from './profile.ts'
export { type CertificateRequest, createCsr, readCsr, signCsr } from './request.ts'
export {
  createRevocationList,
  type Revocation,
  type RevocationList,
  type RevocationListOptions,
  type RevocationReason,
  type RevokedCertificate,
  readRevocationLists,
} from './revocation.ts'
export {
  type ClientCertificateOptions,
  issueClientCertificate,
  issueServerCertificate,
  type Peer,
  type PeerSocket,
  readPeer,
  type ServerCertificateOptions,
} from './tls-credentials.ts'
export { type MutualTlsOptions, type TlsTrustOptions, tlsOptionsOf } from './tls-options.ts'
