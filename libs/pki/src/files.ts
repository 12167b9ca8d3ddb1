/**
 * A certificate authority on disk, in the file layout of etcd-ca. The main entry of `@cluster/pki` touches no file.
 * @packageDocumentation
 */
export { Depot, type DepotEntry, type Passphrase, type RotationState } from './depot.ts'
export { DepotFiles } from './depot-files.ts'
