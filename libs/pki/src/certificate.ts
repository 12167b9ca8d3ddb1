/** A certificate as values (RFC 5280 §4.1). */
import { createHash, createPublicKey, type KeyObject } from 'node:crypto'
import { DerFields, type DerValue, integerOf, malformed, readDer, replacement, tags, timeOf, wrapper } from './der.ts'
import { type DistinguishedName, decodeName } from './distinguished-name.ts'
import { decodeExtensions, type Extensions } from './extensions.ts'
import { isSignedBy, readSigned, type Signed } from './key.ts'
import { blocksOf, renderPem } from './pem.ts'

export type Certificate = {
  /** The text that servers and clients want in their files. */
  readonly pem: string
  /** Hexadecimal, as OpenSSL prints it but in small letters. Unique for one issuer. */
  readonly serial: string
  readonly subject: DistinguishedName
  readonly issuer: DistinguishedName
  readonly notBefore: Date
  readonly notAfter: Date
  readonly publicKey: KeyObject
  readonly extensions: Extensions
  /** SHA-256 of the whole certificate, hexadecimal. */
  readonly fingerprint: string
  /** The parts as they were written: names are compared by their bytes, and the signature covers these. */
  readonly encoded: { readonly subject: Buffer; readonly issuer: Buffer; readonly signed: Signed }
}

/** The first certificate in PEM or DER. @throws `pki/malformed` */
export const readCertificate = (data: string | Uint8Array): Certificate => {
  const [first] = readCertificates(data)
  if (first === undefined) throw malformed('there is no certificate in it')
  return first
}

/** All certificates of a chain or bundle, in the order of the file. @throws `pki/malformed` */
export const readCertificates = (data: string | Uint8Array): readonly Certificate[] =>
  blocksOf(data, 'CERTIFICATE').map(decodeCertificate)

export function decodeCertificate(der: Buffer): Certificate {
  const signed = readSigned(readDer(der))
  const fields = new DerFields(signed.body)
  const version = fields.optional(wrapper(0))
  const serial = serialOf(fields.next(tags.integer))
  const algorithm = fields.next(tags.sequence)
  if (!algorithm.encoded.equals(signed.encodedAlgorithm)) throw malformed('it names two signature algorithms')
  const issuer = fields.next(tags.sequence)
  const validity = new DerFields(fields.next(tags.sequence))
  const notBefore = timeOf(validity.next(tags.utcTime, tags.generalizedTime))
  const notAfter = timeOf(validity.next(tags.utcTime, tags.generalizedTime))
  const subject = fields.next(tags.sequence)
  const key = fields.next(tags.sequence)
  // Two identifiers that nobody has used since 1996.
  fields.optional(replacement(1))
  fields.optional(replacement(2))
  const extensions = fields.optional(wrapper(3))
  fields.end()
  if (extensions !== undefined && version === undefined) throw malformed('extensions need version 3')
  return {
    pem: renderPem('CERTIFICATE', der),
    serial,
    subject: decodeName(subject),
    issuer: decodeName(issuer),
    notBefore,
    notAfter,
    publicKey: readPublicKey(key.encoded),
    extensions: decodeExtensions(extensions && readDer(extensions.content)),
    fingerprint: createHash('sha256').update(der).digest('hex'),
    encoded: { subject: subject.encoded, issuer: issuer.encoded, signed },
  }
}

/** The number of a certificate: hexadecimal, whole bytes. */
export function serialOf(value: DerValue): string {
  const digits = integerOf(value).toString(16)
  return digits.length % 2 === 0 ? digits : `0${digits}`
}

export function readPublicKey(der: Buffer): KeyObject {
  try {
    const key = createPublicKey({ key: der, format: 'der', type: 'spki' })
    // Node reads the point at infinity as a key, and aborts the process when asked for its curve. Writing it only throws.
    key.export({ format: 'der', type: 'spki' })
    return key
  } catch (cause) {
    throw malformed('its public key cannot be read', cause)
  }
}

/** Whether `issuer` made this certificate: the names match, and so does the signature. */
export const isIssuedBy = (certificate: Certificate, issuer: Certificate): boolean =>
  certificate.encoded.issuer.equals(issuer.encoded.subject) && isSignedBy(certificate.encoded.signed, issuer.publicKey)

/** Whether it names itself as its issuer, as roots do. */
export const isSelfIssued = ({ encoded }: Certificate): boolean => encoded.subject.equals(encoded.issuer)
