/**
 * Machine identity for a cluster. Machines join with a token and get a certificate, which is renewed until they are
 * revoked. Every member holds the CA, which can be rotated without downtime and is backed up with the store.
 * @packageDocumentation
 */

export { ageCipher } from './age-cipher.ts'
export { type AgentAuthorizerOptions, createAgentAuthorizer } from './agent-gate.ts'
export { openAgentHistory } from './agent-history.ts'
export type { TrustAuditEntry } from './audit.ts'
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
export {
  type EtcdCredentials,
  etcdDirectoryIn,
  etcdFileIn,
  etcdLoginOf,
  etcdNamespace,
  readEtcdCredentials,
  watermarkFileIn,
  writeEtcdCredentials,
} from './etcd-access.ts'
export { openExternalStore, readRestoredAtMs } from './external-store.ts'
export { readConflicts } from './history-conflicts.ts'
export { createHistoryTransport, historyPath } from './history-exchange.ts'
export { openMemberHistoryFiles, openSeenHistoryFile, openWatermarkFile } from './history-files.ts'
export { askJoinEndpoint, checkJoinNetwork, type JoinTarget, joinCluster, previewJoin } from './join-client.ts'
export type { JoinCheck, JoinMember, JoinPreview, JoinRequest, JoinResponse } from './join-protocol.ts'
export { createJoinHandler, type JoinHandlerOptions } from './join-server.ts'
export { type JoinedAddress, readJoinedAddress } from './joined-address.ts'
export { caCreatedAtMs, type Keyring } from './keyring.ts'
export { addressInCertificate } from './ledger.ts'
export { applyTrustUpdate, type ParsedMachineCredentials, type TrustUpdate } from './machine-trust.ts'
export { openTrustMember, type TrustMember, type TrustMemberOptions } from './member.ts'
export { type FencedStore, openMemberFence } from './member-fence.ts'
export { type MemberPort, memberPorts, siblingUrl } from './member-ports.ts'
export type { TrustStore } from './records.ts'
export type { LocalAuthority, MachineCredentialStorage, MachineCredentials } from './storage.ts'
export { createStoreGuard } from './store-guard.ts'
export { findForkCause, generationOf, judgeStore } from './store-history.ts'
export { type JoinToken, readJoinToken } from './token.ts'
export {
  createBackupDirectory,
  createFileCredentialStorage,
  createMachineCsr,
  createNextMachineCsr,
  foundCluster,
  isTokenForOtherCluster,
  type MachineKey,
  openTrustManager,
  peekMachineCsr,
  peekNextMachineCsr,
  readCaFingerprints,
  readdressMember,
  readLocalKeyring,
  writeMachineCredentials,
} from './trust-directory.ts'
export { createTrustManager, type TrustManager, type TrustManagerOptions } from './trust-manager.ts'
export { resolveTrustDirectoryPaths, type TrustDirectoryPaths } from './trust-paths.ts'
export { checkTrustDirectory, type TrustFileProblem } from './trust-repair.ts'
export { type CertificateStatus, readTrustStatus, type TrustStatus } from './trust-status.ts'
