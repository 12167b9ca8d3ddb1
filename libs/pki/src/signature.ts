/** The signed envelope that certificates, requests and CRLs share, and the signature algorithms that are accepted. */
import { constants, type KeyObject, verify } from 'node:crypto'
import { type Asn1, decodeBitString, decodeChildren, decodeObjectId, encodeDer, explicitTag, findTag } from './asn1.ts'
import { malformedError } from './errors.ts'
import { hasBoundedVerifyCost } from './key.ts'

export type SignatureAlgorithm = {
  /** The algorithm's OID in dotted notation. */
  readonly oid: string
  /** Undefined if the algorithm is not accepted: MD5 and SHA-1 signatures can be forged. */
  readonly scheme: SignatureScheme | undefined
}

type SignatureScheme = { readonly kind: 'ec' | 'rsa' | 'rsa-pss' | 'ed25519'; readonly hash: string | null }

export type SignedTbs = {
  /** The DER of the part that the signature covers ("to be signed"). */
  readonly tbs: Buffer
  readonly algorithm: SignatureAlgorithm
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
  return { oid, scheme: hash === undefined ? undefined : { kind: 'rsa-pss', hash } }
}

/** Splits a request or a CRL into the fields of its body and its signature. @throws `pki/malformed` */
export function decodeSignedStructure(node: Asn1): { readonly fields: readonly Asn1[]; readonly signed: SignedTbs } {
  const [body, algorithm, signature, ...surplus] = decodeChildren(node)
  if (body === undefined || surplus.length > 0) throw malformedError('it does not consist of a body and a signature')
  return {
    fields: decodeChildren(body),
    signed: {
      tbs: encodeDer(body),
      algorithm: decodeSignatureAlgorithm(algorithm),
      signature: decodeBitString(signature),
    },
  }
}

/** Whether `key` made the signature with an accepted algorithm. OpenSSL verifies it. */
export function isSignedBy({ tbs, algorithm: { scheme }, signature }: SignedTbs, key: KeyObject): boolean {
  if (scheme === undefined || !hasBoundedVerifyCost(key)) return false
  const isPss = scheme.kind === 'rsa-pss'
  if (key.asymmetricKeyType !== scheme.kind && !(isPss && key.asymmetricKeyType === 'rsa')) return false
  try {
    return verify(scheme.hash, tbs, isPss ? { key, padding: constants.RSA_PKCS1_PSS_PADDING } : key, signature)
  } catch {
    // OpenSSL throws if an RSA-PSS key is restricted to another hash.
    return false
  }
}
