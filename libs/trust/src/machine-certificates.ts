/** The expiry dates of all machines' certificates, for status displays. */

import { trustStoreKeyPaths } from '@cluster/auth'
import { type Certificate, hasIssuerName, readCertificates } from '@cluster/pki'
import type { Clock } from '@cluster/prelude'
import type { TrustDistributionStore } from './authority-round.ts'
import { readMachineCredentials } from './machine-trust.ts'
import type { MachineCredentialStorage } from './storage.ts'
import { parsePemOrEmpty } from './trust-bundle.ts'

/** When a machine's certificate expires (ISO 8601), and whether it should have been renewed by now. */
export type CertificateExpiry = { readonly machineId: string; readonly notAfter: string; readonly isOverdue: boolean }

export type CertificateExpiryOptions = Pick<TrustDistributionStore, 'kv' | 'prefix'> & {
  /** The ID and the credentials of this machine. */
  readonly machine: string
  readonly storage: MachineCredentialStorage
  /** The lifetime of new certificates. */
  readonly lifetimeMs: number
  readonly clock: Clock
}

/** Lists the certificates that machines have reported, except those that are revoked or whose CA is no longer trusted. */
export async function listCertificateExpiries(
  { kv, prefix, machine, storage, lifetimeMs, clock }: CertificateExpiryOptions,
  signal: AbortSignal,
): Promise<readonly CertificateExpiry[]> {
  const { reports } = trustStoreKeyPaths(prefix)
  const { entries } = await kv.range(reports, signal)
  const { certificate: own, authorities, revocationLists } = await readMachineCredentials(storage)
  const texts = new Map(entries.map(({ key, value }) => [key.slice(reports.length + 1), value]))
  texts.set(machine, own.pem)
  // Check the issuer too: after a CA rotation the old CRL is gone, so its revoked certificates would look valid.
  const isTrusted = (one: Certificate): boolean =>
    authorities.some((authority) => hasIssuerName(one, authority)) &&
    !revocationLists.some(({ revoked }) => revoked.has(one.serial))
  return [...texts].flatMap(([machineId, text]) => {
    const [certificate] = parsePemOrEmpty(readCertificates, text)
    if (certificate === undefined || !isTrusted(certificate)) return []
    const { notAfter } = certificate
    // Renewal begins when a third of the lifetime is left, so less than a quarter left means that it failed.
    return [{ machineId, notAfter: notAfter.toISOString(), isOverdue: +notAfter - clock.nowMs() < lifetimeMs / 4 }]
  })
}
