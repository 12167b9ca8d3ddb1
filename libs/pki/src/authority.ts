/** An authority makes certificates: roots, intermediates, and those of servers and clients (RFC 5280 §4). */
import { type KeyObject, randomBytes } from 'node:crypto'
import { type AlternativeName, parseAlternativeName } from './alternative-names.ts'
import { type Certificate, decodeCertificate, isIssuedBy } from './certificate.ts'
import { commonNameOf, encodeName, type NameKind, renderName } from './distinguished-name.ts'
import { PkiError } from './errors.ts'
import type { Purpose } from './extensions.ts'
import { createKey, type KeyType, keyIdOf, publicKeyDer, weaknessOf } from './key.ts'
import { allowsName, type NameConstraints } from './name-constraints.ts'
import { dayMs, type Profile, type ProfileName, profiles } from './profile.ts'
import { isRole, roleName } from './role.ts'
import type { CertificateTemplate } from './x509-generators.ts'

export type Authority = {
  readonly certificate: Certificate
  readonly key: KeyObject
  /** What a server sends after its own certificate: the intermediates up to the root, without the root. */
  readonly chain: readonly Certificate[]
}

/** A common name, or parts like `[['O', 'example'], ['CN', 'core-01']]`. */
export type Subject = string | readonly (readonly [kind: NameKind, value: string])[]

export type AuthorityOptions = {
  readonly subject: Subject
  readonly keyType?: KeyType | undefined
  /** A key that is there already, instead of a new one. */
  readonly key?: KeyObject | undefined
  readonly lifetimeMs?: number | undefined
  /** How many authorities may follow below this one. */
  readonly pathLength?: number | undefined
  /** The only names that it may issue certificates for. */
  readonly nameConstraints?: NameConstraints | undefined
  readonly now?: Date | undefined
}

export type CertificateOptions = {
  readonly profile: ProfileName | Profile
  readonly subject: Subject
  /** The key of the holder; of a private key only the public half is used. */
  readonly key: KeyObject
  /** DNS names and addresses under which a server is reached. */
  readonly names?: readonly string[] | undefined
  readonly lifetimeMs?: number | undefined
  readonly now?: Date | undefined
}

/** Clocks of machines differ: a new certificate is valid a little earlier. */
const backdateMs = 5 * 60 * 1000
const namesMax = 100

/**
 * An authority from a certificate and a key that are there already.
 *
 * @param chain the intermediates from this one up to the root, without the root
 * @throws `pki/not-allowed` if they do not belong together
 */
export function authorityOf(certificate: Certificate, key: KeyObject, chain: readonly Certificate[] = []): Authority {
  if (!publicKeyDer(key).equals(publicKeyDer(certificate.publicKey)))
    throw new PkiError('pki/not-allowed', `the private key is not that of ${renderName(certificate.subject)}`, {
      hint: 'take the certificate and the key from the same place',
    })
  return { certificate, key, chain }
}

/** A root: an authority that nobody stands above. For ten years, with one level of intermediates, unless told otherwise. */
export async function createAuthority(options: AuthorityOptions): Promise<Authority> {
  const { subject, keyType, lifetimeMs = 3650 * dayMs, pathLength = 1, nameConstraints, now = new Date() } = options
  const key = options.key ?? (await createKey(keyType))
  const name = encodeName(subject)
  const validity = { notBefore: new Date(now.getTime() - backdateMs), notAfter: new Date(now.getTime() + lifetimeMs) }
  const body = { ...caExtensions(pathLength, nameConstraints), subject: name, subjectKey: key }
  const certificate = await sign({ ...body, ...validity, issuer: name, authorityKeyId: keyIdOf(key) }, key)
  return { certificate, key, chain: [] }
}

/**
 * An authority below another one, for three years unless told otherwise. The root's key can then be kept off the network.
 *
 * @throws `pki/not-allowed` if `parent` may not have any below it
 */
export async function createIntermediate(parent: Authority, options: AuthorityOptions): Promise<Authority> {
  const { subject, keyType, lifetimeMs = 3 * 365 * dayMs, pathLength = 0, nameConstraints, now = new Date() } = options
  const left = parent.certificate.extensions.basicConstraints?.pathLength ?? Number.POSITIVE_INFINITY
  if (pathLength >= left)
    throw new PkiError(
      'pki/not-allowed',
      `the authority allows ${left} levels of authorities below it, not ${pathLength + 1}`,
      {
        hint: 'issue it by the root, or make a root with a larger path length',
      },
    )
  const key = options.key ?? (await createKey(keyType))
  const body = { ...caExtensions(pathLength, nameConstraints), subject: encodeName(subject), subjectKey: key }
  const certificate = await issue(parent, body, lifetimeMs, now)
  return { certificate, key, chain: [certificate, ...parent.chain] }
}

/**
 * A certificate for a server, a client or both. It never outlives its authority.
 *
 * @throws `pki/invalid-name`, `pki/weak-key`, `pki/not-allowed`
 */
export async function issueCertificate(authority: Authority, options: CertificateOptions): Promise<Certificate> {
  const { purposes, lifetimeMs }: Profile =
    typeof options.profile === 'string' ? profiles[options.profile] : options.profile
  const names = uniqueNames([...(options.names ?? []).map(parseAlternativeName), ...confirmedRole(options)])
  if (names.length === 0 && purposes.includes('server'))
    throw new PkiError('pki/invalid-name', 'a certificate for a server needs the names that clients dial', {
      hint: 'give its DNS names and IP addresses; clients do not look at the common name',
    })
  const holder = { subject: encodeName(options.subject), key: options.key, names, purposes }
  return await issueTo(authority, holder, options.lifetimeMs ?? lifetimeMs, options.now)
}

/**
 * A certificate for the same holder, key, names and purposes, for as long as the old one was unless told otherwise. Whether the old one was
 * revoked is for the caller to know.
 *
 * @param issuer who issued the old one, if that was another authority
 * @throws `pki/not-allowed` if `issuer` did not
 */
export async function renewCertificate(
  authority: Authority,
  old: Certificate,
  options: {
    readonly issuer?: Certificate | undefined
    readonly lifetimeMs?: number | undefined
    readonly now?: Date | undefined
  } = {},
): Promise<Certificate> {
  const { issuer = authority.certificate, now } = options
  if (!isIssuedBy(old, issuer) || old.extensions.basicConstraints !== undefined)
    throw new PkiError('pki/not-allowed', `${renderName(issuer.subject)} did not issue this certificate`, {
      hint: 'renew it where it was issued, or make a new request',
    })
  const { subjectAltName: names, extKeyUsage: purposes = [] } = old.extensions
  const holder = {
    subject: old.encoded.subject,
    key: old.publicKey,
    names: names.filter(({ kind }) => kind !== 'other'),
    purposes: (['server', 'client'] as const).filter((purpose) => purposes.includes(purpose)),
  }
  const lifetimeMs = options.lifetimeMs ?? old.notAfter.getTime() - old.notBefore.getTime() - backdateMs
  return await issueTo(authority, holder, lifetimeMs, now)
}

type Holder = {
  readonly subject: Buffer
  readonly key: KeyObject
  readonly names: readonly AlternativeName[]
  readonly purposes: readonly Purpose[]
}

function issueTo(authority: Authority, holder: Holder, lifetimeMs: number, now = new Date()): Promise<Certificate> {
  const { subject, key, names, purposes } = holder
  const { nameConstraints } = authority.certificate.extensions
  const outside = names.find((name) => nameConstraints !== undefined && !allowsName(nameConstraints, name))
  if (outside !== undefined)
    throw new PkiError('pki/not-allowed', `this authority may not issue certificates for ${outside.value}`, {
      hint: `it may for ${nameConstraints?.permitted.join(', ') || 'everything but some names'}`,
    })
  // In the RSA key exchange of TLS 1.2 and older, the client encrypts a secret with the server's key.
  const keyUsage = [
    'digitalSignature',
    ...(key.asymmetricKeyType === 'rsa' ? (['keyEncipherment'] as const) : []),
  ] as const
  return issue(
    authority,
    { subject, subjectKey: key, keyUsage, extKeyUsage: purposes, subjectAltName: names },
    lifetimeMs,
    now,
  )
}

/** The text for a server's certificate file: its own certificate, then the intermediates. */
export const renderChain = (certificate: Certificate, authority: Authority): string =>
  [certificate, ...authority.chain].map(({ pem }) => pem).join('')

function confirmedRole({ profile, subject }: CertificateOptions): readonly AlternativeName[] {
  if (typeof profile !== 'string' || !isRole(profile)) return []
  const holder = typeof subject === 'string' ? subject : commonNameOf(subject)
  if (!holder) throw new PkiError('pki/invalid-name', `a certificate with the profile ${profile} needs one common name`)
  return [roleName(profile, holder)]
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

/** The name of an authority's key in what it issues: other programs may have chosen another one than ours. */
export const authorityIdOf = ({ certificate, key }: Authority): string =>
  certificate.extensions.subjectKeyId ?? keyIdOf(key)

type Body = Omit<CertificateTemplate, 'subjectKeyId'>

function issue(
  authority: Authority,
  body: Omit<Body, 'issuer' | 'authorityKeyId' | 'notBefore' | 'notAfter'>,
  lifetimeMs: number,
  now: Date,
): Promise<Certificate> {
  const { certificate: issuer, key } = authority
  const { basicConstraints, keyUsage } = issuer.extensions
  if (basicConstraints === undefined || keyUsage?.includes('certSign') === false)
    throw new PkiError('pki/not-allowed', 'this certificate may not issue others', {
      hint: 'sign with the certificate and key of an authority',
    })
  if (now > issuer.notAfter)
    throw new PkiError('pki/not-allowed', `the authority expired on ${issuer.notAfter.toISOString()}`, {
      hint: 'make a new authority and have it trusted everywhere',
    })
  const notBefore = new Date(Math.max(now.getTime() - backdateMs, issuer.notBefore.getTime()))
  const notAfter = new Date(Math.min(now.getTime() + lifetimeMs, issuer.notAfter.getTime()))
  return sign(
    { ...body, issuer: issuer.encoded.subject, authorityKeyId: authorityIdOf(authority), notBefore, notAfter },
    key,
  )
}

async function sign(body: Body, issuerKey: KeyObject): Promise<Certificate> {
  const weakness = weaknessOf(body.subjectKey)
  if (weakness !== undefined)
    throw new PkiError('pki/weak-key', weakness, { hint: 'make a new key; ECDSA P-256 suits everything' })
  const { generateCertificate } = await import('./x509-generators.ts')
  const template = { ...body, subjectKeyId: keyIdOf(body.subjectKey) }
  return decodeCertificate(await generateCertificate(template, newSerial(), issuerKey))
}

/** 126 random bits: a restored depot does not repeat them, and nobody guesses the next one. */
function newSerial(): string {
  const bytes = randomBytes(16)
  bytes[0] = ((bytes[0] ?? 0) & 0x3f) | 0x40
  return bytes.toString('hex')
}
