/** Builds the cluster's CRLs from the revoked keys in the ledger, and waits for their publication. */
import {
  type Authority,
  type Certificate,
  createRevocationList,
  hasIssuerName,
  isCrlIssuedBy,
  type RevocationList,
  readRevocationLists,
} from '@cluster/pki'
import type { Clock } from '@cluster/prelude'
import { type CertificateLedger, certificateKeyId } from './ledger.ts'
import type { MachineCredentialStorage } from './storage.ts'

export type CaWaitOptions = {
  /** The credentials of the machine that has the CA. */
  readonly storage: Pick<MachineCredentialStorage, 'read'>
  readonly timeoutMs: number
  readonly clock: Clock
  readonly signal: AbortSignal
}

/** One CRL per CA. See `ClusterAuthority.revocationLists`. */
export async function buildRevocationLists(
  authorities: readonly Authority[],
  ledger: CertificateLedger,
  published: readonly RevocationList[],
  now: Date,
): Promise<readonly RevocationList[]> {
  const issued = await ledger.issued()
  // A CA that was restored from a backup learns of later revocations from the published CRLs.
  await ledger.revokeKeys(issued.filter(({ serial }) => published.some((list) => list.revoked.has(serial))))
  const revokedKeyIds = await ledger.revokedKeyIds()
  const revoked = issued.filter((one) => one.notAfter > now && revokedKeyIds.has(certificateKeyId(one)))
  const nextListOf = async (authority: Authority): Promise<RevocationList> => {
    const { certificate } = authority
    const previous = published.find((list) => isCrlIssuedBy(list, certificate))
    const added = revoked.filter((one) => hasIssuerName(one, certificate) && previous?.revoked.has(one.serial) !== true)
    if (previous !== undefined && added.length === 0) return previous
    return await createRevocationList(authority, {
      revoked: [...(previous?.revoked ?? []), ...added.map(({ serial }) => [serial, {}] as const)],
      // Valid as long as the CA: updates are pushed, and an expired CRL would halt the cluster while the CA is down.
      lifetimeMs: certificate.notAfter.getTime() - now.getTime(),
      // The time is the CRL number, which must increase even if the previous CRL was made with a clock that was ahead.
      now: new Date(Math.max(now.getTime(), Number(previous?.number ?? 0n) + 1)),
    })
  }
  return await Promise.all(authorities.map(nextListOf))
}

/**
 * Waits until a revoked certificate is on this machine's CRL, which means that the CRL has been published to the cluster.
 *
 * @returns false if that has not happened within the timeout
 */
export async function waitForRevocation(
  { serial, notAfter }: Certificate,
  { storage, timeoutMs, clock, signal }: CaWaitOptions,
): Promise<boolean> {
  const deadlineMs = clock.monotonicMs() + timeoutMs
  // An expired certificate is never put on a CRL.
  while (+notAfter >= clock.nowMs()) {
    if (readRevocationLists(await storage.read('revoked')).some(({ revoked }) => revoked.has(serial))) break
    if (clock.monotonicMs() > deadlineMs) return false
    await clock.sleep(100, signal)
  }
  return true
}
