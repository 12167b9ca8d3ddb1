/** What the machine with the authority does each second: it renews certificates, and tells all machines whom to believe. */
import type { Keyspace } from '@cluster/fleet'
import type { Key, Kv, KvEntry } from '@cluster/kv'
import { type ClusterAuthority, joinPem, type MachineReport, type RevocationList } from '@cluster/pki'
import type { Clock, Logger } from '@cluster/prelude'

/** All machines read the news. Their reports are for the authority only. */
export const trustKeysOf = ({ trust }: Keyspace) => ({
  news: `${trust}/news`,
  revoked: `${trust}/news/revoked`,
  succession: `${trust}/news/authorities`,
  certificate: (machine: string): Key => `${trust}/news/certificate-${machine}`,
  reports: `${trust}/machines`,
})

export type AuthorityRoundOptions = {
  readonly authority: ClusterAuthority
  readonly kv: Kv
  readonly keyspace: Keyspace
  readonly lifetimeMs: number
  readonly clock: Clock
  readonly log: Logger
  readonly signal: AbortSignal
}

/** How often the reports of the machines are read, unless a rotation waits for them. */
const learnEveryMs = 60_000
/** A machine reports what is in its files. Its listeners and open connections need a moment more. */
const settleMs = 5000

/** One round, given the news in the store and the lists that this machine has. */
export function createAuthorityRound(
  options: AuthorityRoundOptions,
): (news: ReadonlyMap<Key, KvEntry>, lists: readonly RevocationList[]) => Promise<void> {
  const { authority, kv, keyspace, lifetimeMs, clock, log, signal } = options
  const keys = trustKeysOf(keyspace)
  const now = (): Date => new Date(clock.nowMs())
  let reports: ReadonlyMap<string, MachineReport> = new Map()
  /** Certificates that were sent since the reports were read. */
  const sent = new Set<string>()
  let learnedMs = Number.NEGATIVE_INFINITY
  let readySinceMs: number | undefined

  const learn = async (): Promise<void> => {
    const { entries } = await kv.range(keys.reports, signal)
    reports = await authority.learn(new Map(entries.map(({ key, value }) => [key.replace(/.*\//, ''), value])))
    sent.clear()
    learnedMs = clock.monotonicMs()
  }
  const rotate = async (): Promise<void> => {
    const awaited = await authority.noteAwaited(reports, now())
    readySinceMs = awaited.length > 0 ? undefined : (readySinceMs ?? clock.monotonicMs())
    if (readySinceMs === undefined || clock.monotonicMs() - readySinceMs < settleMs) return
    readySinceMs = undefined
    await authority.advanceRotation()
    log.info('the rotation of the authority goes on', { step: (await authority.rotation())?.step ?? 'finished' })
  }

  return async (news, lists) => {
    const publish = async (key: Key, text: string | undefined): Promise<void> => {
      if (text !== undefined && news.get(key)?.value !== text) await kv.put(key, text, { signal })
    }
    const isRotating = (await authority.rotation()) !== undefined
    if (isRotating || clock.monotonicMs() - learnedMs >= learnEveryMs) await learn()
    await publish(keys.revoked, joinPem(await authority.revocationLists(lists, now())))
    if (isRotating) await rotate()
    await publish(keys.succession, authority.succession())
    for (const { machine, certificate, isRenewal } of await authority.machines()) {
      if (certificate.notAfter < now()) continue
      // Nobody renews for machines that are gone.
      const renews =
        authority.isDue(certificate, lifetimeMs, now()) &&
        (await kv.get(keyspace.machine(machine), signal)) !== undefined
      const { pem, serial } = renews ? await authority.renew(certificate, lifetimeMs, now()) : certificate
      if (!(renews || isRenewal) || sent.has(serial) || reports.get(machine)?.certificate.serial === serial) continue
      await publish(keys.certificate(machine), pem)
      sent.add(serial)
    }
  }
}
