/** The signed envelope that certificates, requests and CRLs share, and the signature algorithms that are accepted. */
import { constants, type KeyObject, verify } from 'node:crypto'
import {
  type Asn1,
  constructed,
  decodeBitString,
  decodeChildren,
  decodeInteger,
  decodeObjectId,
  encodeDer,
  encodeSequence,
  explicitTag,
  findTag,
  integer,
  nullValue,
  objectId,
  sequence,
} from './asn1.ts'
import { malformedError } from './errors.ts'

export type SignatureAlgorithm = {
  /** The algorithm's OID in dotted notation. */
  readonly oid: string
  /** Undefined if the algorithm is not accepted: MD5 and SHA-1 signatures can be forged. */
  readonly scheme: SignatureScheme | undefined
}

type SignatureScheme = {
  readonly kind: 'ec' | 'rsa' | 'rsa-pss' | 'ed25519'
  readonly hash: string | null
  /** For RSA-PSS, in bytes. */
  readonly saltLength?: number
}

export type SignedTbs = {
  /** The DER of the part that the signature covers ("to be signed"). */
  readonly tbs: Buffer
  readonly algorithm: SignatureAlgorithm
  /** The AlgorithmIdentifier that follows the signed part. */
  readonly algorithmDer: Buffer
  readonly signature: Buffer
}

const schemes: Readonly<Record<string, SignatureScheme>> = {
  '1.2.840.10045.4.3.2': { kind: 'ec', hash: 'sha256' },
  '1.2.840.10045.4.3.3': { kind: 'ec', hash: 'sha384' },
  '1.2.840.10045.4.3.4': { kind: 'ec', hash: 'sha512' },
  '1.2.840.113549.1.1.11': { kind: 'rsa', hash: 'sha256' },
  '1.2.840.113549.1.1.12': { kind: 'rsa', hash: 'sha384' },
  '1.2.840.113549.1.1.13': { kind: 'rsa', hash: 'sha512' },
  '1.3.101.112': { kind: 'ed25519', hash: null },
}

const rsaPssOid = '1.2.840.113549.1.1.10'
const mgf1Oid = '1.2.840.113549.1.1.8'
const defaultSaltLength = 20
const pssHashes: Readonly<Record<string, string>> = {
  '2.16.840.1.101.3.4.2.1': 'sha256',
  '2.16.840.1.101.3.4.2.2': 'sha384',
  '2.16.840.1.101.3.4.2.3': 'sha512',
}

/** Decodes an AlgorithmIdentifier. @throws `pki/malformed` */
export function decodeSignatureAlgorithm(node: Asn1 | undefined): SignatureAlgorithm {
  const [identifier, parameters] = decodeChildren(node)
  const oid = decodeObjectId(identifier)
  if (oid !== rsaPssOid) return { oid, scheme: schemes[oid] }
  // RSA-PSS names its hash in the parameters. If the field is absent, the hash is SHA-1 (RFC 4055 §3.1).
  const field = findTag(decodeChildren(parameters), explicitTag(0))
  const hash = field && pssHashes[decodeObjectId(decodeChildren(decodeChildren(field, explicitTag(0))[0])[0])]
  const salt = findTag(decodeChildren(parameters), explicitTag(2))
  const saltLength =
    salt === undefined ? defaultSaltLength : Number(decodeInteger(decodeChildren(salt, explicitTag(2))[0]))
  if (saltLength > 0xffff) throw malformedError('the salt of its signature is too long')
  return { oid, scheme: hash === undefined ? undefined : { kind: 'rsa-pss', hash, saltLength } }
}

/**
 * The AlgorithmIdentifiers that the RFCs allow for an accepted algorithm. Where the parameters are NULL, they may also
 * be absent (RFC 4055 §2.1, §5).
 */
function validIdentifiersOf(
  oid: string,
  { kind, hash, saltLength = defaultSaltLength }: SignatureScheme,
): readonly Asn1[] {
  const withOptionalNull = (name: string) => [sequence(objectId(name)), sequence(objectId(name), nullValue())]
  if (kind === 'rsa') return withOptionalNull(oid)
  if (kind !== 'rsa-pss') return [sequence(objectId(oid))]
  const salt = saltLength === defaultSaltLength ? [] : [constructed(explicitTag(2), integer(saltLength))]
  const parametersOf = (digest: Asn1): Asn1 =>
    sequence(
      constructed(explicitTag(0), digest),
      constructed(explicitTag(1), sequence(objectId(mgf1Oid), digest)),
      ...salt,
    )
  const digests = Object.entries(pssHashes).flatMap(([name, one]) => (one === hash ? withOptionalNull(name) : []))
  return digests.map((digest) => sequence(objectId(oid), parametersOf(digest)))
}

/** Splits a request or a CRL into the fields of its body and its signature. @throws `pki/malformed` */
export function decodeSignedStructure(node: Asn1): { readonly fields: readonly Asn1[]; readonly signed: SignedTbs } {
  const [body, identifier, signature, ...surplus] = decodeChildren(node)
  if (body === undefined || surplus.length > 0) throw malformedError('it does not consist of a body and a signature')
  const algorithm = decodeSignatureAlgorithm(identifier)
  const algorithmDer = encodeSequence(identifier)
  // The signature does not cover this field, so anybody could put other bytes into it.
  const { oid, scheme } = algorithm
  if (scheme !== undefined && !validIdentifiersOf(oid, scheme).some((one) => encodeDer(one).equals(algorithmDer)))
    throw malformedError('its signature algorithm has parameters that do not belong to it')
  return {
    fields: decodeChildren(body),
    signed: { tbs: encodeDer(body), algorithm, algorithmDer, signature: decodeBitString(signature) },
  }
}

/** Whether `key` made the signature with an accepted algorithm. OpenSSL verifies it. */
export function isSignedBy({ tbs, algorithm: { scheme }, signature }: SignedTbs, key: KeyObject): boolean {
  if (scheme === undefined) return false
  const isPss = scheme.kind === 'rsa-pss'
  if (key.asymmetricKeyType !== scheme.kind && !(isPss && key.asymmetricKeyType === 'rsa')) return false
  try {
    const pss = { key, padding: constants.RSA_PKCS1_PSS_PADDING, saltLength: scheme.saltLength }
    return verify(scheme.hash, tbs, isPss ? pss : key, signature)
  } catch {
    // OpenSSL throws if an RSA-PSS key is restricted to another hash.
    return false
  }
}
