/** Revocation lists: which certificates are no longer valid although they have not expired (RFC 5280 §5). */

import {
  type Asn1,
  childrenOf,
  decodeDer,
  encodeDer,
  expectTag,
  explicitTag,
  findTag,
  integerOf,
  tagOf,
  tags,
  timeOf,
} from './asn1.ts'
import { type Authority, authorityIdOf } from './authority.ts'
import { type Certificate, renderSerial } from './certificate.ts'
import { type DistinguishedName, decodeName } from './distinguished-name.ts'
import { malformed, PkiError } from './errors.ts'
import { decodeExtensions } from './extensions.ts'
import { derBlocksOf, renderPem } from './pem.ts'
import { dayMs } from './profile.ts'
import { decodeSigned, isSignedBy, type Signed } from './signature.ts'

const reasonCodes = {
  unspecified: 0,
  keyCompromise: 1,
  cACompromise: 2,
  affiliationChanged: 3,
  superseded: 4,
  cessationOfOperation: 5,
  certificateHold: 6,
  privilegeWithdrawn: 9,
} as const

/** Why a certificate is revoked, in OpenSSL's words. */
export type RevocationReason = keyof typeof reasonCodes

export type Revocation = { readonly at: Date; readonly reason: RevocationReason }

export type RevocationList = {
  readonly pem: string
  readonly issuer: DistinguishedName
  /** Each list of an authority has a higher one. */
  readonly number: bigint
  readonly thisUpdate: Date
  /** From then on it says nothing any more. */
  readonly nextUpdate: Date
  /** By serial number, hexadecimal. */
  readonly revoked: ReadonlyMap<string, Revocation>
  readonly encoded: { readonly issuer: Buffer; readonly signed: Signed }
}

export type RevocationListOptions = {
  /**
   * By serial number. A list replaces the one before it, so begin with that:
   * `[...previous.revoked, [certificate.serial, { reason: 'keyCompromise' }]]`.
   */
  readonly revoked?: Iterable<readonly [serial: string, revocation: Partial<Revocation>]> | undefined
  readonly lifetimeMs?: number | undefined
  readonly now?: Date | undefined
}

/**
 * A new list, valid for a week. Make one each day, also if nothing changed.
 *
 * @throws `pki/not-allowed` if the authority may not sign lists
 */
export async function createRevocationList(
  authority: Authority,
  options: RevocationListOptions = {},
): Promise<RevocationList> {
  const { revoked = [], lifetimeMs = 7 * dayMs, now = new Date() } = options
  if (!maySignLists(authority.certificate))
    throw new PkiError(
      'pki/not-allowed',
      'this authority may not sign revocation lists: servers go on to accept what was revoked',
      {
        hint: 'replace it by a new one, as all authorities that etcd-ca made',
      },
    )
  const template = {
    issuer: authority.certificate.encoded.subject,
    authorityKeyId: authorityIdOf(authority),
    // A timestamp as the CRL number increases without a counter on disk.
    crlNumber: BigInt(now.getTime()),
    thisUpdate: now,
    nextUpdate: new Date(now.getTime() + lifetimeMs),
    entries: [...new Map(revoked)].map(([serial, { at = now, reason = 'unspecified' }]) => ({
      serial,
      at,
      reasonCode: reasonCodes[reason],
    })),
  }
  const { generateCrl } = await import('./x509-generators.ts')
  return decodeList(await generateCrl(template, authority.key))
}

/** All lists in PEM or DER. Their signatures are not checked yet: `check` does it. @throws `pki/malformed` */
export const readRevocationLists = (data: string | Uint8Array): readonly RevocationList[] =>
  derBlocksOf(data, 'X509 CRL').map(decodeList)

/** Authorities that do not say what their key is for may do everything. */
export const maySignLists = ({ extensions }: Certificate): boolean => extensions.keyUsage?.includes('crlSign') !== false

/** Whether a list speaks for the certificates of this issuer. */
export const isListOf = ({ encoded }: RevocationList, issuer: Certificate): boolean =>
  encoded.issuer.equals(issuer.encoded.subject) && maySignLists(issuer) && isSignedBy(encoded.signed, issuer.publicKey)

function decodeList(bytes: Buffer): RevocationList {
  const { fields, signed } = decodeSigned(decodeDer(bytes))
  // The version, an INTEGER, is optional.
  const [, issuer, thisUpdate, ...optional] = fields.filter((field) => tagOf(field) !== tags.integer)
  const nextUpdate = findTag(optional, tags.utcTime, tags.generalizedTime)
  if (nextUpdate === undefined) throw malformed('the list does not say until when it is valid')
  const [entries, extensions] = [findTag(optional, tags.sequence), findTag(optional, explicitTag(0))]
  const { crlNumber = 0n, unknownCritical } = decodeExtensions(extensions && childrenOf(extensions, explicitTag(0))[0])
  // Lists that hold only changes, or only some kinds of certificates, say so in such an extension.
  if (unknownCritical.length > 0) throw malformed('it is not a complete list')
  return {
    pem: renderPem('X509 CRL', bytes),
    issuer: decodeName(issuer),
    number: crlNumber,
    thisUpdate: timeOf(thisUpdate),
    nextUpdate: timeOf(nextUpdate),
    revoked: new Map(entries === undefined ? [] : childrenOf(entries).map(decodeEntry)),
    encoded: { issuer: encodeDer(expectTag(issuer, tags.sequence)), signed },
  }
}

function decodeEntry(entry: Asn1): readonly [string, Revocation] {
  const [serial, date, extensions] = childrenOf(entry)
  const { reasonCode } = decodeExtensions(extensions)
  const reason = Object.entries(reasonCodes).find(([, code]) => code === reasonCode)?.[0]
  return [
    renderSerial(integerOf(serial)),
    { at: timeOf(date), reason: isRevocationReason(reason) ? reason : 'unspecified' },
  ]
}

export const isRevocationReason = (text: string | undefined): text is RevocationReason =>
  text !== undefined && Object.hasOwn(reasonCodes, text)
