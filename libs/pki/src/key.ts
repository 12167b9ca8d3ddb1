/** Private keys: made, read and written; which ones are strong enough; how they sign. All of it is done by OpenSSL in Node. */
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
import {
  type Asn1,
  bitStringOf,
  childrenOf,
  decodeDer,
  encodeDer,
  integer,
  nullValue,
  objectId,
  octetString,
  sequence,
} from './asn1.ts'
import { PkiError } from './errors.ts'
import { renderPem } from './pem.ts'

/** P-256 is fast and everybody reads it. RSA is for clients of before 2014. */
export type KeyType = 'ecdsa-p256' | 'ecdsa-p384' | 'ed25519' | 'rsa-2048' | 'rsa-3072' | 'rsa-4096'

const generate = promisify(generateKeyPair)

export async function createKey(type: KeyType = 'ecdsa-p256'): Promise<KeyObject> {
  switch (type) {
    case 'ecdsa-p256':
      return (await generate('ec', { namedCurve: 'P-256' })).privateKey
    case 'ecdsa-p384':
      return (await generate('ec', { namedCurve: 'P-384' })).privateKey
    case 'ed25519':
      return (await generate('ed25519', undefined)).privateKey
    case 'rsa-2048':
    case 'rsa-3072':
    case 'rsa-4096':
      return (await generate('rsa', { modulusLength: Number(type.slice(4)) })).privateKey
    default:
      return type satisfies never
  }
}

/**
 * A private key from PEM: PKCS#8, PKCS#1 or SEC 1, also encrypted, also in the old way with `DEK-Info`.
 *
 * @throws `pki/wrong-passphrase`, `pki/malformed`
 */
export async function readKey(pem: string | Buffer, passphrase: string | Buffer = ''): Promise<KeyObject> {
  const text = pem.toString('latin1')
  const legacy = /^Proc-Type: 4,ENCRYPTED/m.test(text) ? await import('./password-encryption.ts') : undefined
  const isEncrypted = legacy !== undefined || /^-----BEGIN ENCRYPTED/m.test(text)
  const isEmpty = passphrase.length === 0
  try {
    // etcd-ca also encrypts with an empty passphrase. In the new form nobody does, and trying it takes long.
    if (!isEmpty || !text.includes('BEGIN ENCRYPTED'))
      return createPrivateKey({ key: legacy?.decryptLegacyPem(text, passphrase) ?? pem, passphrase })
  } catch (cause) {
    if (!isEncrypted)
      throw new PkiError('pki/malformed', 'there is no private key in it', {
        hint: 'give a file with BEGIN PRIVATE KEY, BEGIN EC PRIVATE KEY or BEGIN RSA PRIVATE KEY',
        cause,
      })
  }
  // OpenSSL's reason for a wrong passphrase is whatever the garbage looked like: it helps nobody.
  const why = isEmpty ? 'no passphrase was given' : 'the passphrase does not fit'
  throw new PkiError('pki/wrong-passphrase', `the private key is encrypted, and ${why}`)
}

/** OWASP's number for PBKDF2 with SHA-256: a guess costs a processor about a tenth of a second. Node itself takes 2,048. */
const iterations = 600_000

/** PKCS#8 in PEM. With a passphrase it is encrypted so that OpenSSL can read it. */
export function renderKey(key: KeyObject, passphrase?: string | Buffer | undefined): string {
  if (passphrase !== undefined && passphrase.length > 0)
    return renderPem('ENCRYPTED PRIVATE KEY', encodeDer(encryptKey(key, passphrase)))
  return renderPem('PRIVATE KEY', key.export({ type: 'pkcs8', format: 'der' }))
}

/** A private key as EncryptedPrivateKeyInfo (RFC 5958). */
export function encryptKey(key: KeyObject, passphrase: string | Buffer): Asn1 {
  const plain = key.export({ type: 'pkcs8', format: 'der' })
  const { scheme, encrypted } = encryptPbes2(passphrase, plain)
  plain.fill(0)
  return sequence(scheme, octetString(encrypted))
}

/** PBES2 of RFC 8018: AES-256 with a key from the passphrase. `scheme` says how, for whoever decrypts it. */
export function encryptPbes2(
  passphrase: string | Buffer,
  plain: Buffer,
): { readonly scheme: Asn1; readonly encrypted: Buffer } {
  const [salt, iv] = [randomBytes(16), randomBytes(16)]
  const cipher = createCipheriv('aes-256-cbc', pbkdf2Sync(passphrase, salt, iterations, 32, 'sha256'), iv)
  const encrypted = Buffer.concat([cipher.update(plain), cipher.final()])
  const derivation = sequence(
    objectId('1.2.840.113549.1.5.12'),
    sequence(octetString(salt), integer(iterations), sequence(objectId('1.2.840.113549.2.9'), nullValue())),
  )
  const encryption = sequence(objectId('2.16.840.1.101.3.4.1.42'), octetString(iv))
  return { scheme: sequence(objectId('1.2.840.113549.1.5.13'), sequence(derivation, encryption)), encrypted }
}

/** Only of the kinds that TLS uses: Node 20 aborts the process when asked about a DSA key that is a negative number. */
export const keyDetailsOf = (key: KeyObject): AsymmetricKeyDetails =>
  (['ec', 'rsa', 'rsa-pss'].includes(key.asymmetricKeyType ?? '') && key.asymmetricKeyDetails) || {}

/** The kind of a key for people: `ECDSA prime256v1`, `RSA 2048`. */
export function describeKey(key: KeyObject): string {
  const { asymmetricKeyType } = key
  const { namedCurve, modulusLength } = keyDetailsOf(key)
  const size = namedCurve ?? modulusLength ?? ''
  return `${asymmetricKeyType === 'ec' ? 'ECDSA' : asymmetricKeyType?.toUpperCase()} ${size}`.trim()
}

/** Why a key is not to be trusted, undefined if it is. */
export function weaknessOf(key: KeyObject): string | undefined {
  const { modulusLength = 0, publicExponent = 0n, namedCurve = '' } = keyDetailsOf(key)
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

/** The key as it stands in certificates: SubjectPublicKeyInfo. */
export const publicKeyDer = (key: KeyObject): Buffer =>
  (key.type === 'private' ? createPublicKey(key) : key).export({ type: 'spki', format: 'der' })

/** RFC 5280 §4.2.1.2 (1). SHA-1 only names the key here; nothing relies on its strength. */
export function keyIdOf(key: KeyObject): string {
  const [, subjectPublicKey] = childrenOf(decodeDer(publicKeyDer(key)))
  return createHash('sha1').update(bitStringOf(subjectPublicKey)).digest('hex')
}

/**
 * Guards against denial of service. Verifying a signature takes a hundred times as long if the RSA exponent is as long as the
 * modulus, so a chain of such keys would block a server for seconds. Nearly all keys use 65537.
 */
export function isCheapToVerify(key: KeyObject): boolean {
  const { modulusLength = 0, publicExponent = 0n } = keyDetailsOf(key)
  return modulusLength <= 8192 && publicExponent <= 0xffffffn
}
