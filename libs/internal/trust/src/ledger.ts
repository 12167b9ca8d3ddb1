/** Changes to the CA's record of one machine. All are pure; the caller stores the result. */
import type { Certificate } from '@cluster/pki'
import type { MachineRole } from '@cluster/pki/internal'
import { computeKeyIdentifier } from '@cluster/pki/internal'
import type { Credential, IssuedCertificate, MachineRecord } from './records.ts'

export const emptyRecord: MachineRecord = { revokedKeyIds: [], revoked: [] }

/** The IP address or host name for which a machine's certificate was issued. */
export const addressInCertificate = ({ extensions }: Certificate): string =>
  extensions.subjectAltName.find(({ kind }) => kind === 'ip' || kind === 'dns')?.value ?? ''

export const describeIssued = ({ serial, notAfter }: Certificate, ca: Certificate): IssuedCertificate => ({
  serial,
  ca: ca.fingerprint,
  notAfterMs: +notAfter,
})

/** How many expired certificates stay in a record. The clock that calls them expired may be wrong. */
const expiredKeptMax = 3

export type Issuance = {
  readonly certificate: Certificate
  readonly ca: Certificate
  readonly nowMs: number
  readonly lifetimeMs: number
}

/** The machine that holds a key: its role, its name, and when and with which token it joined. */
export type Holder = Pick<Credential, 'hostName' | 'joinedAtMs' | 'token'> & { readonly role: MachineRole }

/** The record after a certificate was issued. If it is for a new key, the former key is revoked. */
export function withCertificate(before: MachineRecord, holder: Holder, issuance: Issuance): MachineRecord {
  const { certificate, ca, nowMs, lifetimeMs } = issuance
  const keyId = computeKeyIdentifier(certificate.publicKey)
  const record = before.current?.keyId === keyId ? before : withoutKey(before)
  const earlier = (record.current?.issued ?? []).filter(
    ({ notAfterMs }, at, all) => notAfterMs >= nowMs || at >= all.length - expiredKeptMax,
  )
  const { role, hostName, joinedAtMs, token } = holder
  const current: Credential = {
    role,
    address: addressInCertificate(certificate),
    hostName,
    joinedAtMs,
    token,
    keyId,
    certificate: certificate.pem,
    issued: [...earlier, describeIssued(certificate, ca)],
    // Not derived from `notAfter`, which the end of the CA may have cut short: that would renew without a pause.
    renewAtMs: nowMs + Math.round((lifetimeMs * 2) / 3),
    lifetimeMs,
  }
  return { ...record, former: undefined, current }
}

/** The record with its current key, and every certificate for that key, revoked. */
export function withoutKey({ current, ...record }: MachineRecord): MachineRecord {
  if (current === undefined) return record
  const revokedKeyIds = [...record.revokedKeyIds, current.keyId]
  const former = { role: current.role, hostName: current.hostName }
  return { ...record, former, revokedKeyIds, revoked: [...record.revoked, ...current.issued] }
}

/** When the latest certificate of a credential expires, in milliseconds since the Unix epoch. */
export const expiryOf = ({ issued }: Credential): number => issued.at(-1)?.notAfterMs ?? 0

/** Whether a machine has so many valid certificates that it gets no more for a change of its address. */
export const hasTooManyCertificates = ({ issued }: Credential, nowMs: number): boolean =>
  issued.filter(({ notAfterMs }) => notAfterMs >= nowMs).length >= 32

/** The address and role in the certificate of each machine that is not revoked, by ID. */
export const certifiedAddresses = (records: ReadonlyMap<string, MachineRecord>) =>
  new Map(
    [...records].flatMap(([machine, { current }]) =>
      current === undefined ? [] : [[machine, { address: current.address, role: current.role }] as const],
    ),
  )

/** Whether a machine that is not revoked has this address. */
export const isAddressTaken = (records: ReadonlyMap<string, MachineRecord>, address: string): boolean =>
  [...records.values()].some(({ current }) => current?.address === address)
