/**
 * Machine identity for a cluster. Machines join with a token and get a certificate, which is renewed until they are
 * revoked. Every member holds the CA, which can be rotated without downtime and is backed up with the store.
 * `@cluster/trust/files` keeps a machine's part on disk.
 * @packageDocumentation
 */

export { type AgentAuthorizerOptions, createAgentAuthorizer } from './agent-gate.ts'
export type { TrustAuditEntry } from './audit.ts'
// The CA, on every member.
export type { ClusterMachines } from './authority-loop.ts'
export { type BackupSource, type ClusterBackup, decodeBackup, type StoreContent } from './backup.ts'
export type { BackupDirectory } from './backup-schedule.ts'
export {
  type Admission,
  type AdmissionRequest,
  type ClusterAuthority,
  type ClusterAuthorityOptions,
  createClusterAuthority,
  type TokenOptions,
  type TokenSummary,
} from './cluster-authority.ts'
export { TrustError, type TrustErrorCode } from './errors.ts'

export { checkJoinNetwork, type JoinTarget, joinCluster } from './join-client.ts'
export type { JoinCheck, JoinMember, JoinRequest, JoinResponse } from './join-protocol.ts'
export { createJoinHandler, type JoinHandlerOptions } from './join-server.ts'
export type { Keyring } from './keyring.ts'
export { applyTrustUpdate, type ParsedMachineCredentials, type TrustUpdate } from './machine-trust.ts'
export { openTrustMember, type TrustMember, type TrustMemberOptions } from './member.ts'
export type { TrustStore } from './records.ts'
export type { LocalAuthority, MachineCredentialStorage, MachineCredentials } from './storage.ts'
export { type JoinToken, readJoinToken } from './token.ts'
export { createTrustManager, type TrustManager, type TrustManagerOptions } from './trust-manager.ts'
export { type CertificateStatus, readTrustStatus, type TrustStatus } from './trust-status.ts'
