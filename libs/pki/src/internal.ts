/**
 * For the other packages of this repository. These names may change in any release.
 * @packageDocumentation
 */

export { matchesHostname } from './alternative-names.ts'
export { hasIssuerName, screenCertificate } from './certificate.ts'
export { chainLengthMax } from './check.ts'
export { parsingFile } from './errors.ts'
export { computeKeyIdentifier, describeKey } from './key.ts'
export { joinPem } from './pem.ts'
export { readPkiFile } from './read-file.ts'
export { isCrlIssuedBy } from './revocation.ts'
export { isMachineRole } from './role.ts'
export { renderTrustStore } from './trust-anchors.ts'
