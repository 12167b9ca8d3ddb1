/** Certificate revocation lists, or CRLs (RFC 5280 §5). */

import { argumentRules as is } from '@cluster/prelude'
import { rules, validate } from './arguments.ts'
import * as asn1 from './asn1.ts'
import { type Authority, authorityKeyIdentifier } from './authority.ts'
import { type Certificate, isIssuedBy, readCertificate, renderSerial } from './certificate.ts'
import { type DistinguishedName, decodeName } from './distinguished-name.ts'
import { malformedError, notAllowedError } from './errors.ts'
import { decodeExtensions } from './extensions.ts'
import { memoizeRecent, verifyOnce } from './memo.ts'
import { extractDerBlocks, renderPem } from './pem.ts'
import { dayMs } from './profile.ts'
import { decodeSignedStructure, isSignedBy, type SignedTbs } from './signature.ts'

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

/** The reason code of a CRL entry, spelled as in OpenSSL. */
export type RevocationReason = keyof typeof reasonCodes

/** When and why a certificate was revoked. */
export type Revocation = { readonly at: Date; readonly reason: RevocationReason }

/** A parsed certificate revocation list (CRL). `pem` is the text for the `crl` option of a TLS server. */
export type RevocationList = {
  readonly pem: string
  readonly issuer: DistinguishedName
  /** The CRL number, which increases with each CRL of a CA. */
  readonly number: bigint
  readonly thisUpdate: Date
  /** The time at which this CRL expires. */
  readonly nextUpdate: Date
  /** The revoked certificates, by hexadecimal serial number. */
  readonly revoked: ReadonlyMap<string, Revocation>
  readonly encoded: { readonly issuer: Buffer; readonly signed: SignedTbs }
}

/** A certificate to revoke: parsed, as PEM, as the result of `issueClientCertificate`, or its serial number in hex. */
export type RevokedCertificate = Certificate | { readonly cert: string } | string

/** The options of `createRevocationList`. `lifetimeMs` defaults to seven days; issue a new CRL before then. */
export type RevocationListOptions = {
  /**
   * The certificates, each alone or with a time and a reason. A CRL replaces the previous one, so include its entries:
   * `[...previous.revoked, certificate, [other, { reason: 'keyCompromise' }]]`.
   */
  readonly revoked?: Iterable<RevokedCertificate | readonly [RevokedCertificate, Partial<Revocation>]> | undefined
  readonly lifetimeMs?: number | undefined
  readonly now?: Date | undefined
}

/**
 * Issues a CRL, by default valid for a week. Issue one every day, even if nothing has changed.
 *
 * @throws `pki/not-allowed` if the CA lacks the cRLSign key usage, or has not issued one of the certificates;
 *   `pki/invalid-argument`
 */
export async function createRevocationList(
  authority: Authority,
  options: RevocationListOptions = {},
): Promise<RevocationList> {
  validate.argument('authority', authority, rules.authority)
  validate.options('options', options, {
    revoked: is.optional(iterable),
    lifetimeMs: rules.lifetimeMs,
    now: rules.date,
  })
  const { revoked = [], lifetimeMs = 7 * dayMs, now = new Date() } = options
  if (!canSignCrls(authority.certificate)) {
    const hint = 'replace it by a new one, as all authorities that etcd-ca made'
    const message = 'this authority may not sign revocation lists: servers keep accepting revoked certificates'
    throw notAllowedError(message, hint)
  }
  const entries = new Map([...revoked].map((entry, at) => readEntry(entry, `options.revoked[${at}]`, authority)))
  const template = {
    issuer: authority.certificate.encoded.subject,
    authorityKeyId: authorityKeyIdentifier(authority),
    // The CRL number must increase with each CRL. Using the time avoids keeping a counter on disk.
    crlNumber: BigInt(now.getTime()),
    thisUpdate: now,
    nextUpdate: new Date(now.getTime() + lifetimeMs),
    entries: [...entries].map(([serial, { at = now, reason = 'unspecified' }]) => ({
      serial,
      at,
      reasonCode: reasonCodes[reason],
    })),
  }
  const { generateCrl } = await import('./x509-generators.ts')
  return decodeList(await generateCrl(template, authority.key))
}

const iterable = {
  expected: 'an array of certificates',
  test: (value: unknown) => typeof value === 'object' && value !== null && Symbol.iterator in value,
}
/**
 * OpenSSL prints serial numbers in upper case, and some of its commands with colons. Two mistakes can be recognised: 32
 * bytes are a SHA-256 fingerprint, and 38 or 39 decimal digits are one of our serial numbers in decimal.
 */
const isSerial = (value: unknown): value is string =>
  typeof value === 'string' &&
  /^[0-9a-f][0-9a-f:]*$/i.test(value) &&
  !/^(?:\w{64}|\d{38,39})$/.test(value.replaceAll(':', ''))
const pemRule = {
  ...is.string,
  expected: 'a certificate, or its serial number in hex',
  test: (value: unknown) => typeof value === 'string' && value.includes('-----BEGIN'),
}
const revocationRules = { at: rules.date, reason: is.optional(is.oneOf(Object.keys(reasonCodes))) }

function readEntry(entry: unknown, name: string, authority: Authority): readonly [string, Partial<Revocation>] {
  const [target, revocation = {}] = Array.isArray(entry) ? entry : [entry]
  validate.members(`${name}[1]`, revocation, revocationRules)
  if (isSerial(target)) return [renderSerial(BigInt(`0x${target.replaceAll(':', '')}`)), revocation]
  const pem = target?.pem ?? target?.cert ?? target
  validate.argument(name, pem, pemRule)
  const certificate = readCertificate(pem)
  // A CRL covers only its own CA's certificates, so the entry would have no effect.
  if (!isIssuedBy(certificate, authority.certificate)) {
    const message = `${authority.certificate.subject} did not issue ${certificate.subject}`
    throw notAllowedError(message, 'revoke it with the authority that issued it')
  }
  return [certificate.serial, revocation]
}

/** Parses all CRLs in PEM or DER. Signatures are verified later, by `check`. @throws `pki/malformed` */
export const readRevocationLists = (data: string | Uint8Array): readonly RevocationList[] =>
  extractDerBlocks(data, 'X509 CRL').map(decodeList)

/** Whether a CA may sign CRLs. A certificate without a keyUsage extension is unrestricted. */
export const canSignCrls = ({ extensions }: Certificate): boolean => extensions.keyUsage?.includes('crlSign') !== false

/** Whether this CA issued the CRL: the name matches, the CA may sign CRLs, and the signature is valid. */
export const isCrlIssuedBy = ({ encoded }: RevocationList, issuer: Certificate): boolean =>
  encoded.issuer.equals(issuer.encoded.subject) &&
  canSignCrls(issuer) &&
  verifyOnce(encoded.signed, issuer.publicKey, () => isSignedBy(encoded.signed, issuer.publicKey))

/** While a CA is rotated, a machine has two lists. */
const decodeList = memoizeRecent(2, parseList)

function parseList(bytes: Buffer): RevocationList {
  const { fields, signed } = decodeSignedStructure(asn1.decodeDer(bytes))
  // The version, an INTEGER, is optional.
  const [algorithm, issuer, thisUpdate, ...optional] = fields.filter(
    (field) => asn1.identifierOctet(field) !== asn1.tags.integer,
  )
  if (!asn1.encodeSequence(algorithm).equals(signed.algorithmDer))
    throw malformedError('it names two different signature algorithms')
  const nextUpdate = asn1.findTag(optional, asn1.tags.utcTime, asn1.tags.generalizedTime)
  if (nextUpdate === undefined) throw malformedError('the list does not say until when it is valid')
  const entries = asn1.findTag(optional, asn1.tags.sequence)
  const extensions = asn1.findTag(optional, asn1.explicitTag(0))
  const { crlNumber = 0n, unknownCritical } = decodeExtensions(
    extensions && asn1.decodeChildren(extensions, asn1.explicitTag(0))[0],
  )
  // Delta CRLs and partitioned CRLs are marked by a critical extension. They must not be mistaken for complete ones.
  if (unknownCritical.length > 0) throw malformedError('it is not a complete list')
  return {
    pem: renderPem('X509 CRL', bytes),
    issuer: decodeName(issuer),
    number: crlNumber,
    thisUpdate: asn1.decodeTime(thisUpdate),
    nextUpdate: asn1.decodeTime(nextUpdate),
    revoked: new Map(entries === undefined ? [] : asn1.decodeChildren(entries).map(decodeEntry)),
    encoded: { issuer: asn1.encodeSequence(issuer), signed },
  }
}

function decodeEntry(entry: asn1.Asn1): readonly [string, Revocation] {
  const [serial, date, extensions] = asn1.decodeChildren(entry)
  const { reasonCode } = decodeExtensions(extensions)
  const reasons = Object.keys(reasonCodes).filter(isRevocationReason)
  const reason = reasons.find((name) => reasonCodes[name] === reasonCode) ?? 'unspecified'
  return [renderSerial(asn1.decodeInteger(serial)), { at: asn1.decodeTime(date), reason }]
}

export const isRevocationReason = (text: string | undefined): text is RevocationReason =>
  text !== undefined && Object.hasOwn(reasonCodes, text)
