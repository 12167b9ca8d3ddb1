/** Storage on disk: a directory with the machine's key and credentials, and on a member its copy of the CA. */

import { existsSync } from 'node:fs'
import { readdir, readFile, rename, rm, statfs } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { ensureDirectoryAsync, isAtomicWriteTempName, writeFileAtomic } from '@cluster/fs'
import { createCsr, createKey, readKey, renderKey } from '@cluster/pki'
import { joinPem, parsingFile, readCertificateRole, readCertificates, readPkiFile } from '@cluster/pki/internal'
import { isClusterError } from '@cluster/prelude'
import type { ClusterBackup } from './backup.ts'
import type { BackupDirectory } from './backup-schedule.ts'
import { mergeCaHistories } from './ca-history.ts'
import { TrustError } from './errors.ts'
import { type Founder, issueFounderCredentials } from './founding.ts'
import { issueInterim } from './issue.ts'
import { createKeyring, type Keyring, openKeyring } from './keyring.ts'
import { readMachineCredentials, readMachineKey } from './machine-trust.ts'
import { parseRecord } from './records.ts'
import { localAuthoritySchema, type MachineCredentialStorage, type MachineCredentials } from './storage.ts'
import type { JoinToken } from './token.ts'
import { parsePemOrEmpty } from './trust-bundle.ts'
import { withTrustLock } from './trust-lock.ts'
import { createTrustManager, type TrustManager, type TrustManagerOptions } from './trust-manager.ts'
import { resolveTrustDirectoryPaths, type TrustDirectoryPaths } from './trust-paths.ts'
import { copyPathOf, repairTrustDirectory, writeWithCopy } from './trust-repair.ts'

const writeSecret = (path: string, content: string | AsyncIterable<Uint8Array>) =>
  writeFileAtomic(path, content, { mode: 0o600, fsync: true })

const writePublic = (path: string, text: string) => writeFileAtomic(path, text, { mode: 0o644, fsync: true })

const writeCaHistory = ({ caHistoryFile }: TrustDirectoryPaths, history: readonly string[]) =>
  writePublic(caHistoryFile, history.map((fingerprint) => `${fingerprint}\n`).join(''))

const fingerprintsIn = (pem: string): readonly string[] =>
  parsePemOrEmpty(readCertificates, pem).map(({ fingerprint }) => fingerprint)

/**
 * The fingerprints of the CAs that a machine trusts, and of all that its cluster has had, which includes those. A file that
 * is missing or cannot be read has none.
 */
export async function readCaFingerprints(
  files: TrustDirectoryPaths,
): Promise<{ readonly trusted: readonly string[]; readonly history: readonly string[] }> {
  const read = (path: string): Promise<string> => readFile(path, 'utf8').catch(() => '')
  const trusted = fingerprintsIn(await read(files.caFile))
  const saved = (await read(files.caHistoryFile)).match(/^[0-9a-f]{64}$/gm) ?? []
  return { trusted, history: mergeCaHistories(saved, trusted) }
}

/** The `MachineCredentialStorage` that is backed by these files. */
export function createFileCredentialStorage(files: TrustDirectoryPaths): MachineCredentialStorage {
  const { authorityFile } = files
  const readCaHistory = async () => (await readCaFingerprints(files)).history
  const paths = { certificate: files.certFile, authorities: files.caFile, revoked: files.crlFile, key: files.keyFile }
  return {
    read: (part) => readFile(paths[part], 'utf8'),
    pathOf: (part) => paths[part],
    async write(part, pem) {
      // First, so that no crash loses the fingerprint of a CA that is dropped.
      if (part === 'authorities' && existsSync(files.caFile)) await writeCaHistory(files, await readCaHistory())
      await writeWithCopy(paths[part], pem)
    },
    withLock: (work) => withTrustLock(files, work),
    readCaHistory,
    readAuthority: async () =>
      existsSync(authorityFile) ? parseRecord(localAuthoritySchema, await readFile(authorityFile, 'utf8')) : undefined,
    writeAuthority: (authority) => writeSecret(authorityFile, JSON.stringify(authority)),
  }
}

/** A machine's private key and a certificate request for it, both in PEM. */
export type MachineKey = { readonly keyFile: string; readonly keyText: string; readonly request: string }

async function openKeyFile(machine: string, keyFile: string): Promise<MachineKey> {
  await ensureDirectoryAsync(dirname(keyFile), 0o700)
  if (!existsSync(keyFile)) await writeSecret(keyFile, renderKey(await createKey()))
  return await peekKeyFile(machine, keyFile)
}

async function peekKeyFile(machine: string, keyFile: string): Promise<MachineKey> {
  const keyText = existsSync(keyFile) ? await readFile(keyFile, 'utf8') : renderKey(await createKey())
  return {
    keyFile,
    keyText,
    request: (await createCsr({ subject: machine, key: await parsingFile(keyFile, () => readKey(keyText)) })).pem,
  }
}

/** The machine's key, which is created if it does not exist. For a damaged one, this is `createNextMachineCsr`. */
export const createMachineCsr = (machine: string, files: TrustDirectoryPaths): Promise<MachineKey> =>
  openKeyFile(machine, files.keyFile).catch(ifDamaged(() => createNextMachineCsr(machine, files)))

const ifDamaged = (next: () => Promise<MachineKey>) => (error: unknown) =>
  isClusterError(error, 'pki/malformed') ? next() : Promise.reject(error)

/** A key to replace the machine's key. It is kept beside that until `writeMachineCredentials`, so a retry uses the same. */
export const createNextMachineCsr = (machine: string, { keyFile }: TrustDirectoryPaths): Promise<MachineKey> =>
  openKeyFile(machine, `${keyFile}.next`)

/** As `createMachineCsr`, but a key that does not exist is made in memory only. */
export const peekMachineCsr = (machine: string, files: TrustDirectoryPaths): Promise<MachineKey> =>
  peekKeyFile(machine, files.keyFile).catch(ifDamaged(() => peekNextMachineCsr(machine, files)))

/** As `createNextMachineCsr`, but a key that does not exist is made in memory only. */
export const peekNextMachineCsr = (machine: string, { keyFile }: TrustDirectoryPaths): Promise<MachineKey> =>
  peekKeyFile(machine, `${keyFile}.next`)

/**
 * Stores the credentials that a machine received for a key, and the fingerprints of the cluster's former CAs.
 *
 * @throws `trust/locked`
 */
export async function writeMachineCredentials(
  files: TrustDirectoryPaths,
  credentials: MachineCredentials & Partial<Pick<ClusterBackup, 'caHistory'>>,
  key: Pick<MachineKey, 'keyFile'> = files,
): Promise<void> {
  await withTrustLock(files, () => replaceCredentials(files, credentials, key))
}

/** The caller holds the lock. */
async function replaceCredentials(
  files: TrustDirectoryPaths,
  { certificate, authorities, revoked, caHistory = [] }: MachineCredentials & Partial<Pick<ClusterBackup, 'caHistory'>>,
  { keyFile }: Pick<MachineKey, 'keyFile'>,
): Promise<void> {
  const storage = createFileCredentialStorage(files)
  const own = (await readCaFingerprints(files)).history
  const given = [...caHistory, ...fingerprintsIn(authorities)]
  await storage.write('authorities', authorities)
  // A machine that moves to another cluster forgets the CAs of the one that it leaves.
  await writeCaHistory(files, mergeCaHistories(given.some((one) => own.includes(one)) ? own : [], given))
  await storage.write('revoked', revoked)
  // The CAs are appended, because joining machines compare their fingerprints with the token.
  await storage.write('certificate', certificate + authorities)
  if (keyFile === files.keyFile) return
  await rm(files.authorityFile, { force: true })
  await rename(keyFile, files.keyFile)
}

/**
 * Makes a machine the first member of a cluster: of a new one, or of the one in a backup. It gets a new key, its
 * certificate, and a copy of the CA, which its fleetd puts into the store.
 *
 * @throws `trust/locked`
 */
export async function foundCluster(
  files: TrustDirectoryPaths,
  founder: Omit<Founder, 'key'>,
  backup?: Pick<ClusterBackup, 'keyring' | 'revocationLists' | 'caHistory'>,
): Promise<void> {
  const next = await createNextMachineCsr(founder.machine, files)
  const keyring = backup?.keyring ?? (await createKeyring(new Date(founder.nowMs)))
  const key = await readKey(next.keyText)
  const { ca, ...credentials } = await issueFounderCredentials(keyring, backup?.revocationLists ?? [], {
    ...founder,
    key,
  })
  await withTrustLock(files, async () => {
    await replaceCredentials(files, { ...credentials, caHistory: backup?.caHistory ?? [] }, next)
    await createFileCredentialStorage(files).writeAuthority(backup === undefined ? { ca } : { ca, isRestored: true })
  })
}

/** The CA in a member's trust directory. Undefined on an agent, and on a member that has never reached the store. */
export async function readLocalKeyring(files: TrustDirectoryPaths): Promise<Keyring | undefined> {
  const storage = createFileCredentialStorage(files)
  const local = await storage.readAuthority()
  return local && (await openKeyring(local.ca, await readMachineKey(storage)))
}

/** Gives a member a certificate for a new address, without the store. @throws `trust/no-key`, `trust/locked` */
export async function readdressMember(files: TrustDirectoryPaths, address: string, nowMs: number): Promise<void> {
  const storage = createFileCredentialStorage(files)
  await withTrustLock(files, async () => {
    const keyring = await readLocalKeyring(files)
    const { certificate, authorities } = await readMachineCredentials(storage)
    const lifetimeMs = Math.max(+certificate.notAfter - nowMs, 24 * 3_600_000)
    const interim = keyring && (await issueInterim(keyring, certificate, { nowMs, lifetimeMs }, address))
    if (interim === undefined) {
      const hint =
        'run "fleetctl token create --store" on another member, and paste the line that it prints on this machine'
      throw new TrustError('trust/no-key', `${files.authorityFile} does not have the key of the cluster's CA`, { hint })
    }
    await storage.write('certificate', joinPem([interim, ...authorities]))
  })
}

/**
 * Whether a token belongs to a different cluster than this machine. A rotation waits for every machine with a valid
 * certificate, and a restore brings back a CA from the machine's history. So an unknown CA can be the cluster's new one
 * only if this machine's certificate has expired, or is an interim one.
 */
export async function isTokenForOtherCluster(
  files: TrustDirectoryPaths,
  { fingerprints }: Pick<JoinToken, 'fingerprints'>,
  nowMs: number,
): Promise<boolean> {
  const { keyFile, certFile, caFile } = files
  // A machine whose files are damaged joins again to get new ones.
  const read = (path: string) => readPkiFile(path, readCertificates).catch(() => [])
  const [[certificate], authorities] = [await read(certFile), await read(caFile)]
  if (!existsSync(keyFile) || certificate === undefined || authorities.length === 0) return false
  if ((await readCaFingerprints(files)).history.some((one) => fingerprints.includes(one))) return false
  if ((await createFileCredentialStorage(files).readAuthority())?.isInterim) return false
  return +certificate.notAfter > nowMs
}

/**
 * Checks a trust directory, mends what it can, and returns its trust manager. With `address`, a member whose certificate
 * and its copy are damaged issues itself one for that address.
 *
 * @throws `trust/not-joined`, `trust/damaged-file`, `trust/locked`
 */
export async function openTrustManager(
  directory: string,
  options: Omit<TrustManagerOptions, 'storage' | 'repair'> & { readonly address?: string | undefined },
): Promise<TrustManager> {
  const files = resolveTrustDirectoryPaths(directory)
  if (![files.certFile, copyPathOf(files.certFile), files.authorityFile].some(existsSync)) {
    throw new TrustError('trust/not-joined', `trust_dir: there is no ${files.certFile}`, {
      hint: 'if this machine has lost its files, run "fleetctl machine replace MACHINE" on a member, and paste its line here. For a new cluster, run "fleetctl cluster init" on the first machine, and "fleetctl cluster join" on the others',
    })
  }
  const repair = () => repairTrustDirectory(files, { ...options, nowMs: options.clock.nowMs() })
  await repair()
  const storage = createFileCredentialStorage(files)
  const holder = readCertificateRole((await readMachineCredentials(storage)).certificate)?.holder
  if (holder !== options.machine) {
    const message = `${files.certFile} is for machine ${holder}, and this is ${options.machine}`
    const hint =
      `if only /etc/machine-id has changed, set machine_id = ${holder} in fleet.conf. ` +
      'If the disk was copied from another machine, paste the output of "fleetctl token create" here to join as a new one'
    throw new TrustError('trust/not-joined', message, { hint })
  }
  return await createTrustManager({ ...options, storage, repair })
}

/** A backup leaves this much room, which the store's log needs if it is on the same file system. */
const reserveBytes = 48 * 2 ** 20

/** The size of a backup is not known in advance, so the free space is checked before each chunk. */
async function* whileSpaceIsFree(directory: string, content: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  let writtenBytes = 0
  for await (const chunk of content) {
    const { bavail, bsize } = await statfs(directory)
    if (bavail * bsize < chunk.length + reserveBytes) {
      const freeMiB = Math.floor((bavail * bsize + writtenBytes) / 2 ** 20)
      throw new TrustError('trust/backup-failed', `${directory} has only ${freeMiB} MiB free`)
    }
    writtenBytes += chunk.length
    yield chunk
  }
}

/** The `BackupDirectory` at `directory`, which is created at the first write and readable only by its owner. */
export const createBackupDirectory = (directory: string): BackupDirectory => ({
  list: async () => (existsSync(directory) ? await readdir(directory) : []),
  async write(name, content) {
    await ensureDirectoryAsync(directory, 0o700)
    for (const left of (await readdir(directory)).filter(isAtomicWriteTempName)) await rm(join(directory, left))
    await writeSecret(join(directory, name), whileSpaceIsFree(directory, content))
    return join(directory, name)
  },
  remove: (name) => rm(join(directory, name), { force: true }),
})
