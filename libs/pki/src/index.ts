/**
 * A certificate authority of your own. `createAuthority` creates a root CA, `issueCertificate` issues server and client
 * certificates, and `check` explains why a certificate is refused. OpenSSL, Go and browsers read the results.
 * @packageDocumentation
 */
export {
  type Authority,
  type AuthorityOptions,
  authorityFromCertificate,
  type CertificateOptions,
  createAuthority,
  createIntermediate,
  issueCertificate,
  type RenewalOptions,
  renderChain,
  renewCertificate,
  type Subject,
} from './authority.ts'
export { type Certificate, isIssuedBy, readCertificate, readCertificates } from './certificate.ts'
export {
  type CfsslOutput,
  type CfsslRequest,
  readCfsslProfile,
  readCfsslRequest,
  renderCfsslOutput,
} from './cfssl.ts'
export { type CertificateFinding, type CertificateFindingKind, type CheckOptions, check } from './check.ts'
export { commonNameOf, renderName } from './distinguished-name.ts'
export { PkiError, type PkiErrorCode } from './errors.ts'
export type { TlsKeyPurpose } from './extensions.ts'
export { createKey, type KeyType, keyTypes, readKey, renderKey } from './key.ts'
export type { NameConstraints } from './name-constraints.ts'
export { encodePkcs12, type Pkcs12Options } from './pkcs12.ts'
export { type Profile, type ProfileName, profiles } from './profile.ts'
export { type CertificateRequest, createCsr, readCsr, signCsr } from './request.ts'
export {
  createRevocationList,
  type RevocationList,
  type RevocationListOptions,
  type RevocationReason,
  readRevocationLists,
} from './revocation.ts'
export { type CertificateRole, type MachineRole, readCertificateRole } from './role.ts'
export { type MutualTlsOptions, type TlsTrustOptions, tlsOptionsOf } from './tls-options.ts'
