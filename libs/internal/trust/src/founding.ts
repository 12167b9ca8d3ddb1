/** The first member of a cluster, new or restored. It issues its own certificate, because there is no store yet. */
import type { KeyObject } from 'node:crypto'
import { createCsr, type RevocationList } from '@cluster/pki'
import { joinPem } from '@cluster/pki/internal'
import type { ClusterMachines } from './authority-loop.ts'
import { revokedRecord, withExposedCa } from './cluster-authority.ts'
import { issueForRequest, issueRevocationLists } from './issue.ts'
import { type Keyring, sealKeyring } from './keyring.ts'
import { emptyRecord, withCertificate } from './ledger.ts'
import { readMachineCredentials, readMachineKey, saveAuthority } from './machine-trust.ts'
import { type CaRecord, caRecordName, createTrustTables, type TrustStore } from './records.ts'
import type { MachineCredentialStorage, MachineCredentials } from './storage.ts'

export type Founder = {
  readonly machine: string
  readonly address: string
  /** The machine's private key. */
  readonly key: KeyObject
  readonly nowMs: number
}

/** The lifetime of the first certificate. The CA replaces it at once by one with the configured lifetime. */
const firstLifetimeMs = 30 * 24 * 3_600_000

/** The credentials of the first member, and its copy of the CA. */
export async function issueFounderCredentials(
  keyring: Keyring,
  known: readonly RevocationList[],
  { machine, address, key, nowMs }: Founder,
): Promise<MachineCredentials & { readonly ca: CaRecord }> {
  const request = await createCsr({ subject: machine, key })
  const time = { nowMs, lifetimeMs: firstLifetimeMs }
  const { certificate } = await issueForRequest(keyring, request, { machine, role: 'member', address }, time)
  return {
    certificate: certificate.pem,
    authorities: joinPem(keyring.authorities.map((one) => one.certificate)),
    revoked: joinPem(await issueRevocationLists(keyring, [], known, nowMs)),
    ca: await sealKeyring(keyring, [key]),
  }
}

export type RestoreOptions = TrustStore &
  Pick<ClusterMachines, 'removeLeftovers' | 'prepareRestoredRegistry'> & {
    readonly machine: string
    readonly hostName: string
    readonly storage: MachineCredentialStorage
    readonly nowMs: number
  }

/**
 * At the first start after a restore, revokes the former members, and gives this machine the place of one of them. Their
 * IDs, labels and units wait for successors. Does nothing at other starts, and can be repeated after a crash.
 */
export async function finishRestore(options: RestoreOptions, signal: AbortSignal): Promise<void> {
  const { kv, machine, hostName, storage, removeLeftovers, nowMs } = options
  const local = await storage.readAuthority()
  if (local?.isRestored !== true) return
  const machineKey = await readMachineKey(storage)
  const tables = createTrustTables(options)
  const { certificate, authorities } = await readMachineCredentials(storage)
  const ca = authorities[local.ca.signer] ?? certificate
  for (const [id, { current }] of await tables.machines.list(signal)) {
    if (id === machine) await removeLeftovers(id, { keep: 'identity', address: current?.address ?? '' }, signal)
    else if (current?.role === 'member')
      await tables.machines.update(id, (old) => old && revokedRecord(withExposedCa(old, local.ca), 'identity'))
  }
  await options.prepareRestoredRegistry?.(signal)
  const holder = { role: 'member', hostName, joinedAtMs: nowMs } as const
  await tables.machines.update(machine, (old = emptyRecord) =>
    withCertificate({ ...withExposedCa(old, local.ca), cleanup: undefined }, holder, {
      certificate,
      ca,
      nowMs: 0,
      lifetimeMs: 0,
    }),
  )
  await tables.members.delete(machine, signal)
  await kv.delete(tables.keys.certificate(machine), { signal })
  for (const id of (await tables.tokens.list(signal)).keys()) await tables.tokens.delete(id, signal)
  await tables.ca.update(caRecordName, () => local.ca, { signal })
  await saveAuthority(storage, { ca: local.ca }, machineKey)
}
