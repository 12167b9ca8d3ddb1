/** Certificates that no authority should issue: every field can be wrong. */
import { checkPrimeSync, generateKeyPairSync, type KeyObject, sign } from 'node:crypto'
import type { Authority, Certificate, NameConstraints, TlsKeyPurpose } from '@cluster/pki'
import {
  type AlternativeName,
  generalNameTags,
  parseAlternativeName,
  parseIpAddressBytes,
} from '../src/alternative-names.ts'
import * as asn1 from '../src/asn1.ts'
import { decodeCertificate } from '../src/certificate.ts'
import { encodeName } from '../src/distinguished-name.ts'
import { type CaConstraints, extensionOids, extKeyUsageOids, type KeyUsage, keyUsageBits } from '../src/extensions.ts'
import { publicKeyDer, renderKey } from '../src/key.ts'
import { encodeNameConstraints } from '../src/name-constraints.ts'
import { renderPem } from '../src/pem.ts'
import { dayMs } from '../src/profile.ts'

const { tags, explicitTag } = asn1

/** Any bytes under any tag, valid or not. */
export function der(tag: number, ...contents: readonly Buffer[]): Buffer {
  const bytes = asn1.encodeDer(asn1.octetString(Buffer.concat(contents)))
  bytes[0] = tag
  return bytes
}
export const sequence = (...contents: readonly Buffer[]): Buffer => der(tags.sequence, ...contents)
export const integer = (value: number): Buffer => asn1.encodeDer(asn1.integer(value))
export const objectId = (dotted: string): Buffer => asn1.encodeDer(asn1.objectId(dotted))
export const derNull = der(tags.null)
const derTrue = der(tags.boolean, Buffer.of(0xff))
const bitString = (content: Buffer): Buffer => der(tags.bitString, Buffer.of(0), content)
const time = (date: Date): Buffer =>
  der(tags.utcTime, Buffer.from(`${date.toISOString().slice(2, 19).replace(/\D/g, '')}Z`))

/** SHA-256 with the algorithm of an RSA or ECDSA key. */
const signatureField = (key: KeyObject): Buffer =>
  key.asymmetricKeyType === 'rsa'
    ? sequence(objectId('1.2.840.113549.1.1.11'), derNull)
    : sequence(objectId('1.2.840.10045.4.3.2'))

/** Any body with a correct signature. */
export const signDer = (body: Buffer, key: KeyObject): Buffer =>
  sequence(body, signatureField(key), bitString(sign('sha256', body, key)))

export type AnyCertificate = {
  readonly subject?: string
  readonly key: KeyObject
  /** Written in place of the key. */
  readonly keyDer?: Buffer
  readonly issuer: Pick<Authority, 'key'> & {
    readonly certificate?: { readonly encoded: { readonly subject: Buffer } }
  }
  readonly extensions?: readonly Buffer[]
  /** Days from now. */
  readonly from?: number
  readonly until?: number
  readonly serial?: Buffer
  /** The signature algorithm with its hash, if it is not that of the key. */
  readonly algorithm?: readonly [identifier: Buffer, hash: string]
  readonly now: Date
}

export function anyCertificateDer(options: AnyCertificate): Buffer {
  const { subject = 'leaf', key, issuer, extensions = [], from = -1, until = 30, serial = integer(7), now } = options
  const [algorithm, hash] = options.algorithm ?? [signatureField(issuer.key), 'sha256']
  const day = (days: number): Buffer => time(new Date(now.getTime() + days * dayMs))
  const body = sequence(
    der(explicitTag(0), integer(2)),
    serial,
    algorithm,
    issuer.certificate?.encoded.subject ?? encodeName(subject),
    sequence(day(from), day(until)),
    encodeName(subject),
    options.keyDer ?? publicKeyDer(key),
    der(explicitTag(3), sequence(...extensions)),
  )
  return sequence(body, algorithm, bitString(sign(hash, body, issuer.key)))
}

export const anyCertificate = (options: AnyCertificate): Certificate => decodeCertificate(anyCertificateDer(options))

/** An extension with any number and content. */
export const anyExtension = (identifier: string, value: Buffer, isCritical = false): Buffer =>
  sequence(objectId(identifier), ...(isCritical ? [derTrue] : []), der(tags.octetString, value))

/** Well-formed extensions, in any combination. */
export const extension = {
  basicConstraints: (ca: CaConstraints | undefined): Buffer =>
    anyExtension(extensionOids.basicConstraints, ca === undefined ? sequence() : sequence(derTrue), true),
  keyUsage: (usages: readonly KeyUsage[]): Buffer => {
    const bits = usages.map((usage) => keyUsageBits.indexOf(usage))
    const byte = bits.reduce((sum, bit) => sum | (0x80 >> bit), 0)
    return anyExtension(extensionOids.keyUsage, der(tags.bitString, Buffer.of(7 - Math.max(...bits), byte)), true)
  },
  extKeyUsage: (purposes: readonly TlsKeyPurpose[]): Buffer =>
    anyExtension(extensionOids.extKeyUsage, sequence(...purposes.map((purpose) => objectId(extKeyUsageOids[purpose])))),
  subjectAltName: (names: readonly AlternativeName[]): Buffer => {
    const encode = ({ kind, value }: AlternativeName): Buffer =>
      der(generalNameTags[kind === 'other' ? 'dns' : kind], parseIpAddressBytes(value) ?? Buffer.from(value))
    return anyExtension(extensionOids.subjectAltName, sequence(...names.map(encode)))
  },
  nameConstraints: (constraints: NameConstraints): Buffer =>
    anyExtension(extensionOids.nameConstraints, asn1.encodeDer(encodeNameConstraints(constraints)), true),
}

/** A DNS name as it stands, without the checks that a decent authority makes. */
export const anyDnsNames = (...names: readonly string[]): Buffer =>
  anyExtension('2.5.29.17', sequence(...names.map((name) => der(0x82, Buffer.from(name, 'latin1')))))

/** Names as an authority writes them, also those that it may not. */
export const anyNames = (...names: readonly string[]): Buffer =>
  extension.subjectAltName(names.map(parseAlternativeName))

/** What a server's certificate has, for tables that change one thing. */
export const serverExtensions = [
  extension.basicConstraints(undefined),
  extension.keyUsage(['digitalSignature']),
  extension.extKeyUsage(['server']),
  anyDnsNames('web.example.org'),
]

/** For `algorithm`: ECDSA with a broken hash. */
export const sha1 = [sequence(objectId('1.2.840.10045.4.1')), 'sha1'] as const
/** With an RSA key only. */
export const md5 = [sequence(objectId('1.2.840.113549.1.1.4'), Buffer.of(5, 0)), 'md5'] as const

/** A purpose whose number has 3,000 bytes. */
export const endlessPurpose = anyExtension('2.5.29.37', sequence(der(tags.objectId, Buffer.alloc(3000, 0x7f))))

/** For `keyDer`: a DSA key that is a negative number. */
export const negativeKey = sequence(
  sequence(objectId('1.2.840.10040.4.1'), sequence(integer(23), integer(11), integer(4))),
  bitString(der(tags.integer, Buffer.of(0x80))),
)

/** A certificate that was not parsed, and so may have a key that `readCertificate` refuses. It can be an `issuer`. */
export const unparsedCertificate = (options: AnyCertificate) => ({
  pem: renderPem('CERTIFICATE', anyCertificateDer(options)),
  encoded: { subject: encodeName(options.subject ?? 'leaf') },
})

/** A certificate request with any SubjectPublicKeyInfo, signed with `key`. */
export const anyRequestPem = (keyDer: Buffer, key: KeyObject): string =>
  renderPem('CERTIFICATE REQUEST', signDer(sequence(integer(0), encodeName('any'), keyDer, der(explicitTag(0))), key))

const bigInteger = (value: bigint): Buffer => asn1.encodeDer(asn1.integer(value))

/** For `keyDer`: an RSA key with any numbers. */
export const anyRsaKey = (modulus: bigint, exponent: bigint): Buffer =>
  sequence(
    sequence(objectId('1.2.840.113549.1.1.1'), derNull),
    bitString(sequence(bigInteger(modulus), bigInteger(exponent))),
  )

/**
 * For `keyDer`: a key that OpenSSL needs a fifth of a second to decode. Its curve has explicit parameters, with a prime
 * k · 2⁶⁴⁰ + 1, modulo which square roots are slowest. The base point and the key are compressed, so each needs one.
 */
export function costlyCurveKey(): Buffer {
  let prime = (1n << 640n) + 1n
  while (!checkPrimeSync(prime, { checks: 1 })) prime += 1n << 641n
  const element = (value: bigint): Buffer =>
    Buffer.from(value.toString(16).padStart(Math.ceil(prime.toString(16).length / 2) * 2, '0'), 'hex')
  // y² = x³ + x + b has a point at x = 0 if b is a square. A large one keeps the root from being found early.
  const b = 3n ** 777n % prime
  const point = Buffer.concat([Buffer.of(2), element(0n)])
  const parameters = sequence(
    integer(1),
    sequence(objectId('1.2.840.10045.1.1'), bigInteger(prime)),
    sequence(der(tags.octetString, element(1n)), der(tags.octetString, element((b * b + 2n * b + 1n) % prime))),
    der(tags.octetString, point),
    bigInteger(prime),
    integer(1),
  )
  return sequence(sequence(objectId('1.2.840.10045.2.1'), parameters), bitString(point))
}

/** The TLS credentials of a stranger: a certificate of its own, followed by so many with a `costlyCurveKey`. */
export function costlyChain(count: number): { readonly key: string; readonly cert: string } {
  const { privateKey: key } = generateKeyPairSync('ec', { namedCurve: 'P-256' })
  const own = { key, issuer: { key }, now: new Date() }
  const keyDer = costlyCurveKey()
  const behind = Array.from({ length: count }, (_, at) => ({ ...own, subject: `costly ${at}`, keyDer }))
  return { key: renderKey(key), cert: [own, ...behind].map((one) => unparsedCertificate(one).pem).join('') }
}
