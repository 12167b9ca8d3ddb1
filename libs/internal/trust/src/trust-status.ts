/** The state of certificates, the CA and backups, from the keys that every machine may read. */
import type { KvEntry } from '@cluster/kv'
import { readRevocationLists } from '@cluster/pki'
import type { MachineRole } from '@cluster/pki/internal'
import { holdsUpRotation, usesLatest, verifyReport } from './authority-plan.ts'
import { emptyRecord, expiryOf, withCertificate } from './ledger.ts'
import { type ParsedMachineCredentials, readMachineCredentials } from './machine-trust.ts'
import {
  type Credential,
  createTrustTables,
  type MachineRecord,
  type MemberRecord,
  nameInKey,
  type TrustStore,
  type TrustTables,
} from './records.ts'
import { newestCrlNumber, parseReport } from './report.ts'
import type { MachineCredentialStorage } from './storage.ts'
import { parsePemOrEmpty, verifyTrustBundle } from './trust-bundle.ts'

/** A machine that holds a certificate and is not revoked. Times are in milliseconds since the Unix epoch. */
export type CertificateStatus = {
  readonly machineId: string
  readonly role: MachineRole
  readonly address: string
  readonly hostName: string | undefined
  readonly joinedAtMs: number
  /** The ID of the token with which it joined. */
  readonly token: string | undefined
  /** The end of the certificate that the machine uses. */
  readonly notAfterMs: number
  /** The certificate should have been renewed by now. */
  readonly isOverdue: boolean
  /** A renewal was requested or issued, and the machine does not use the new certificate yet. */
  readonly isRenewing: boolean
  /** The machine has confirmed the latest CRLs. Undefined if it has not reported any. */
  readonly hasCurrentCrl: boolean | undefined
  /** The machine reports that it no longer has `address`. */
  readonly hasLostAddress: boolean
  /** The CA rotation waits for this machine. */
  readonly holdsUpRotation: boolean
  /** Whether a member can decrypt the CA's keys. Undefined for an agent, and for a new member that has not said yet. */
  readonly hasCaKey: boolean | undefined
  /** The scheduled backups of a member. Undefined if it makes none, or is new. */
  readonly backup:
    | { readonly atMs?: number | undefined; readonly isOverdue: boolean; readonly error?: string | undefined }
    | undefined
}

/** The certificates of a cluster and the state of its CA, from `readTrustStatus`. Times are ms since the Unix epoch. */
export type TrustStatus = {
  readonly certificates: readonly CertificateStatus[]
  /** The fingerprint and the end of the newest CA. */
  readonly ca: { readonly fingerprint: string; readonly notAfterMs: number }
  readonly isRotating: boolean
  /** A member was revoked during a rotation, and no later rotation has finished: the member has a trusted CA's key. */
  readonly isCaExposed: boolean
  /** The revoked machines whose leftovers have not been removed yet. */
  readonly revoking: readonly string[]
}

/** Reads the status with one request, and parses no machine's certificate. @throws KvError */
export async function readTrustStatus(
  store: TrustStore & { readonly storage: MachineCredentialStorage },
  nowMs: number,
  signal?: AbortSignal,
): Promise<TrustStatus> {
  const { keys, machines, members } = createTrustTables(store)
  const { entries } = await store.kv.range(store.prefix, signal)
  const values = new Map(entries.map(({ key, value }) => [key, value]))
  const held = await readMachineCredentials(store.storage)
  const bundled = verifyTrustBundle(values.get(keys.trustBundle) ?? '', held.authorities.at(-1))
  const [first = held.certificate, next] = bundled.length > 0 ? bundled : held.authorities
  const crlNumber = newestCrlNumber(parsePemOrEmpty(readRevocationLists, values.get(keys.revocationLists)))
  const recorded = machines.parseAll(entries)
  const records = [...recorded, ...unrecordedMachines(entries, keys, recorded, held, nowMs)]
  const said = members.parseAll(entries)
  // The new CA signs from the second step on, and its first certificate shows that.
  const signs = records.some(
    ([, { current }]) => current?.issued.at(-1)?.ca === next?.fingerprint && next !== undefined,
  )
  const rotation = next && { signer: signs ? next : first, next }

  const certificates = records.flatMap(([machineId, { current }]): CertificateStatus | readonly [] => {
    if (current === undefined) return []
    const { role, address, hostName, joinedAtMs, token, renewAtMs } = current
    const report = parseReport(values.get(keys.report(machineId)))
    const isBehind = report !== undefined && !usesLatest(current, report)
    const used = isBehind ? current.issued.find(({ serial }) => serial === report.serial) : undefined
    const notAfterMs = used?.notAfterMs ?? expiryOf(current)
    return {
      machineId,
      role,
      address,
      hostName,
      joinedAtMs,
      token,
      notAfterMs,
      // Renewal begins when a third of the lifetime is left, so less than a quarter left means that it failed.
      isOverdue: notAfterMs - nowMs < current.lifetimeMs / 4,
      isRenewing: renewAtMs === 0 || isBehind,
      hasCurrentCrl: report?.crlNumber === undefined ? undefined : report.crlNumber >= crlNumber,
      hasLostAddress: report?.lostAddress === address,
      holdsUpRotation: rotation !== undefined && holdsUpRotation(current, report, rotation, nowMs),
      ...memberStatus(current, said.get(machineId), nowMs),
      // Without a ledger there is no CA in the store, so a member that lacks the key is not merely new.
      ...(recorded.has(machineId) ? {} : { hasCaKey: said.get(machineId)?.hasKey }),
    }
  })
  const { fingerprint, notAfter } = next ?? first
  return {
    certificates,
    ca: { fingerprint, notAfterMs: +notAfter },
    isRotating: next !== undefined,
    isCaExposed: records.some(([, { exposedCa }]) => exposedCa === first.fingerprint || exposedCa === fingerprint),
    revoking: records.flatMap(([machine, { cleanup }]) => (cleanup === undefined ? [] : machine)),
  }
}

/** A certificate that the ledger lacks is overdue with a quarter of the default lifetime left. */
const usualLifetimeMs = 30 * 24 * 3_600_000

/** The machines that only their reports show, as the first member before the ledger has imported it. */
function* unrecordedMachines(
  entries: readonly KvEntry[],
  keys: TrustTables['keys'],
  recorded: ReadonlyMap<string, MachineRecord>,
  { authorities, revocationLists }: ParsedMachineCredentials,
  nowMs: number,
): Generator<readonly [string, MachineRecord]> {
  for (const { key, value } of entries) {
    const machine = nameInKey(key)
    const report = key === keys.report(machine) && !recorded.has(machine) ? parseReport(value) : undefined
    const reported = report && verifyReport(machine, report, authorities)
    if (reported === undefined || revocationLists.some(({ revoked }) => revoked.has(reported.certificate.serial)))
      continue
    const holder = { role: reported.role, hostName: report?.hostName, joinedAtMs: nowMs }
    yield [machine, withCertificate(emptyRecord, holder, { ...reported, nowMs, lifetimeMs: usualLifetimeMs })]
  }
}

/** How long a new member has to get the CA's key and to make its first backup. */
const newMemberMs = 120_000

function memberStatus(
  { role, joinedAtMs }: Credential,
  said: MemberRecord | undefined,
  nowMs: number,
): Pick<CertificateStatus, 'hasCaKey' | 'backup'> {
  if (role !== 'member') return { hasCaKey: undefined, backup: undefined }
  const isNew = Math.abs(nowMs - joinedAtMs) < newMemberMs
  const hasCaKey = said?.hasKey === true ? true : isNew ? undefined : false
  if (said?.backup === undefined) return { hasCaKey, backup: isNew ? undefined : { isOverdue: true } }
  if (said.backup === 'off') return { hasCaKey, backup: undefined }
  const { intervalMs, atMs, error } = said.backup
  // The margin covers a night that daylight saving time makes longer.
  const isOverdue = atMs === undefined || nowMs - atMs > intervalMs + Math.min(2 * 3_600_000, intervalMs)
  return { hasCaKey, backup: { atMs, isOverdue, error } }
}
