/** Generates, reads and writes private keys, and decides which keys are strong enough. */

import {
  type AsymmetricKeyDetails,
  createCipheriv,
  createHash,
  createPrivateKey,
  createPublicKey,
  generateKeyPair,
  type KeyObject,
  pbkdf2Sync,
  randomBytes,
} from 'node:crypto'
import { promisify } from 'node:util'
import { argumentRules as is } from '@cluster/prelude'
import { rules, validate } from './arguments.ts'
import * as asn1 from './asn1.ts'
import { PkiError } from './errors.ts'
import { renderPem } from './pem.ts'

/** The kinds of keys that `createKey` generates. */
export const keyTypes = ['ecdsa-p256', 'ecdsa-p384', 'ed25519', 'rsa-2048', 'rsa-3072', 'rsa-4096'] as const

/** P-256 is fast and supported everywhere. RSA is for clients from before 2014. */
export type KeyType = (typeof keyTypes)[number]

export const keyTypeRule = is.optional(is.oneOf(keyTypes))

const generate = promisify(generateKeyPair)

/** Generates a private key, by default ECDSA on P-256. `renderKey` converts it to PEM. @throws `pki/invalid-argument` */
export async function createKey(type: KeyType = 'ecdsa-p256'): Promise<KeyObject> {
  validate.argument('type', type, keyTypeRule)
  if (type === 'ed25519') return (await generate('ed25519', {})).privateKey
  if (type.startsWith('rsa-')) return (await generate('rsa', { modulusLength: Number(type.slice(4)) })).privateKey
  return (await generate('ec', { namedCurve: `P-${type.slice(-3)}` })).privateKey
}

/**
 * Reads a private key from PEM: PKCS#8, PKCS#1 or SEC 1, plain or encrypted, including the legacy encryption with
 * `DEK-Info`.
 *
 * @throws `pki/wrong-passphrase`, `pki/malformed`
 */
export async function readKey(pem: string | Buffer, passphrase: string | Buffer = ''): Promise<KeyObject> {
  validate.argument('pem', pem, rules.data)
  validate.argument('passphrase', passphrase, rules.passphrase)
  const text = Buffer.from(pem).toString('latin1')
  const legacy = /^Proc-Type: 4,ENCRYPTED/m.test(text) ? await import('./password-encryption.ts') : undefined
  const isEncrypted = legacy !== undefined || /^-----BEGIN ENCRYPTED/m.test(text)
  const isEmpty = passphrase.length === 0
  try {
    // Try an empty passphrase on legacy PEM, because etcd-ca encrypts with one. Skip that for encrypted PKCS#8: the
    // attempt is slow, and no tool writes such a file.
    if (!isEmpty || !text.includes('BEGIN ENCRYPTED'))
      return createPrivateKey({ key: legacy?.decryptLegacyPem(text, passphrase) ?? pem, passphrase })
  } catch (cause) {
    if (!isEncrypted)
      throw new PkiError('pki/malformed', 'there is no private key in it', {
        hint: 'give a file with BEGIN PRIVATE KEY, BEGIN EC PRIVATE KEY or BEGIN RSA PRIVATE KEY',
        cause,
      })
  }
  // OpenSSL's error is dropped: with a wrong passphrase it only describes the garbage that was decrypted.
  const why = isEmpty ? 'no passphrase was given' : 'the passphrase is wrong'
  throw new PkiError('pki/wrong-passphrase', `the private key is encrypted, and ${why}`)
}

/**
 * The iteration count that OWASP recommends for PBKDF2 with SHA-256: one passphrase guess takes about 0.1 s of CPU
 * time. Node's own key export uses only 2,048.
 */
const iterations = 600_000

/** An empty passphrase is usually a variable that was not set, and would protect nothing. */
const notEmpty = {
  ...rules.passphrase,
  expected: 'at least one character, or undefined for an unencrypted key',
  test: (value: unknown) => Object(value).length !== 0,
}

/** Renders a private key as PKCS#8 in PEM, encrypted with PBES2 if a passphrase is given. @throws `pki/invalid-argument` */
export function renderKey(key: KeyObject, passphrase?: string | Buffer | undefined): string {
  validate.argument('key', key, rules.privateKey)
  validate.argument('passphrase', passphrase, rules.passphrase)
  validate.argument('passphrase', passphrase, notEmpty)
  if (passphrase !== undefined) return renderPem('ENCRYPTED PRIVATE KEY', asn1.encodeDer(encryptKey(key, passphrase)))
  return renderPem('PRIVATE KEY', key.export({ type: 'pkcs8', format: 'der' }))
}

/** A private key as EncryptedPrivateKeyInfo (RFC 5958). */
export function encryptKey(key: KeyObject, passphrase: string | Buffer): asn1.Asn1 {
  const plain = key.export({ type: 'pkcs8', format: 'der' })
  const { scheme, encrypted } = encryptPbes2(passphrase, plain)
  plain.fill(0)
  return asn1.sequence(scheme, asn1.octetString(encrypted))
}

/** Encrypts with PBES2 (RFC 8018): PBKDF2 and AES-256-CBC. `scheme` is the AlgorithmIdentifier with salt and IV. */
export function encryptPbes2(passphrase: string | Buffer, plain: Buffer) {
  const [salt, iv] = [randomBytes(16), randomBytes(16)]
  const cipher = createCipheriv('aes-256-cbc', pbkdf2Sync(passphrase, salt, iterations, 32, 'sha256'), iv)
  const encrypted = Buffer.concat([cipher.update(plain), cipher.final()])
  const derivation = asn1.sequence(
    asn1.objectId('1.2.840.113549.1.5.12'),
    asn1.sequence(
      asn1.octetString(salt),
      asn1.integer(iterations),
      asn1.sequence(asn1.objectId('1.2.840.113549.2.9'), asn1.nullValue()),
    ),
  )
  const encryption = asn1.sequence(asn1.objectId('2.16.840.1.101.3.4.1.42'), asn1.octetString(iv))
  return {
    scheme: asn1.sequence(asn1.objectId('1.2.840.113549.1.5.13'), asn1.sequence(derivation, encryption)),
    encrypted,
  }
}

/**
 * `asymmetricKeyDetails` of EC and RSA keys only. Node 20 aborts the process when it reads them from a DSA key that is
 * a negative number.
 */
export const readEcOrRsaKeyDetails = (key: KeyObject): AsymmetricKeyDetails =>
  (['ec', 'rsa', 'rsa-pss'].includes(key.asymmetricKeyType ?? '') && key.asymmetricKeyDetails) || {}

/** The type and size of a key for display: `ECDSA prime256v1`, `RSA 2048`. */
export function describeKey(key: KeyObject): string {
  const { asymmetricKeyType } = key
  const { namedCurve, modulusLength } = readEcOrRsaKeyDetails(key)
  const size = namedCurve ?? modulusLength ?? ''
  return `${asymmetricKeyType === 'ec' ? 'ECDSA' : asymmetricKeyType?.toUpperCase()} ${size}`.trim()
}

/** The reason why a key is too weak, or undefined if it is acceptable. */
export function describeKeyWeakness(key: KeyObject): string | undefined {
  const { modulusLength = 0, publicExponent = 0n, namedCurve = '' } = readEcOrRsaKeyDetails(key)
  switch (key.asymmetricKeyType) {
    case 'ed25519':
      return undefined
    case 'ec':
      return ['prime256v1', 'secp384r1', 'secp521r1'].includes(namedCurve)
        ? undefined
        : `the curve ${namedCurve} is not used in TLS`
    case 'rsa':
    case 'rsa-pss':
      if (modulusLength < 2048) return `an RSA key of ${modulusLength} bits can be broken`
      return publicExponent < 65537n ? `an RSA key with the exponent ${publicExponent} is unsafe` : undefined
    default:
      return `${key.asymmetricKeyType} keys are not used in TLS`
  }
}

/** The public key as a DER SubjectPublicKeyInfo. */
export const publicKeyDer = (key: KeyObject): Buffer =>
  (key.type === 'private' ? createPublicKey(key) : key).export({ type: 'spki', format: 'der' })

/** The key identifier of RFC 5280 §4.2.1.2 (1), in hexadecimal. SHA-1 is safe here: it is only a label. */
export function computeKeyIdentifier(key: KeyObject): string {
  const [, subjectPublicKey] = asn1.decodeChildren(asn1.decodeDer(publicKeyDer(key)))
  return createHash('sha1').update(asn1.decodeBitString(subjectPublicKey)).digest('hex')
}
