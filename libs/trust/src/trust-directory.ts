/** Storage on disk: a directory with the machine's key and credentials, and on one machine the cluster's CA. */

import { existsSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { ensureDirectory, writeFileAtomic } from '@cluster/fs'
import {
  createCsr,
  createKey,
  readCertificate,
  readCertificateRole,
  readCertificates,
  readKey,
  renderKey,
} from '@cluster/pki'
import { DepotFiles } from '@cluster/pki/files'
import { type ClusterAuthority, initClusterAuthority, loadClusterAuthority } from './cluster-authority.ts'
import { TrustError } from './errors.ts'
import { readMachineCredentials } from './machine-trust.ts'
import type { AuthorityStorage, MachineCredentialStorage, MachineCredentials } from './storage.ts'
import type { JoinToken } from './token.ts'
import { createTrustManager, type TrustManager, type TrustManagerOptions } from './trust-manager.ts'

/** The paths in a trust directory. */
export type TrustDirectoryPaths = {
  readonly certFile: string
  readonly keyFile: string
  readonly caFile: string
  readonly crlFile: string
  /** The directory of the cluster's CA. It exists on one machine only. */
  readonly authority: string
}

/** The paths in the trust directory `directory`. */
export const resolveTrustDirectoryPaths = (directory: string): TrustDirectoryPaths => ({
  certFile: join(directory, 'machine.crt'),
  keyFile: join(directory, 'machine.key'),
  caFile: join(directory, 'ca.crt'),
  crlFile: join(directory, 'ca.crl'),
  authority: join(directory, 'authority'),
})

/** The `MachineCredentialStorage` that is backed by these files. */
export function createFileCredentialStorage(files: TrustDirectoryPaths): MachineCredentialStorage {
  const paths = { certificate: files.certFile, authorities: files.caFile, revoked: files.crlFile }
  return {
    read: (part) => readFile(paths[part], 'utf8'),
    write: (part, pem) => writeFileAtomic(paths[part], pem, { mode: 0o644 }),
  }
}

const authorityStorageIn = (directory: string): AuthorityStorage => ({
  root: new DepotFiles(directory),
  issued: new DepotFiles(join(directory, 'issued')),
  revoked: new DepotFiles(join(directory, 'revoked')),
})

/** Creates the CA of a new cluster. The parent directory must exist. @throws `pki/exists`, `pki/not-found` */
export const createClusterAuthority = (directory: string): Promise<ClusterAuthority> =>
  initClusterAuthority(authorityStorageIn(directory))

/** Opens an existing CA. @throws `pki/not-found`, `pki/unsafe-mode` */
export const openClusterAuthority = (directory: string): Promise<ClusterAuthority> =>
  loadClusterAuthority(authorityStorageIn(directory))

/** Returns the machine's private key and a certificate request for it, both in PEM. The key is created if it does not exist. */
export async function createMachineCsr(machine: string, { keyFile }: TrustDirectoryPaths) {
  ensureDirectory(dirname(keyFile), 0o700)
  if (!existsSync(keyFile)) await writeFileAtomic(keyFile, renderKey(await createKey()), { mode: 0o600 })
  const keyText = await readFile(keyFile, 'utf8')
  const { pem } = await createCsr({ subject: machine, key: await readKey(keyText) })
  return { keyText, request: pem }
}

/** Stores the credentials that a machine received when it joined. */
export async function writeMachineCredentials(
  files: TrustDirectoryPaths,
  credentials: MachineCredentials,
): Promise<void> {
  const { certificate, authorities, revoked } = credentials
  const storage = createFileCredentialStorage(files)
  await storage.write('authorities', authorities)
  await storage.write('revoked', revoked)
  // The CAs are appended, because joining machines compare their fingerprints with the token.
  await storage.write('certificate', certificate + authorities)
}

/**
 * Whether a token belongs to a different cluster than this machine. A rotation waits for every machine with a valid certificate,
 * so an unknown CA can be the cluster's new one only if this machine's certificate has expired.
 */
export async function isTokenForOtherCluster(
  { keyFile, certFile, caFile, authority }: TrustDirectoryPaths,
  { fingerprint }: JoinToken,
  nowMs: number,
): Promise<boolean> {
  if (![keyFile, certFile, caFile].every(existsSync)) return false
  if (readCertificates(await readFile(caFile)).some((one) => one.fingerprint === fingerprint)) return false
  return existsSync(authority) || +readCertificate(await readFile(certFile)).notAfter > nowMs
}

/**
 * Checks a trust directory, and returns its trust manager, with the CA if the directory has one.
 *
 * @throws `trust/not-joined`, `trust/foreign-authority`; PkiError for files that cannot be used
 */
export async function openTrustManager(
  directory: string,
  options: Omit<TrustManagerOptions, 'storage' | 'authority'>,
): Promise<TrustManager> {
  const files = resolveTrustDirectoryPaths(directory)
  if (!existsSync(files.certFile)) {
    throw new TrustError('trust/not-joined', `trust_dir: there is no ${files.certFile}`, {
      hint: 'run "fleetctl cluster init" on the first machine of a cluster, and "fleetctl cluster join" on the others',
    })
  }
  const storage = createFileCredentialStorage(files)
  const { certificate, authorities } = await readMachineCredentials(storage)
  const holder = readCertificateRole(certificate)?.holder
  if (holder !== options.machine) {
    const message = `${files.certFile} is for machine ${holder}, and this is ${options.machine}`
    const hint = 'was the disk copied? Delete trust_dir, and join the cluster again'
    throw new TrustError('trust/not-joined', message, { hint })
  }
  const authority = existsSync(files.authority) ? await openClusterAuthority(files.authority) : undefined
  if (authority !== undefined && !authorities.some(({ pem }) => pem === authority.certificate.pem)) {
    throw new TrustError('trust/foreign-authority', `${files.authority} is not the authority of this cluster`, {
      hint: 'use a copy that was made after the last "fleetctl cluster rotate-ca", or remove the folder',
    })
  }
  return await createTrustManager({ ...options, storage, authority })
}
