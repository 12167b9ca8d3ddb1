/** What the CA has to do next for one machine, and which machines a rotation waits for. Pure. */
import { type Certificate, readCertificate } from '@cluster/pki'
import {
  computeKeyIdentifier,
  isIssuedBy,
  isMachineRole,
  type MachineRole,
  readCertificateRole,
} from '@cluster/pki/internal'
import { addressInCertificate, expiryOf, hasTooManyCertificates } from './ledger.ts'
import type { Credential, MachineRecord } from './records.ts'
import type { MachineReport } from './report.ts'
import { parsePemOrEmpty } from './trust-bundle.ts'

/** A certificate from a machine's report that a current CA has issued to that machine. */
export type ReportedCertificate = {
  readonly certificate: Certificate
  readonly ca: Certificate
  readonly role: MachineRole
}

/** Verifies the first certificate of a report. Undefined if it is malformed, foreign, or another machine's. */
export function verifyReport(
  machine: string,
  { text }: MachineReport,
  authorities: readonly Certificate[],
): ReportedCertificate | undefined {
  const [certificate] = parsePemOrEmpty((pem) => [readCertificate(pem)], text)
  const { role, holder } = (certificate && readCertificateRole(certificate)) ?? {}
  if (certificate === undefined || !isMachineRole(role) || holder !== machine) return undefined
  const ca = authorities.find((one) => isIssuedBy(certificate, one))
  return ca && { certificate, ca, role }
}

export type MachineTask =
  /** The ledger lacks the reported certificate, as for the first machine or after a restore. It must be revocable. */
  | { readonly kind: 'import'; readonly reported: ReportedCertificate }
  /** Issue a new certificate for the key and the address in `from`, if the machine is up. */
  | { readonly kind: 'renew'; readonly from: string }
  /** The machine does not use its latest certificate yet. */
  | { readonly kind: 'offer'; readonly certificate: string }
  /** The machine has another host name now. Backups and tokens match successors by the name in the ledger. */
  | { readonly kind: 'rename'; readonly hostName: string }

export type MachineFacts = {
  readonly record: MachineRecord | undefined
  readonly report: MachineReport | undefined
  /** `verifyReport`. It is called only if the report differs from the ledger. */
  readonly verified: () => ReportedCertificate | undefined
  /** Whether the ledger has a machine at this address. */
  readonly isTaken: (address: string) => boolean
  readonly signer: Certificate
  readonly nowMs: number
}

export const usesLatest = ({ certificate }: Credential, report: MachineReport | undefined): boolean =>
  report?.text.startsWith(certificate) === true

export function planMachine({
  record,
  report,
  verified,
  isTaken,
  signer,
  nowMs,
}: MachineFacts): MachineTask | undefined {
  const current = record?.current
  const reported =
    report === undefined || (current !== undefined && usesLatest(current, report)) ? undefined : verified()
  if (reported !== undefined) {
    const known = [...(current?.issued ?? []), ...(record?.revoked ?? [])]
    const isKnown = known.some(({ serial }) => serial === reported.certificate.serial)
    // Only the signing CA adds machines, so that a stolen old key cannot do it during a rotation.
    if (!isKnown && (record !== undefined || reported.ca.pem === signer.pem)) return { kind: 'import', reported }
  }
  if (current === undefined) return undefined
  // An agent keeps its earlier certificates, whose addresses may have gone to other hosts since.
  const mayReturnTo = ({ role, certificate }: ReportedCertificate): boolean =>
    role === 'member' || (+certificate.notAfter > nowMs && !isTaken(addressInCertificate(certificate)))
  if (
    reported !== undefined &&
    hasMoved(current, reported) &&
    mayReturnTo(reported) &&
    !hasTooManyCertificates(current, nowMs)
  )
    return { kind: 'renew', from: reported.certificate.pem }
  const isDue = current.renewAtMs <= nowMs || current.issued.at(-1)?.ca !== signer.fingerprint
  if (isDue) return { kind: 'renew', from: current.certificate }
  if (report === undefined) return undefined
  if (!usesLatest(current, report)) return { kind: 'offer', certificate: current.certificate }
  const { hostName } = report
  return hostName === undefined || hostName === current.hostName ? undefined : { kind: 'rename', hostName }
}

/**
 * Whether the machine that runs has another address than the ledger: it is a member with an interim certificate, or a
 * clone of it has asked for a certificate. It would refuse every renewal for the other address.
 */
const hasMoved = (current: Credential, { certificate, role }: ReportedCertificate): boolean =>
  current.role === role &&
  addressInCertificate(certificate) !== current.address &&
  computeKeyIdentifier(certificate.publicKey) === current.keyId

/**
 * Whether the next step of a rotation would lock this machine out: it has a valid certificate, and either does not trust
 * the new CA yet or does not use a certificate of the signing CA.
 */
export function holdsUpRotation(
  current: Credential,
  report: MachineReport | undefined,
  ca: { readonly signer: Certificate; readonly next: Certificate },
  nowMs: number,
): boolean {
  if (expiryOf(current) <= nowMs) return false
  const held = usesLatest(current, report)
    ? current.issued.at(-1)
    : current.issued.find(({ serial }) => serial === report?.serial)
  return held?.ca !== ca.signer.fingerprint || report?.text.includes(ca.next.pem) !== true
}
