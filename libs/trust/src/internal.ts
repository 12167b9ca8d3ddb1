/**
 * For the other packages of this repository. These names may change in any release.
 * @packageDocumentation
 */
export { askJoinEndpoint, previewJoin } from './join-client.ts'
export type { JoinPreview } from './join-protocol.ts'
export { caCreatedAtMs } from './keyring.ts'
export { addressInCertificate } from './ledger.ts'
