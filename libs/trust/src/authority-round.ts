/** The reconcile round of the machine that has the CA: it publishes CRLs and the trust bundle, renews certificates, and advances a rotation. */

import { isDeepStrictEqual } from 'node:util'
import { trustStoreKeyPaths } from '@cluster/auth'
import type { Key, Kv, KvEntry } from '@cluster/kv'
import { type Certificate, joinPem, type RevocationList } from '@cluster/pki'
import type { Clock, Logger } from '@cluster/prelude'
import type { ClusterAuthority, MachineCertificateReport } from './cluster-authority.ts'

/** The store through which certificates, CRLs and the trust bundle are distributed. */
export type TrustDistributionStore = {
  readonly kv: Kv
  /** The key prefix in the store below which certificates, CRLs and the trust bundle are kept. */
  readonly prefix: Key
  /** Whether a machine is currently in the cluster. Only such machines get renewed certificates. */
  readonly isPresent: (machine: string, signal: AbortSignal) => Promise<boolean>
}

export type CaReconcilerOptions = TrustDistributionStore & {
  readonly authority: ClusterAuthority
  readonly lifetimeMs: number
  readonly clock: Clock
  readonly log: Logger
  readonly signal: AbortSignal
}

/** How often the CA reads which certificates the machines use. During a CA rotation it reads them on every pass. */
const importIntervalMs = 60_000
/**
 * Delay before the next CA rotation step: a machine reports new certificate files shortly before its TLS listeners
 * reload them.
 */
const settleMs = 5000

/** Returns a function that runs one reconcile pass of the CA, given the store's updates and this machine's CRLs. */
export function createCaReconciler(options: CaReconcilerOptions) {
  const { authority, kv, prefix, isPresent, lifetimeMs, clock, log, signal } = options
  const keys = trustStoreKeyPaths(prefix)
  const now = (): Date => new Date(clock.nowMs())
  let reports: ReadonlyMap<string, MachineCertificateReport> = new Map()
  /** Serial numbers of the renewed certificates that were published since the machines' reports were last read. */
  const sent = new Set<string>()
  let importedAtMs = Number.NEGATIVE_INFINITY
  let readySinceMs: number | undefined

  const importReports = async (): Promise<void> => {
    const { entries } = await kv.range(keys.reports, signal)
    reports = await authority.importReports(new Map(entries.map(({ key, value }) => [key.replace(/.*\//, ''), value])))
    sent.clear()
    importedAtMs = clock.monotonicMs()
  }
  const rotate = async (): Promise<void> => {
    const pending = await authority.recordPendingMachines(reports, now())
    readySinceMs = pending.length > 0 ? undefined : (readySinceMs ?? clock.monotonicMs())
    if (readySinceMs === undefined || clock.monotonicMs() - readySinceMs < settleMs) return
    readySinceMs = undefined
    await authority.advanceRotation()
    log.info('the rotation of the authority goes on', { step: (await authority.rotation())?.step ?? 'finished' })
  }

  return async (published: ReadonlyMap<Key, KvEntry>, lists: readonly RevocationList[]): Promise<void> => {
    const publish = async (key: Key, text: string | undefined): Promise<void> => {
      if (text !== undefined && published.get(key)?.value !== text) await kv.put(key, text, { signal })
    }
    const isRotating = (await authority.rotation()) !== undefined
    if (isRotating || clock.monotonicMs() - importedAtMs >= importIntervalMs) await importReports()
    await publish(keys.revocationLists, joinPem(await authority.revocationLists(lists, now())))
    if (isRotating) await rotate()
    await publish(keys.trustBundle, authority.trustBundle())
    for (const { machine, certificate, isRenewal } of await authority.machines()) {
      if (certificate.notAfter < now()) continue
      const renews = authority.needsRenewal(certificate, lifetimeMs, now()) && (await isPresent(machine, signal))
      const latest = renews ? await authority.renew(certificate, lifetimeMs, now()) : certificate
      const { pem, serial } = latest
      if (!(renews || isRenewal) || sent.has(serial) || isEquivalent(latest, reports.get(machine)?.certificate))
        continue
      await publish(keys.certificate(machine), pem)
      sent.add(serial)
    }
  }
}

/**
 * Same issuer and expiry. A machine refuses such a renewal, so the CA must not keep offering it. This happens when the
 * CA's machine renews its own certificate locally and through the store within the same second.
 */
const isEquivalent = (offered: Certificate, held: Certificate | undefined): boolean =>
  held !== undefined && isDeepStrictEqual(offered.issuer, held.issuer) && +offered.notAfter === +held.notAfter
