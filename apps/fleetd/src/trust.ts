/**
 * The certificates of this machine (`trust_dir`). Renewed ones and revocation lists come through the store: they need no secrecy,
 * and each machine believes only what the authority has signed. On the machine with the authority, they are also made here.
 */
import { existsSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { DaemonError } from '@cluster/daemon'
import type { Keyspace } from '@cluster/fleet'
import { writeFileAtomic } from '@cluster/fs'
import { follow, type Key, type Kv, type KvEntry } from '@cluster/kv'
import {
  type ClusterAuthority,
  isIssuedBy,
  joinPem,
  type MachineFiles,
  type MachineTrust,
  machineFilesIn,
  openClusterAuthority,
  readCertificate,
  readCertificates,
  readRevocationLists,
  roleOf,
  type TrustNews,
  takeTrustNews,
} from '@cluster/pki'
import { type Clock, createTrigger, describeError, isClusterError, type Logger, type Random } from '@cluster/prelude'
import { createAuthorityRound, trustKeysOf } from './authority-round.ts'
import type { FleetdConfig } from './config.ts'

/** Revoked machines are out within five seconds: so often the authority's folder is looked at, and what failed is tried again. */
const lookEveryMs = 1000
/** Without news, only time changes anything. */
const restMs = 60_000

export type Trust = {
  /** Undefined: another machine has it. */
  readonly authority: ClusterAuthority | undefined
  readonly files: MachineFiles
  /** The store may wait long for machines that have to join again. Meanwhile the port for them needs a valid certificate. */
  readonly renewUntil: (opened: Promise<unknown>) => Promise<void>
  /** Keeps the files current until the signal fires. */
  readonly run: (kv: Kv, keyspace: Keyspace, signal: AbortSignal) => Promise<void>
}

export type TrustOptions = {
  readonly directory: string
  readonly machine: string
  /** How long new certificates are good. */
  readonly lifetimeMs: number
  readonly clock: Clock
  readonly random: Random
  readonly log: Logger
}

/** The files in `trust_dir` are used wherever no others are named. */
export function withTrustFiles(config: FleetdConfig): FleetdConfig {
  const { certFile, keyFile, caFile, crlFile } = machineFilesIn(config.trustDir)
  const hasOwn = config.apiCertfile !== ''
  return {
    ...config,
    ...(hasOwn ? {} : { apiCertfile: certFile, apiKeyfile: keyFile, apiCafile: caFile, apiCrlfile: crlFile }),
    ...(config.etcdCertfile === '' ? { etcdCertfile: certFile, etcdKeyfile: keyFile } : {}),
    etcdCafile: config.etcdCafile === '' ? caFile : config.etcdCafile,
  }
}

/** @throws DaemonError `daemon/bad-config`; PkiError for files that cannot be used */
export async function openTrust(options: TrustOptions): Promise<Trust> {
  const { directory, machine, lifetimeMs, clock, random, log } = options
  const files = machineFilesIn(directory)
  if (!existsSync(files.certFile)) {
    throw new DaemonError('daemon/bad-config', `trust_dir: there is no ${files.certFile}`, {
      hint: 'run "fleetctl cluster init" on the first machine of a cluster, and "fleetctl cluster join" on the others',
    })
  }
  const first = await readTrust(files)
  const holder = roleOf(first.certificate)?.holder
  if (holder !== machine) {
    throw new DaemonError('daemon/bad-config', `${files.certFile} is for machine ${holder}, and this is ${machine}`, {
      hint: 'was the disk copied? Delete trust_dir, and join the cluster again',
    })
  }
  const authority = existsSync(files.authority) ? await openClusterAuthority(files.authority) : undefined
  if (authority !== undefined && !first.authorities.some(({ pem }) => pem === authority.certificate.pem)) {
    throw new DaemonError('daemon/bad-config', `${files.authority} is not the authority of this cluster`, {
      hint: 'use a copy that was made after the last "fleetctl cluster rotate-ca", or remove the folder',
    })
  }
  const now = (): Date => new Date(clock.nowMs())
  const warnOfEnd = createEndWarning(clock, log)

  /** The files are read each time: "fleetctl cluster join" writes them, too. */
  const take = async (news: TrustNews): Promise<MachineTrust> => {
    const held = await readTrust(files)
    // Not through the store: after a long time off, that cannot be reached with the old certificate.
    const own = authority?.isDue(held.certificate, lifetimeMs, now())
      ? { certificate: (await authority.renew(held.certificate, lifetimeMs, now())).pem }
      : {}
    const next = takeTrustNews(held, { ...news, ...own }, now())
    await writeTrust(files, held, next, log)
    warnOfEnd(next)
    return next
  }
  await take({})

  let failure = ''
  const attempt = async (work: () => Promise<unknown>): Promise<void> => {
    try {
      await work()
      failure = ''
    } catch (error) {
      const reason = describeError(error).join(': ')
      // Trouble with the store is told where the machine keeps its place in it.
      const isOurs = !(isClusterError(error) && error.code.startsWith('kv/'))
      if (isOurs && reason !== failure) log.warn('certificates are not kept current; trying again', { reason })
      failure = reason
    }
  }

  return {
    authority,
    files,
    async renewUntil(opened) {
      const over = new AbortController()
      void Promise.allSettled([opened]).then(() => over.abort())
      while (!over.signal.aborted) {
        await attempt(() => take({}))
        await clock.sleep(lookEveryMs, over.signal)
      }
    },
    async run(kv, keyspace, signal) {
      const keys = trustKeysOf(keyspace)
      const serve = authority && createAuthorityRound({ authority, kv, keyspace, lifetimeMs, clock, log, signal })
      const doorbell = createTrigger(clock)
      /** Undefined: not read yet, and there may be a newer list than ours. */
      let published: ReadonlyMap<Key, KvEntry> | undefined
      let reported = ''

      const round = async (news: typeof published): Promise<void> => {
        const offer = news?.get(keys.certificate(machine))
        const held = await take({
          certificate: offer?.value,
          succession: news?.get(keys.succession)?.value,
          revocationLists: news?.get(keys.revoked)?.value,
        })
        if (news === undefined) return
        const report = joinPem([held.certificate, ...held.authorities])
        if (report !== reported) await kv.put(`${keys.reports}/${machine}`, report, { signal })
        reported = report
        if (offer !== undefined) await kv.delete(offer.key, { onlyIf: { kind: 'value', value: offer.value }, signal })
        await serve?.(news, held.revocationLists)
      }
      const keepCurrent = async (): Promise<void> => {
        while (!signal.aborted) {
          await attempt(() => round(published && new Map(published)))
          await doorbell.wait(serve === undefined && failure === '' ? restMs : lookEveryMs, signal)
        }
      }
      const followNews = async (): Promise<void> => {
        const ours = [keys.revoked, keys.succession, keys.certificate(machine)]
        for await (const update of follow(kv, keys.news, { signal, clock, random, log })) {
          if (update.kind !== 'view') continue
          published = update.entries
          // The store may have been restored from a backup.
          if (update.resync) reported = ''
          if (update.resync || ours.some((key) => update.changedKeys.has(key))) doorbell.notify()
        }
      }
      await Promise.all([followNews(), keepCurrent()])
    },
  }
}

const readTrust = async ({ certFile, caFile, crlFile }: MachineFiles): Promise<MachineTrust> => ({
  certificate: readCertificate(await readFile(certFile)),
  authorities: readCertificates(await readFile(caFile)),
  revocationLists: readRevocationLists(await readFile(crlFile)),
})

/** After each write the files fit together: listeners read them at any moment, and the power may fail. */
async function writeTrust(files: MachineFiles, held: MachineTrust, next: MachineTrust, log: Logger): Promise<void> {
  const { certificate, authorities, revocationLists } = next
  if (certificate !== held.certificate) {
    // Machines that join see the authority in it.
    const issuers = authorities.filter((one) => isIssuedBy(certificate, one))
    await writeFileAtomic(files.certFile, joinPem([certificate, ...issuers]), { mode: 0o644 })
    log.info('the certificate of this machine was renewed', { until: certificate.notAfter.toISOString() })
  }
  if (joinPem(revocationLists) !== joinPem(held.revocationLists)) {
    await writeFileAtomic(files.crlFile, joinPem(revocationLists), { mode: 0o644 })
    const certificates = revocationLists.reduce((sum, { revoked }) => sum + revoked.size, 0)
    log.info('the list of revoked certificates has changed', { certificates })
  }
  if (joinPem(authorities) !== joinPem(held.authorities)) {
    await writeFileAtomic(files.caFile, joinPem(authorities), { mode: 0o644 })
    log.info('the authorities of the cluster have changed', { count: authorities.length })
  }
}

/** Says once that a renewal is overdue, and once that it is too late. */
function createEndWarning(clock: Clock, log: Logger): (held: MachineTrust) => void {
  const dayMs = 24 * 3_600_000
  let said = ''
  return ({ certificate: { notBefore, notAfter } }) => {
    const [leftMs, lifeMs] = [+notAfter - clock.nowMs(), +notAfter - +notBefore]
    const until = notAfter.toISOString()
    const isOverdue = leftMs < 0 || (lifeMs > dayMs && leftMs < lifeMs / 4)
    const stage = `${until} ${leftMs < 0}`
    if (!isOverdue || said === stage) return
    said = stage
    if (leftMs < 0) {
      const hint = 'run "fleetctl token create" on the machine with the authority, and paste its line here'
      log.error('the certificate of this machine has expired', { until, hint })
    } else {
      const hint = 'check that fleetd runs on the machine with the authority, and that the authority does not end, too'
      log.warn('the certificate of this machine ends soon', { until, hint })
    }
  }
}
