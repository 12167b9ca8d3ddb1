/** Issues the certificates and CRLs of machines. */
import {
  type Certificate,
  type CertificateRequest,
  createRevocationList,
  type RevocationList,
  renewCertificate,
  signCsr,
} from '@cluster/pki'
import { hasIssuerName, isCrlIssuedBy, type MachineRole } from '@cluster/pki/internal'
import { type Keyring, validFrom } from './keyring.ts'
import type { Issuance } from './ledger.ts'
import type { IssuedCertificate } from './records.ts'

export type IssueTime = Pick<Issuance, 'nowMs' | 'lifetimeMs'>

const validityOf = ({ nowMs, lifetimeMs }: IssueTime) => ({ now: new Date(nowMs), lifetimeMs, notBefore: validFrom })

/** A machine's first certificate for a key. Of the request, only the key is used. */
export async function issueForRequest(
  { signer }: Keyring,
  request: CertificateRequest,
  { machine, role, address }: { readonly machine: string; readonly role: MachineRole; readonly address: string },
  time: IssueTime,
): Promise<Issuance> {
  const options = { profile: role, subject: machine, names: [address], ...validityOf(time) }
  return { certificate: await signCsr(signer, request, options), ca: signer.certificate, ...time }
}

const issuerOf = ({ authorities }: Keyring, certificate: Certificate) =>
  authorities.find((one) => hasIssuerName(certificate, one.certificate))

/** A new certificate for the key of `old`. Undefined if `old` is from a CA that has been dropped. */
export async function issueRenewal(keyring: Keyring, old: Certificate, time: IssueTime): Promise<Issuance | undefined> {
  const { signer } = keyring
  const issuer = issuerOf(keyring, old)?.certificate
  if (issuer === undefined) return undefined
  const certificate = await renewCertificate(signer, old, { issuer, ...validityOf(time) })
  return { certificate, ca: signer.certificate, ...time }
}

/**
 * A certificate that a member issues to itself while it cannot reach the store: after its own has expired, or for a new
 * address. The member may have been revoked without knowing it. So the certificate keeps the serial number and the CA of
 * the old one, and every CRL that lists the old one refuses it too. The CA replaces it as soon as the member is back.
 */
export async function issueInterim(
  keyring: Keyring,
  old: Certificate,
  time: IssueTime,
  address?: string,
): Promise<Certificate | undefined> {
  const issuer = issuerOf(keyring, old)
  const names = address === undefined ? undefined : [address]
  return issuer && (await renewCertificate(issuer, old, { ...validityOf(time), names, serial: old.serial }))
}

/**
 * One CRL per CA, with these certificates and all entries of the known CRLs. A known CRL that is complete is returned as
 * it is.
 */
export function issueRevocationLists(
  { authorities }: Keyring,
  revoked: readonly IssuedCertificate[],
  known: readonly RevocationList[],
  nowMs: number,
): Promise<readonly RevocationList[]> {
  return Promise.all(
    authorities.map(async (authority) => {
      const { certificate } = authority
      const own = known.filter((list) => isCrlIssuedBy(list, certificate))
      const [newest] = own.sort((one, other) => Number(other.number - one.number))
      const added = revoked
        .filter(({ ca }) => ca === certificate.fingerprint)
        .map(({ serial }) => [serial, {}] as const)
      const entries = new Map<string, object>([...added, ...own.flatMap((list) => [...list.revoked])])
      if (newest !== undefined && newest.revoked.size === entries.size) return newest
      // The time is the CRL number, which must increase even if the previous CRL was made with a clock that was ahead.
      const now = new Date(Math.max(nowMs, Number(newest?.number ?? 0n) + 1))
      // Valid as long as the CA: updates are pushed, and an expired CRL would halt the cluster.
      return await createRevocationList(authority, { revoked: entries, lifetimeMs: +certificate.notAfter - +now, now })
    }),
  )
}
