/**
 * Reads certificates (RFC 5280 §4.1). Once its size and its key are known to be harmless, OpenSSL parses each one and
 * verifies its signature. Names and extensions, which `X509Certificate` exposes only as display text or not at all, are
 * taken from the same bytes.
 */

import { type KeyObject, X509Certificate } from 'node:crypto'
import { decodeChildren, decodeDer, encodeSequence, explicitTag, findTag, identifierOctet } from './asn1.ts'
import { type DistinguishedName, decodeName } from './distinguished-name.ts'
import { malformedError } from './errors.ts'
import { decodeExtensions, type Extensions } from './extensions.ts'
import { memoizeRecent, verifyOnce } from './memo.ts'
import { extractDerBlocks, renderPem } from './pem.ts'
import { screenCertificateKey, usableKey } from './public-key.ts'
import { decodeSignatureAlgorithm, type SignatureAlgorithm } from './signature.ts'

/** A parsed X.509 certificate. Parsing does not validate it: see `check`. */
export type Certificate = {
  readonly pem: string
  /** The serial number in lower-case hexadecimal. Unique per issuer. */
  readonly serial: string
  readonly subject: DistinguishedName
  readonly issuer: DistinguishedName
  readonly notBefore: Date
  readonly notAfter: Date
  readonly publicKey: KeyObject
  readonly signatureAlgorithm: SignatureAlgorithm
  readonly extensions: Extensions
  /** SHA-256 of the whole certificate, hexadecimal. */
  readonly fingerprint: string
  /** The DER of the subject and issuer names: a certificate is matched to its issuer by these bytes. */
  readonly encoded: { readonly subject: Buffer; readonly issuer: Buffer }
  /** OpenSSL's object. Node 20 crashes in its `keyUsage` and `toLegacyObject()` on some hostile certificates. */
  readonly x509: X509Certificate
}

/** The size limit of a certificate or a request: above one with a hundred names of the greatest length. */
export const sizeBytesMax = 32 * 1024

/** The first certificate in PEM or DER. Those after it are not decoded. @throws `pki/malformed`, `pki/weak-key` */
export const readCertificate = (data: string | Uint8Array): Certificate => {
  const [first] = extractDerBlocks(data, 'CERTIFICATE')
  if (first === undefined) throw malformedError('there is no certificate in it')
  return decodeCertificate(first)
}

/** All certificates of a chain or bundle, in the order of the file. @throws `pki/malformed`, `pki/weak-key` */
export const readCertificates = (data: string | Uint8Array): readonly Certificate[] =>
  extractDerBlocks(data, 'CERTIFICATE').map(decodeCertificate)

/**
 * Refuses a certificate that would be costly for OpenSSL to parse or to verify with, without calling OpenSSL.
 *
 * @throws `pki/weak-key` unless the key is Ed25519, on P-256, P-384 or P-521, or RSA of a usual size; `pki/malformed`
 */
export function screenCertificate(der: Buffer): void {
  decodeScreened(der)
}

function decodeScreened(der: Buffer) {
  if (der.length > sizeBytesMax) throw malformedError(`the certificate is larger than ${sizeBytesMax} bytes`)
  const [tbs, algorithm] = decodeChildren(decodeDer(der))
  const fields = decodeChildren(tbs)
  screenCertificateKey(fields)
  return { fields, algorithm }
}

/** Equal bytes may give the same object. Sixteen are enough for a machine's own, its CAs' and the members' certificates. */
export const decodeCertificate = memoizeRecent(16, parseCertificate)

function parseCertificate(der: Buffer): Certificate {
  const { fields, algorithm } = decodeScreened(der)
  const pem = renderPem('CERTIFICATE', der)
  // Pass PEM, not DER: Node first searches raw bytes for a PEM block, which could be another certificate inside an
  // extension.
  const x509 = parseWithOpenssl(pem)
  const publicKey = usableKey(() => x509.publicKey)
  const [notBefore, notAfter] = [new Date(x509.validFrom), new Date(x509.validTo)]
  if (Number.isNaN(+notBefore + +notAfter)) throw malformedError('its validity period cannot be read')
  if (x509.serialNumber.startsWith('-')) throw malformedError('its serial number is negative')

  const [, , issuer, , subject] = fields.filter((field) => identifierOctet(field) !== explicitTag(0))
  const extensions = findTag(fields, explicitTag(3))
  if (extensions !== undefined && findTag(fields, explicitTag(0)) === undefined)
    throw malformedError('extensions need version 3')
  return {
    pem,
    serial: renderSerial(BigInt(`0x${x509.serialNumber}`)),
    subject: decodeName(subject),
    issuer: decodeName(issuer),
    notBefore,
    notAfter,
    publicKey,
    signatureAlgorithm: decodeSignatureAlgorithm(algorithm),
    extensions: decodeExtensions(extensions && decodeChildren(extensions, explicitTag(3))[0]),
    fingerprint: x509.fingerprint256.replaceAll(':', '').toLowerCase(),
    encoded: { subject: encodeSequence(subject), issuer: encodeSequence(issuer) },
    x509,
  }
}

function parseWithOpenssl(pem: string): X509Certificate {
  try {
    return new X509Certificate(pem)
  } catch (cause) {
    throw malformedError('OpenSSL cannot parse the certificate', cause)
  }
}

/** A serial number in hexadecimal, padded to whole bytes. */
export function renderSerial(serial: bigint): string {
  const digits = serial.toString(16)
  return digits.length % 2 === 0 ? digits : `0${digits}`
}

/** Whether the certificate's issuer field equals the subject of `issuer`. The signature is not verified. */
export const hasIssuerName = ({ encoded }: Certificate, issuer: Certificate): boolean =>
  encoded.issuer.equals(issuer.encoded.subject)

/** Whether `issuer` issued the certificate: the names match, and the signature is valid with an accepted algorithm. */
export const isIssuedBy = (certificate: Certificate, issuer: Certificate): boolean =>
  hasIssuerName(certificate, issuer) &&
  certificate.signatureAlgorithm.scheme !== undefined &&
  verifyOnce(certificate.x509, issuer.publicKey, () => certificate.x509.verify(issuer.publicKey))

/** Whether subject and issuer are equal, as in a root certificate. */
export const isSelfIssued = (certificate: Certificate): boolean => hasIssuerName(certificate, certificate)
