/**
 * Decides from the bytes whether OpenSSL may decode a public key. OpenSSL decodes the key whenever it parses a
 * certificate, and the sender chooses what that costs: a compressed point on a curve with explicit parameters takes up
 * to a second, and an RSA key with a long exponent makes each signature check a hundred times slower.
 */
import { createPublicKey, type KeyObject } from 'node:crypto'
import { excerpt } from '@cluster/prelude'
import * as asn1 from './asn1.ts'
import { malformedError, PkiError } from './errors.ts'

const { tags } = asn1

const keyAlgorithms: Readonly<Record<string, 'ec' | 'rsa' | 'ed25519'>> = {
  '1.2.840.10045.2.1': 'ec',
  '1.2.840.113549.1.1.1': 'rsa',
  '1.2.840.113549.1.1.10': 'rsa',
  '1.3.101.112': 'ed25519',
}
/** P-256, P-384 and P-521. */
const allowedCurves = ['1.2.840.10045.3.1.7', '1.3.132.0.34', '1.3.132.0.35']
const modulusBitsMax = 8192
/** Nearly all keys use 65537. */
const exponentMax = 0xffffffn

const refusedKey = (reason: string): PkiError =>
  new PkiError('pki/weak-key', reason, { hint: 'make a new key; ECDSA P-256 suits everything' })

/** @param keyInfo a SubjectPublicKeyInfo (RFC 5280 §4.1.2.7) */
function screenKey(keyInfo: asn1.Asn1 | undefined): void {
  const [algorithm, key] = asn1.decodeChildren(keyInfo)
  const [identifier, parameters] = asn1.decodeChildren(algorithm)
  const oid = asn1.decodeObjectId(identifier)
  const kind = keyAlgorithms[oid]
  if (kind === undefined) throw refusedKey(`keys of the type ${excerpt(oid)} are not used in TLS`)
  if (kind === 'ec') {
    if (parameters === undefined || asn1.identifierOctet(parameters) !== tags.objectId)
      throw refusedKey('its key is on a curve that has no name')
    const curve = asn1.decodeObjectId(parameters)
    if (!allowedCurves.includes(curve))
      throw refusedKey(`its key is on the curve ${excerpt(curve)}, which is not P-256, P-384 or P-521`)
  }
  if (kind === 'rsa') {
    const [modulus, exponent] = asn1.decodeChildren(asn1.decodeDer(asn1.decodeBitString(key)))
    if (asn1.decodeInteger(modulus) >> BigInt(modulusBitsMax) > 0n)
      throw refusedKey(`its RSA key has more than ${modulusBitsMax} bits`)
    if (asn1.decodeInteger(exponent) > exponentMax) throw refusedKey('its RSA key has an exponent of more than 24 bits')
  }
}

/** Screens the key among the fields of a TBSCertificate. @throws `pki/weak-key`, `pki/malformed` */
export function screenCertificateKey(fields: readonly asn1.Asn1[]): void {
  const hasVersion = fields[0] !== undefined && asn1.identifierOctet(fields[0]) === asn1.explicitTag(0)
  const [serial, algorithm, issuer, validity, subject, keyInfo] = fields.slice(hasVersion ? 1 : 0)
  // With exactly these tags before it, OpenSSL takes the same bytes for the key. It also reads tags of several bytes,
  // which node-forge does not.
  asn1.expectTag(serial, tags.integer)
  for (const field of [algorithm, issuer, validity, subject]) asn1.expectTag(field, tags.sequence)
  screenKey(keyInfo)
}

/** Reads a SubjectPublicKeyInfo. @throws `pki/weak-key`, `pki/malformed` */
export function readPublicKey(keyInfo: asn1.Asn1 | undefined): KeyObject {
  screenKey(keyInfo)
  return usableKey(() => createPublicKey({ key: asn1.encodeSequence(keyInfo), format: 'der', type: 'spki' }))
}

/** The key that `read` returns, unless Node would crash on it later. @throws `pki/malformed` */
export function usableKey(read: () => KeyObject): KeyObject {
  try {
    const key = read()
    // Reject an EC key that is the point at infinity: exporting it throws, while reading its curve would crash Node.
    key.export({ format: 'der', type: 'spki' })
    return key
  } catch (cause) {
    throw malformedError('its public key cannot be read', cause)
  }
}
