/**
 * Machine identity for a cluster. Machines join with a token and get a certificate, which is renewed until they are revoked; the
 * CA can be rotated without downtime. `@cluster/trust/files` keeps all of it on disk.
 * @packageDocumentation
 */

// The CA.
export type { AdmissionRequest } from './admission.ts'
export {
  type CaRotationStatus,
  type ClusterAuthority,
  initClusterAuthority,
  loadClusterAuthority,
  type MachineCertificateReport,
} from './cluster-authority.ts'
export type { MachineCertificate } from './ledger.ts'
export { type CaWaitOptions, waitForRevocation } from './revocation.ts'
export { type RotationEvent, rotateClusterAuthority } from './rotation.ts'

// Joining a machine to the cluster with a token.

export { joinCluster } from './join-client.ts'
export type { JoinRequest, JoinResponse } from './join-protocol.ts'
export { createJoinHandler, type JoinHandlerOptions } from './join-server.ts'
export { type JoinToken, readJoinToken } from './token.ts'

// What fleetd runs on each machine: certificate renewal and the authorization of agents.

export { type AgentAuthorizerOptions, createAgentAuthorizer } from './agent-gate.ts'
export type { TrustDistributionStore } from './authority-round.ts'
export {
  type CertificateExpiry,
  type CertificateExpiryOptions,
  listCertificateExpiries,
} from './machine-certificates.ts'
export { applyTrustUpdate, type ParsedMachineCredentials, type TrustUpdate } from './machine-trust.ts'
export { createTrustManager, type TrustManager, type TrustManagerOptions } from './trust-manager.ts'

// Storage interfaces, audit entries and errors.

export type { TrustAuditEntry } from './audit.ts'
export { TrustError, type TrustErrorCode } from './errors.ts'
export type { AuthorityStorage, MachineCredentialStorage, MachineCredentials, StorageDirectory } from './storage.ts'
