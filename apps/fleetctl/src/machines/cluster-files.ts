/** What a machine of a cluster has on its disk: its key and certificates, and on one machine the authority. */
import { existsSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { FlagValues } from '@cluster/cli'
import { ensureDirectory, writeFileAtomic } from '@cluster/fs'
import {
  type ClusterAuthority,
  createKey,
  createRequest,
  type JoinToken,
  type MachineFiles,
  machineFilesIn,
  openClusterAuthority,
  readCertificate,
  readCertificates,
  readKey,
  renderKey,
} from '@cluster/pki'
import type { Context } from '../context.ts'
import { SettingsError } from '../print/failure.ts'

export type ClusterFolders = MachineFiles & {
  readonly trust: string
  readonly store: string
  readonly auditLog: string
}

export function foldersOf(flags: FlagValues): ClusterFolders {
  const trust = join(flags.text('dir'), 'trust')
  return {
    ...machineFilesIn(trust),
    trust,
    store: join(flags.text('dir'), 'store'),
    auditLog: join(flags.text('dir'), 'audit.log'),
  }
}

/** The key of this machine, made if there is none, and a request for its certificate. */
export async function requestFor(
  machine: string,
  { trust, keyFile }: ClusterFolders,
): Promise<{ readonly keyText: string; readonly request: string }> {
  ensureDirectory(trust, 0o700)
  if (!existsSync(keyFile)) await writeFileAtomic(keyFile, renderKey(await createKey()), { mode: 0o600 })
  const keyText = await readFile(keyFile, 'utf8')
  return { keyText, request: (await createRequest({ subject: machine, key: await readKey(keyText) })).pem }
}

export async function writeCertificates(
  { certFile, caFile, crlFile }: ClusterFolders,
  texts: { readonly certificate: string; readonly authorities: string; readonly revoked: string },
): Promise<void> {
  await writeFileAtomic(caFile, texts.authorities, { mode: 0o644 })
  await writeFileAtomic(crlFile, texts.revoked, { mode: 0o644 })
  // Machines that join see the authority in it.
  await writeFileAtomic(certFile, texts.certificate + texts.authorities, { mode: 0o644 })
}

/**
 * Whether a token is of another cluster than this machine. A cluster that replaces its authority waits for each machine with
 * a good certificate, so only one without it can have missed the new authority.
 */
export async function isOfAnotherCluster(
  { keyFile, certFile, caFile, authority }: MachineFiles,
  { fingerprint }: JoinToken,
  nowMs: number,
): Promise<boolean> {
  if (![keyFile, certFile, caFile].every(existsSync)) return false
  if (readCertificates(await readFile(caFile)).some((one) => one.fingerprint === fingerprint)) return false
  return existsSync(authority) || +readCertificate(await readFile(certFile)).notAfter > nowMs
}

/** @throws SettingsError when another machine has it */
export async function openAuthorityHere({ authority }: ClusterFolders): Promise<ClusterAuthority> {
  if (!existsSync(authority))
    throw new SettingsError('fleetctl/invalid-settings', `there is no ${authority}`, {
      hint: 'use the machine on which "fleetctl cluster init" was run, as root',
    })
  return await openClusterAuthority(authority)
}

/** @throws SettingsError */
export async function machineIdOf({ host }: Context, flags: FlagValues): Promise<string> {
  const id = flags.text('machine-id') || ((await host.machineId()) ?? '')
  if (/^[0-9a-f]{32}$/.test(id)) return id
  throw new SettingsError('fleetctl/invalid-settings', `"${id}" is not the ID of a machine`, {
    hint: 'it has 32 hex digits, as in /etc/machine-id; or give --machine-id as fleetd has it',
  })
}

/** What went wrong, with the remedy if somebody else than root has tried. */
export function forRoot(error: unknown): unknown {
  if (!(error instanceof Error && 'code' in error && error.code === 'EACCES')) return error
  return new SettingsError('fleetctl/invalid-settings', error.message, { hint: 'run this command as root' })
}
