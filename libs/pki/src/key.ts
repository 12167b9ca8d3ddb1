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
  sign,
  verify,
} from 'node:crypto'
import { promisify } from 'node:util'
import {
  bitString,
  bytesOfBitString,
  DerFields,
  type DerValue,
  derNull,
  integer,
  objectId,
  objectIdOf,
  octetString,
  readDer,
  sequence,
  tags,
} from './der.ts'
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
export function readKey(pem: string | Buffer, passphrase: string | Buffer = ''): KeyObject {
  const text = pem.toString('latin1')
  const isEncrypted = /^-----BEGIN ENCRYPTED|^Proc-Type: 4,ENCRYPTED/m.test(text)
  const isEmpty = passphrase.length === 0
  try {
    // etcd-ca also encrypts with an empty passphrase. In the new form nobody does, and trying it takes long.
    if (!isEmpty || !text.includes('BEGIN ENCRYPTED')) return createPrivateKey({ key: pem, passphrase })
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
    return renderPem('ENCRYPTED PRIVATE KEY', encryptKey(key, passphrase))
  return renderPem('PRIVATE KEY', key.export({ type: 'pkcs8', format: 'der' }))
}

/** A private key as EncryptedPrivateKeyInfo (RFC 5958). */
export function encryptKey(key: KeyObject, passphrase: string | Buffer): Buffer {
  const plain = key.export({ type: 'pkcs8', format: 'der' })
  const { scheme, encrypted } = encryptWith(passphrase, plain)
  plain.fill(0)
  return sequence(scheme, octetString(encrypted))
}

/** PBES2 of RFC 8018: AES-256 with a key from the passphrase. `scheme` says how, for whoever decrypts it. */
export function encryptWith(
  passphrase: string | Buffer,
  plain: Buffer,
): { readonly scheme: Buffer; readonly encrypted: Buffer } {
  const [salt, start] = [randomBytes(16), randomBytes(16)]
  const cipher = createCipheriv('aes-256-cbc', pbkdf2Sync(passphrase, salt, iterations, 32, 'sha256'), start)
  const encrypted = Buffer.concat([cipher.update(plain), cipher.final()])
  const derivation = sequence(
    objectId('1.2.840.113549.1.5.12'),
    sequence(octetString(salt), integer(iterations), sequence(objectId('1.2.840.113549.2.9'), derNull)),
  )
  const encryption = sequence(objectId('2.16.840.1.101.3.4.1.42'), octetString(start))
  return { scheme: sequence(objectId('1.2.840.113549.1.5.13'), sequence(derivation, encryption)), encrypted }
}

/** Only of the kinds that TLS uses: Node 20 aborts the process when asked about a DSA key that is a negative number. */
const detailsOf = (key: KeyObject): AsymmetricKeyDetails =>
  (['ec', 'rsa', 'rsa-pss'].includes(key.asymmetricKeyType ?? '') && key.asymmetricKeyDetails) || {}

/** The kind of a key for people: `ECDSA prime256v1`, `RSA 2048`. */
export function describeKey(key: KeyObject): string {
  const { asymmetricKeyType } = key
  const { namedCurve, modulusLength } = detailsOf(key)
  const size = namedCurve ?? modulusLength ?? ''
  return `${asymmetricKeyType === 'ec' ? 'ECDSA' : asymmetricKeyType?.toUpperCase()} ${size}`.trim()
}

/** Why a key is not to be trusted, undefined if it is. */
export function weaknessOf(key: KeyObject): string | undefined {
  const { modulusLength = 0, publicExponent = 0n, namedCurve = '' } = detailsOf(key)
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
  const fields = new DerFields(readDer(publicKeyDer(key)))
  fields.next(tags.sequence)
  return createHash('sha1')
    .update(bytesOfBitString(fields.next(tags.bitString)))
    .digest('hex')
}

const algorithms = [
  { name: 'ecdsa-with-SHA256', identifier: '1.2.840.10045.4.3.2', hash: 'sha256', keyType: 'ec', parameters: [] },
  { name: 'ecdsa-with-SHA384', identifier: '1.2.840.10045.4.3.3', hash: 'sha384', keyType: 'ec', parameters: [] },
  { name: 'ecdsa-with-SHA512', identifier: '1.2.840.10045.4.3.4', hash: 'sha512', keyType: 'ec', parameters: [] },
  {
    name: 'sha256WithRSAEncryption',
    identifier: '1.2.840.113549.1.1.11',
    hash: 'sha256',
    keyType: 'rsa',
    parameters: [derNull],
  },
  {
    name: 'sha384WithRSAEncryption',
    identifier: '1.2.840.113549.1.1.12',
    hash: 'sha384',
    keyType: 'rsa',
    parameters: [derNull],
  },
  {
    name: 'sha512WithRSAEncryption',
    identifier: '1.2.840.113549.1.1.13',
    hash: 'sha512',
    keyType: 'rsa',
    parameters: [derNull],
  },
  { name: 'ED25519', identifier: '1.3.101.112', hash: null, keyType: 'ed25519', parameters: [] },
] as const

type Algorithm = (typeof algorithms)[number]

/** The algorithm that a key signs with; the hash is as strong as the key. */
function algorithmFor(key: KeyObject): Algorithm {
  const { modulusLength = 0, namedCurve = '' } = detailsOf(key)
  const hash =
    namedCurve === 'secp521r1' || modulusLength >= 4096
      ? 'sha512'
      : namedCurve === 'secp384r1' || modulusLength >= 3072
        ? 'sha384'
        : 'sha256'
  const found = algorithms.find((one) => one.keyType === key.asymmetricKeyType && (one.hash ?? hash) === hash)
  if (found === undefined) throw new PkiError('pki/weak-key', `${key.asymmetricKeyType} keys do not sign certificates`)
  return found
}

const encodeAlgorithm = ({ identifier, parameters }: Algorithm): Buffer => sequence(objectId(identifier), ...parameters)

/** The field that says inside the signed part how it is signed. */
export const signatureField = (key: KeyObject): Buffer => encodeAlgorithm(algorithmFor(key))

/** `body` with its signature: the outer form of certificates, requests and revocation lists. */
export function signDer(body: Buffer, key: KeyObject): Buffer {
  const algorithm = algorithmFor(key)
  return sequence(body, encodeAlgorithm(algorithm), bitString(sign(algorithm.hash, body, key)))
}

/** What `signDer` made, taken apart. */
export type Signed = {
  readonly body: DerValue
  /** Its name, or the dotted number of one that is not accepted: MD5, SHA-1 and whatever is rare. */
  readonly algorithm: string
  readonly encodedAlgorithm: Buffer
  readonly signature: Buffer
}

export function readSigned(value: DerValue): Signed {
  const fields = new DerFields(value)
  const body = fields.next(tags.sequence)
  const algorithm = fields.next(tags.sequence)
  const signature = bytesOfBitString(fields.next(tags.bitString))
  fields.end()
  const identifier = objectIdOf(new DerFields(algorithm).next(tags.objectId))
  const name = algorithms.find((one) => one.identifier === identifier)?.name ?? identifier
  return { body, algorithm: name, encodedAlgorithm: algorithm.encoded, signature }
}

/** Whether signatures of this kind are believed. Those with MD5 and SHA-1 can be forged. */
export const isAcceptedAlgorithm = ({ algorithm }: Signed): boolean => algorithms.some(({ name }) => name === algorithm)

/**
 * With an exponent of its full length, an RSA key takes a hundred times as long to check a signature. A stranger who shows a server a chain of
 * these would keep it busy for seconds. Nearly all keys have 65537.
 */
const isQuick = ({ asymmetricKeyDetails: { modulusLength = 0, publicExponent = 0n } = {} }: KeyObject): boolean =>
  modulusLength <= 8192 && publicExponent <= 0xffffffn

/** Whether `key` made the signature, with an algorithm that is still safe. */
export function isSignedBy({ body, algorithm, signature }: Signed, key: KeyObject): boolean {
  const known = algorithms.find(({ name }) => name === algorithm)
  if (known === undefined || known.keyType !== key.asymmetricKeyType || !isQuick(key)) return false
  return verify(known.hash, body.encoded, key, signature)
}
