/**
 * The cluster's CA and a machine's credentials on disk, in the layout of fleetd's `trust_dir`. The main entry of
 * `@cluster/trust` touches no file.
 * @packageDocumentation
 */
export {
  createClusterAuthority,
  createFileCredentialStorage,
  createMachineCsr,
  isTokenForOtherCluster,
  openClusterAuthority,
  openTrustManager,
  resolveTrustDirectoryPaths,
  type TrustDirectoryPaths,
  writeMachineCredentials,
} from './trust-directory.ts'
