/**
 * A machine's credentials, a member's copy of the CA, and its backups on disk, in the layout of fleetd's `trust_dir`. The
 * main entry of `@cluster/trust` touches no file.
 * @packageDocumentation
 */
export { type JoinedAddress, readJoinedAddress } from './joined-address.ts'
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
export { resolveTrustDirectoryPaths, type TrustDirectoryPaths } from './trust-paths.ts'
export { checkTrustDirectory, type TrustFileProblem } from './trust-repair.ts'
