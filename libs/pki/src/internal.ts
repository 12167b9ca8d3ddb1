/**
 * For the other packages of this repository. These names may change in any release.
 * @packageDocumentation
 */

export { matchesHostname } from './alternative-names.ts'
export { authorityFromCertificate, renderChain } from './authority.ts'
export { hasIssuerName, isIssuedBy, readCertificates, screenCertificate } from './certificate.ts'
export { readCfsslProfile, readCfsslRequest, renderCfsslOutput } from './cfssl.ts'
export { chainLengthMax } from './check.ts'
export { Depot, type DepotEntry } from './depot.ts'
export { commonNameOf, renderName } from './distinguished-name.ts'
export { parsingFile } from './errors.ts'
export { computeKeyIdentifier, describeKey, keyTypes } from './key.ts'
export { joinPem } from './pem.ts'
export { encodePkcs12 } from './pkcs12.ts'
export { profiles } from './profile.ts'
export { readPkiFile } from './read-file.ts'
export { isCrlIssuedBy } from './revocation.ts'
export { isMachineRole, type MachineRole, readCertificateRole } from './role.ts'
export { renderTrustStore } from './trust-anchors.ts'
