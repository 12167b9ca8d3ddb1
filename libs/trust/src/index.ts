/**
 * Machine identity for a cluster. Machines join with a token and get a certificate, which is renewed until they are
 * revoked. Every member holds the CA, which can be rotated without downtime and is backed up with the store.
 * `@cluster/trust/files` keeps a machine's part on disk.
 * @packageDocumentation
 */

// The CA, on every member.
export type { ClusterMachines } from './authority-loop.ts'
export {
  type Admission,
  type AdmissionRequest,
  type ClusterAuthority,
  type ClusterAuthorityOptions,
  createClusterAuthority,
  type TokenOptions,
  type TokenSummary,
} from './cluster-authority.ts'
export type { Keyring } from './keyring.ts'
export { openTrustMember, type TrustMember, type TrustMemberOptions } from './member.ts'
export type { TrustStore } from './records.ts'

// Backups.

export { type ClusterBackup, decodeBackup, type StoreContent } from './backup.ts'
export type { BackupDirectory } from './backup-schedule.ts'

// Joining a machine to the cluster with a token.

export { askJoinEndpoint, checkJoinNetwork, type JoinTarget, joinCluster } from './join-client.ts'
export { type JoinCheck, type JoinMember, type JoinRequest, type JoinResponse, joinUrlBeside } from './join-protocol.ts'
export { createJoinHandler, type JoinHandlerOptions } from './join-server.ts'
export { type JoinToken, readJoinToken } from './token.ts'

// What fleetd runs on each machine: certificate renewal, the authorization of agents, and the status.

export { type AgentAuthorizerOptions, createAgentAuthorizer } from './agent-gate.ts'
export { applyTrustUpdate, type ParsedMachineCredentials, type TrustUpdate } from './machine-trust.ts'
export { createTrustManager, type TrustManager, type TrustManagerOptions } from './trust-manager.ts'
export { type CertificateStatus, readTrustStatus, type TrustStatus } from './trust-status.ts'

// Storage interfaces, audit entries and errors.

export type { TrustAuditEntry } from './audit.ts'
export { TrustError, type TrustErrorCode } from './errors.ts'
export type { LocalAuthority, MachineCredentialStorage, MachineCredentials } from './storage.ts'
