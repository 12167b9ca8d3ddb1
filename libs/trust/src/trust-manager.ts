/**
 * Keeps the credentials of one machine current. Renewed certificates, CRLs and the trust bundle arrive through the store: they
 * are public, and the machine accepts only what the CA has signed. On the machine that has the CA, this loop also publishes them.
 */

import { trustStoreKeyPaths } from '@cluster/auth'
import { follow, type Key, type KvEntry } from '@cluster/kv'
import { isIssuedBy, joinPem } from '@cluster/pki'
import { type Clock, createTrigger, describeError, isClusterError, type Logger, type Random } from '@cluster/prelude'
import { createCaReconciler, type TrustDistributionStore } from './authority-round.ts'
import type { ClusterAuthority } from './cluster-authority.ts'
import {
  applyTrustUpdate,
  type ParsedMachineCredentials,
  readMachineCredentials,
  type TrustUpdate,
} from './machine-trust.ts'
import type { MachineCredentialStorage } from './storage.ts'

/** Interval of the CA's reconcile loop, and of retries. Short enough to lock out a revoked machine within 5 seconds. */
const busyIntervalMs = 1000
/** Loop interval on machines without the CA. It only drives the expiry warning: store updates wake them at once. */
const idleIntervalMs = 60_000

export type TrustManagerOptions = {
  readonly machine: string
  readonly storage: MachineCredentialStorage
  /** Undefined if another machine has the CA. */
  readonly authority: ClusterAuthority | undefined
  /** The lifetime of new certificates. */
  readonly lifetimeMs: number
  readonly clock: Clock
  readonly random: Random
  readonly log: Logger
}

/** The renewal loop of one machine. */
export type TrustManager = Pick<TrustManagerOptions, 'storage' | 'authority'> & {
  /**
   * Renews the CA machine's own certificate, without the store, until `storeOpened` settles. The store may wait for members
   * that must join again, and they need a join endpoint with a valid certificate.
   */
  readonly renewUntil: (storeOpened: Promise<unknown>) => Promise<void>
  /** Keeps the credentials current until the signal fires. */
  readonly run: (store: TrustDistributionStore, signal: AbortSignal) => Promise<void>
}

/** On the machine that has the CA, this renews the machine's own certificate first if that is due. @throws `pki/malformed` */
export async function createTrustManager(options: TrustManagerOptions): Promise<TrustManager> {
  const { machine, storage, authority, lifetimeMs, clock, random, log } = options
  const now = (): Date => new Date(clock.nowMs())
  const warnOfExpiry = createExpiryWarning(clock, log)

  /** Reread the credential files each time, because "fleetctl cluster join" also writes them. */
  const apply = async (update: TrustUpdate): Promise<ParsedMachineCredentials> => {
    const held = await readMachineCredentials(storage)
    // The CA's machine renews locally: after a long downtime, the store would refuse its expired certificate.
    const own = authority?.needsRenewal(held.certificate, lifetimeMs, now())
      ? { certificate: (await authority.renew(held.certificate, lifetimeMs, now())).pem }
      : {}
    const next = applyTrustUpdate(held, { ...update, ...own }, now())
    await writeChanges(storage, held, next, log)
    warnOfExpiry(next)
    return next
  }
  await apply({})

  let lastFailure = ''
  const attempt = async (work: () => Promise<unknown>): Promise<void> => {
    try {
      await work()
      lastFailure = ''
    } catch (error) {
      const reason = describeError(error).join(': ')
      // The machine's heartbeat already logs store outages.
      const isStoreError = isClusterError(error) && error.code.startsWith('kv/')
      if (!isStoreError && reason !== lastFailure)
        log.warn('certificates are not kept current; trying again', { reason })
      lastFailure = reason
    }
  }

  return {
    storage,
    authority,
    async renewUntil(storeOpened) {
      const done = new AbortController()
      void Promise.allSettled([storeOpened]).then(() => done.abort())
      while (!done.signal.aborted) {
        await attempt(() => apply({}))
        await clock.sleep(busyIntervalMs, done.signal)
      }
    },
    async run(store, signal) {
      const { kv } = store
      const keys = trustStoreKeyPaths(store.prefix)
      const authorityRound = authority && createCaReconciler({ ...store, authority, lifetimeMs, clock, log, signal })
      const trigger = createTrigger(clock)
      /**
       * The CA's updates in the store; undefined until first read. The CA must not publish before that: there may be a
       * newer CRL.
       */
      let published: ReadonlyMap<Key, KvEntry> | undefined
      let lastReport = ''

      const round = async (updates: typeof published): Promise<void> => {
        const offer = updates?.get(keys.certificate(machine))
        const held = await apply({
          certificate: offer?.value,
          trustBundle: updates?.get(keys.trustBundle)?.value,
          revocationLists: updates?.get(keys.revocationLists)?.value,
        })
        if (updates === undefined) return
        const report = joinPem([held.certificate, ...held.authorities])
        if (report !== lastReport) await kv.put(keys.report(machine), report, { signal })
        lastReport = report
        if (offer !== undefined) await kv.delete(offer.key, { onlyIf: { kind: 'value', value: offer.value }, signal })
        await authorityRound?.(updates, held.revocationLists)
      }
      const reconcile = async (): Promise<void> => {
        while (!signal.aborted) {
          await attempt(() => round(published && new Map(published)))
          const isIdle = authorityRound === undefined && lastFailure === ''
          await trigger.wait(isIdle ? idleIntervalMs : busyIntervalMs, signal)
        }
      }
      const watchUpdates = async (): Promise<void> => {
        const relevant = [keys.revocationLists, keys.trustBundle, keys.certificate(machine)]
        for await (const update of follow(kv, keys.updates, { signal, clock, random, log })) {
          if (update.kind !== 'view') continue
          published = update.entries
          // Publish this machine's certificates again after a resync: the store may be restored from a backup.
          if (update.resync) lastReport = ''
          if (update.resync || relevant.some((key) => update.changedKeys.has(key))) trigger.notify()
        }
      }
      await Promise.all([watchUpdates(), reconcile()])
    },
  }
}

/** Writes certificate, CAs and CRLs in an order that keeps them consistent if listeners reload or power fails. */
async function writeChanges(
  storage: MachineCredentialStorage,
  held: ParsedMachineCredentials,
  next: ParsedMachineCredentials,
  log: Logger,
) {
  const { certificate, authorities, revocationLists } = next
  if (certificate !== held.certificate) {
    // The CA is appended, because joining machines compare its fingerprint with their token.
    const issuers = authorities.filter((one) => isIssuedBy(certificate, one))
    await storage.write('certificate', joinPem([certificate, ...issuers]))
    log.info('the certificate of this machine was renewed', { until: certificate.notAfter.toISOString() })
  }
  if (joinPem(revocationLists) !== joinPem(held.revocationLists)) {
    await storage.write('revoked', joinPem(revocationLists))
    const certificates = revocationLists.reduce((sum, { revoked }) => sum + revoked.size, 0)
    log.info('the list of revoked certificates has changed', { certificates })
  }
  if (joinPem(authorities) !== joinPem(held.authorities)) {
    await storage.write('authorities', joinPem(authorities))
    log.info('the authorities of the cluster have changed', { count: authorities.length })
  }
}

/** Logs once when a renewal is overdue, and once when the certificate has expired. */
function createExpiryWarning(clock: Clock, log: Logger): (held: ParsedMachineCredentials) => void {
  const dayMs = 24 * 3_600_000
  let loggedStage = ''
  return ({ certificate: { notBefore, notAfter } }) => {
    const [leftMs, lifetimeMs] = [+notAfter - clock.nowMs(), +notAfter - +notBefore]
    const until = notAfter.toISOString()
    const isOverdue = leftMs < 0 || (lifetimeMs > dayMs && leftMs < lifetimeMs / 4)
    const stage = `${until} ${leftMs < 0}`
    if (!isOverdue || loggedStage === stage) return
    loggedStage = stage
    if (leftMs < 0) {
      const hint = 'run "fleetctl token create" on the machine with the authority, and paste its line here'
      log.error('the certificate of this machine has expired', { until, hint })
    } else {
      const hint = 'check that fleetd runs on the machine with the authority, and that the authority does not end, too'
      log.warn('the certificate of this machine ends soon', { until, hint })
    }
  }
}
