/** Creates root and intermediate CAs, and issues server and client certificates (RFC 5280 §4). */

import { type KeyObject, randomBytes } from 'node:crypto'
import { argumentRules as is } from '@cluster/prelude'
import { type AlternativeName, parseAlternativeName } from './alternative-names.ts'
import { rules, validate } from './arguments.ts'
import { type Certificate, decodeCertificate, isIssuedBy } from './certificate.ts'
import { type AttributeType, commonNameOf, encodeName, renderName } from './distinguished-name.ts'
import { notAllowedError, PkiError } from './errors.ts'
import type { KeyUsage, TlsKeyPurpose } from './extensions.ts'
import { computeKeyIdentifier, createKey, describeKeyWeakness, type KeyType, keyTypeRule, publicKeyDer } from './key.ts'
import { constraintsAllowName, type NameConstraints } from './name-constraints.ts'
import { joinPem } from './pem.ts'
import { dayMs, type Profile, type ProfileName, profiles } from './profile.ts'
import { applicationRoleUri, isCertificateRole, roleUri } from './role.ts'
import type { CertificateTemplate } from './x509-generators.ts'

/** A CA that can issue certificates: its own certificate and its private key. `renderAuthority` saves it as PEM. */
export type Authority = {
  readonly certificate: Certificate
  readonly key: KeyObject
  /** The intermediates that a server sends after its own certificate. The root is not included. */
  readonly chain: readonly Certificate[]
}

/** A common name, or parts like `[['O', 'example'], ['CN', 'core-01']]`. */
export type Subject = string | readonly (readonly [kind: AttributeType, value: string])[]

/**
 * The options of `createAuthority` and `createIntermediate`. Only `subject` is required. `lifetimeMs` defaults to ten
 * years for a root and three for an intermediate, and `keyType` to `ecdsa-p256`.
 */
export type AuthorityOptions = {
  readonly subject: Subject
  readonly keyType?: KeyType | undefined
  /** An existing private key to use instead of generating one. */
  readonly key?: KeyObject | undefined
  readonly lifetimeMs?: number | undefined
  /** The maximum number of intermediate CAs below this one (pathLenConstraint). */
  readonly pathLength?: number | undefined
  /** Restricts the names that this CA may issue certificates for. */
  readonly nameConstraints?: NameConstraints | undefined
  readonly now?: Date | undefined
  /** The start of the validity. Default: five minutes before `now`. */
  readonly notBefore?: Date | undefined
}

/** The options of `issueCertificate`. `lifetimeMs` defaults to that of the profile, and `now` to the current time. */
export type CertificateOptions = {
  readonly profile: ProfileName | Profile
  readonly subject: Subject
  /** The subject's key. If it is a private key, only its public part is used. */
  readonly key: KeyObject
  /** The DNS names and IP addresses for subjectAltName. */
  readonly names?: readonly string[] | undefined
  /** A role of your application, which `readPeer` gives: 1 to 200 printable ASCII characters. */
  readonly role?: string | undefined
  readonly lifetimeMs?: number | undefined
  readonly now?: Date | undefined
  /** The start of the validity, but not before that of the CA. Default: five minutes before `now`. */
  readonly notBefore?: Date | undefined
}

/** The options of `renewCertificate`. The names and the length of the validity default to the old certificate's. */
export type RenewalOptions = Pick<CertificateOptions, 'lifetimeMs' | 'now' | 'notBefore' | 'names'> & {
  /** The CA that issued the old certificate, if it is not the one that renews it. */
  readonly issuer?: Certificate | undefined
  /**
   * The serial number, in hex. Default: a new one. With the old one, a CRL that lists the old certificate covers the new
   * one too. RFC 5280 wants serial numbers unique, so use it only where the caller cannot check for a revocation.
   */
  readonly serial?: string | undefined
}

type Validity = Pick<RenewalOptions, 'now' | 'notBefore' | 'serial'> & { readonly lifetimeMs: number }

/** New certificates are backdated by this much, to tolerate clock skew between machines. */
const backdateMs = 5 * 60 * 1000
const namesMax = 100

const authorityRules = {
  subject: rules.subject,
  keyType: keyTypeRule,
  key: is.optional(rules.privateKey),
  pathLength: is.optional(is.integer(0)),
  nameConstraints: is.optional(is.having('{ permitted, excluded }', 'permitted', 'excluded')),
  ...rules.validity,
}

/**
 * Builds an `Authority` from an existing CA certificate and its private key.
 *
 * @param chain the intermediates from this CA up to the root, without the root
 * @throws `pki/not-allowed` if the key does not match the certificate
 */
export function authorityFromCertificate(
  certificate: Certificate,
  key: KeyObject,
  chain: readonly Certificate[] = [],
): Authority {
  if (!publicKeyDer(key).equals(publicKeyDer(certificate.publicKey)))
    throw new PkiError('pki/not-allowed', `the private key is not that of ${renderName(certificate.subject)}`, {
      hint: 'take the certificate and the key from the same place',
    })
  return { certificate, key, chain }
}

/**
 * Creates a self-signed root CA. By default it is valid for ten years and allows one level of intermediates.
 * @throws PkiError `pki/invalid-name` for a subject or a name constraint that a certificate cannot hold
 */
export async function createAuthority(options: AuthorityOptions): Promise<Authority> {
  validate.members('options', options, authorityRules)
  const { subject, keyType, lifetimeMs = 3650 * dayMs, pathLength = 1, nameConstraints, now = new Date() } = options
  const key = options.key ?? (await createKey(keyType))
  const name = encodeName(subject)
  const { notBefore = new Date(now.getTime() - backdateMs) } = options
  const validity = { notBefore, notAfter: new Date(now.getTime() + lifetimeMs) }
  const body = { ...caExtensions(pathLength, nameConstraints), subject: name, subjectKey: key }
  const certificate = await sign({ ...body, ...validity, issuer: name, authorityKeyId: computeKeyIdentifier(key) }, key)
  return { certificate, key, chain: [] }
}

/**
 * Creates an intermediate CA, by default valid for three years. With it, the root's key can be kept offline.
 *
 * @throws `pki/not-allowed` if the path length of `parent` does not allow it
 */
export async function createIntermediate(parent: Authority, options: AuthorityOptions): Promise<Authority> {
  validate.argument('parent', parent, rules.authority)
  validate.members('options', options, authorityRules)
  const { subject, keyType, lifetimeMs = 3 * 365 * dayMs, pathLength = 0, nameConstraints, now = new Date() } = options
  const left = parent.certificate.extensions.basicConstraints?.pathLength ?? Number.POSITIVE_INFINITY
  if (pathLength >= left) {
    const message = `the authority allows ${left} levels of authorities below it, not ${pathLength + 1}`
    throw notAllowedError(message, 'issue it from the root, or make a root with a larger path length')
  }
  const key = options.key ?? (await createKey(keyType))
  const body = { ...caExtensions(pathLength, nameConstraints), subject: encodeName(subject), subjectKey: key }
  const certificate = await issue(parent, body, { lifetimeMs, now, notBefore: options.notBefore })
  return { certificate, key, chain: [certificate, ...parent.chain] }
}

/**
 * Issues a certificate for a server, a client or both. It expires no later than its CA.
 *
 * @throws `pki/invalid-name`, `pki/weak-key`, `pki/not-allowed`
 */
export async function issueCertificate(authority: Authority, options: CertificateOptions): Promise<Certificate> {
  validate.argument('authority', authority, rules.authority)
  const { profile, subject, key, role, validity } = rules
  validate.members('options', options, { profile, subject, key, role, names: is.optional(rules.names), ...validity })
  const { purposes, lifetimeMs }: Profile =
    typeof options.profile === 'string' ? profiles[options.profile] : options.profile
  const names = uniqueNames([...(options.names ?? []).map(parseAlternativeName), ...confirmedRole(options)])
  if (names.length === 0 && purposes.includes('server'))
    throw new PkiError('pki/invalid-name', 'a certificate for a server needs the names that clients dial', {
      hint: 'give its DNS names and IP addresses; clients do not look at the common name',
    })
  const roles = options.role === undefined ? [] : [applicationRoleUri(options.role)]
  const holder = { subject: encodeName(options.subject), key: options.key, names: [...names, ...roles], purposes }
  return await issueTo(authority, holder, { ...options, lifetimeMs: options.lifetimeMs ?? lifetimeMs })
}

/**
 * Issues a new certificate with the same subject, key, names, role and extended key usage, and by default the same lifetime.
 * `names` replaces its DNS names and addresses. The caller must check that the old one is not revoked.
 *
 * @throws `pki/not-allowed` if the issuer did not issue it
 */
export async function renewCertificate(
  authority: Authority,
  old: Certificate,
  options: RenewalOptions = {},
): Promise<Certificate> {
  validate.argument('authority', authority, rules.authority)
  validate.argument('old', old, rules.certificate)
  validate.members('options', options, {
    names: is.optional(rules.names),
    issuer: is.optional(rules.certificate),
    ...rules.validity,
  })
  const { issuer = authority.certificate } = options
  if (!isIssuedBy(old, issuer) || old.extensions.basicConstraints !== undefined)
    throw new PkiError('pki/not-allowed', `${renderName(issuer.subject)} did not issue this certificate`, {
      hint: 'renew it where it was issued, or make a new request',
    })
  const { subjectAltName: oldNames, extKeyUsage: purposes = [] } = old.extensions
  const roles = oldNames.filter(({ kind }) => kind === 'uri')
  const names = options.names === undefined ? oldNames : [...options.names.map(parseAlternativeName), ...roles]
  const holder = {
    subject: old.encoded.subject,
    key: old.publicKey,
    names: names.filter(({ kind }) => kind !== 'other'),
    purposes: (['server', 'client'] as const).filter((purpose) => purposes.includes(purpose)),
  }
  const lifetimeMs = options.lifetimeMs ?? old.notAfter.getTime() - old.notBefore.getTime() - backdateMs
  return await issueTo(authority, holder, { ...options, lifetimeMs })
}

type Holder = {
  readonly subject: Buffer
  readonly key: KeyObject
  readonly names: readonly AlternativeName[]
  readonly purposes: readonly TlsKeyPurpose[]
}

function issueTo(authority: Authority, holder: Holder, validity: Validity): Promise<Certificate> {
  const { subject, key, names, purposes } = holder
  const { nameConstraints } = authority.certificate.extensions
  const outside = names.find((name) => nameConstraints !== undefined && !constraintsAllowName(nameConstraints, name))
  if (outside !== undefined)
    throw new PkiError('pki/not-allowed', `this authority may not issue certificates for ${outside.value}`, {
      hint: `it may for ${nameConstraints?.permitted.join(', ') || 'everything but some names'}`,
    })
  // In the RSA key exchange of TLS 1.2 and older, the client encrypts a secret with the server's key.
  const keyUsage: KeyUsage[] =
    key.asymmetricKeyType === 'rsa' ? ['digitalSignature', 'keyEncipherment'] : ['digitalSignature']
  const body = { subject, subjectKey: key, keyUsage, extKeyUsage: purposes, subjectAltName: names }
  return issue(authority, body, validity)
}

/** The text for a server's certificate file: its own certificate, then the intermediates. */
export const renderChain = (certificate: Certificate, authority: Pick<Authority, 'chain'>): string =>
  joinPem([certificate, ...authority.chain])

function confirmedRole({ profile, subject }: CertificateOptions): readonly AlternativeName[] {
  if (typeof profile !== 'string' || !isCertificateRole(profile)) return []
  const holder = typeof subject === 'string' ? subject : commonNameOf(subject)
  if (!holder) throw new PkiError('pki/invalid-name', `a certificate with the profile ${profile} needs one common name`)
  return [roleUri(profile, holder)]
}

function uniqueNames(names: readonly AlternativeName[]): readonly AlternativeName[] {
  if (names.length > namesMax)
    throw new PkiError('pki/invalid-name', `${names.length} names are too many for one certificate`, {
      hint: `give at most ${namesMax}`,
    })
  return [...new Map(names.map((name) => [`${name.kind}:${name.value}`, name])).values()]
}

const caExtensions = (pathLength: number, nameConstraints: NameConstraints | undefined) =>
  ({ basicConstraints: { pathLength }, keyUsage: ['certSign', 'crlSign'], nameConstraints }) as const

/**
 * The authority key identifier for this CA's certificates and CRLs. The subject key identifier in the CA's certificate
 * is preferred to a computed one, because the tool that created the CA may compute it differently.
 */
export const authorityKeyIdentifier = ({ certificate, key }: Authority): string =>
  certificate.extensions.subjectKeyId ?? computeKeyIdentifier(key)

type Body = Omit<CertificateTemplate, 'subjectKeyId'>

type SubjectFields = Omit<Body, 'issuer' | 'authorityKeyId' | 'notBefore' | 'notAfter'>

function issue(authority: Authority, body: SubjectFields, validity: Validity): Promise<Certificate> {
  const { lifetimeMs, now = new Date(), notBefore: start = new Date(now.getTime() - backdateMs), serial } = validity
  const { certificate: issuer, key } = authority
  const { basicConstraints, keyUsage } = issuer.extensions
  if (basicConstraints === undefined || keyUsage?.includes('certSign') === false)
    throw notAllowedError('this certificate may not issue others', 'sign with the certificate and key of an authority')
  if (now > issuer.notAfter)
    throw new PkiError('pki/not-allowed', `the authority expired on ${issuer.notAfter.toISOString()}`, {
      hint: 'make a new authority and have it trusted everywhere',
    })
  const notBefore = new Date(Math.max(start.getTime(), issuer.notBefore.getTime()))
  const notAfter = new Date(Math.min(now.getTime() + lifetimeMs, issuer.notAfter.getTime()))
  const authorityKeyId = authorityKeyIdentifier(authority)
  return sign({ ...body, issuer: issuer.encoded.subject, authorityKeyId, notBefore, notAfter }, key, serial)
}

async function sign(body: Body, issuerKey: KeyObject, serial = newSerial()): Promise<Certificate> {
  const weakness = describeKeyWeakness(body.subjectKey)
  if (weakness !== undefined)
    throw new PkiError('pki/weak-key', weakness, { hint: 'make a new key; ECDSA P-256 suits everything' })
  const { generateCertificate } = await import('./x509-generators.ts')
  const template = { ...body, subjectKeyId: computeKeyIdentifier(body.subjectKey) }
  return decodeCertificate(await generateCertificate(template, serial, issuerKey))
}

/** A serial number of 126 random bits. It is unpredictable, and does not repeat after a CA is restored from backup. */
function newSerial(): string {
  const bytes = randomBytes(16)
  bytes[0] = ((bytes[0] ?? 0) & 0x3f) | 0x40
  return bytes.toString('hex')
}
