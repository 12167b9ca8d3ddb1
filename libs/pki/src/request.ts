/**
 * Certificate signing requests (PKCS#10, RFC 2986). A request proves only that its sender has the private key. The CA
 * decides what goes into the certificate.
 */

import type { KeyObject } from 'node:crypto'
import { argumentRules as is } from '@cluster/prelude'
import { type AlternativeName, parseAlternativeName } from './alternative-names.ts'
import { rules, validate } from './arguments.ts'
import { type Asn1, decodeChildren, decodeDer, decodeObjectId, explicitTag, tags } from './asn1.ts'
import { type Authority, type CertificateOptions, issueCertificate, type Subject } from './authority.ts'
import { type Certificate, sizeBytesMax } from './certificate.ts'
import { type DistinguishedName, decodeName, encodeName, isAttributeType } from './distinguished-name.ts'
import { malformedError, notAllowedError, PkiError } from './errors.ts'
import { decodeExtensions } from './extensions.ts'
import { extractDerBlocks, renderPem } from './pem.ts'
import { profiles } from './profile.ts'
import { readPublicKey } from './public-key.ts'
import { decodeSignedStructure, isSignedBy } from './signature.ts'

/** A parsed certificate signing request (PKCS#10). `signCsr` issues a certificate for it. */
export type CertificateRequest = {
  readonly pem: string
  readonly subject: DistinguishedName
  readonly publicKey: KeyObject
  readonly names: readonly AlternativeName[]
  /** Whether the request asks for CA:TRUE. */
  readonly requestsCa: boolean
}

const extensionRequest = '1.2.840.113549.1.9.14'

/** Creates a request that is signed with the private key `key`. @throws `pki/invalid-name` */
export async function createCsr(
  options: Pick<CertificateOptions, 'subject' | 'key' | 'names'>,
): Promise<CertificateRequest> {
  validate.members('options', options, {
    subject: rules.subject,
    key: rules.privateKey,
    names: is.optional(rules.names),
  })
  const { subject, key, names = [] } = options
  const { generateRequest } = await import('./x509-generators.ts')
  return decodeRequest(await generateRequest(encodeName(subject), key, names.map(parseAlternativeName)))
}

/** Parses a request and verifies its signature. @throws `pki/malformed`, `pki/weak-key`, `pki/bad-signature` */
export function readCsr(data: string | Uint8Array): CertificateRequest {
  const [first] = extractDerBlocks(data, 'CERTIFICATE REQUEST', 'NEW CERTIFICATE REQUEST')
  if (first === undefined) throw malformedError('there is no certificate request in it')
  return decodeRequest(first)
}

/**
 * Issues a certificate for a request. It uses the request's key, its subject unless one is given, and for servers its
 * DNS names and IP addresses unless names are given. It never issues a CA certificate.
 * @throws PkiError `pki/not-allowed` if the request asks for a CA, and the errors of `issueCertificate`
 */
export async function signCsr(
  authority: Authority,
  request: CertificateRequest,
  options: Omit<CertificateOptions, 'key' | 'subject'> & { readonly subject?: Subject | undefined },
): Promise<Certificate> {
  validate.argument('authority', authority, rules.authority)
  validate.argument('request', request, is.having('the result of readCsr', 'publicKey', 'names', 'requestsCa'))
  validate.members('options', options, { profile: rules.profile })
  if (request.requestsCa) {
    const hint = 'make an intermediate on purpose, or make the request without CA:TRUE'
    throw notAllowedError('the request asks for an authority, which could issue certificates for everybody', hint)
  }
  const { purposes } = typeof options.profile === 'string' ? profiles[options.profile] : options.profile
  const asked = request.names.filter(({ kind }) => kind === 'dns' || kind === 'ip').map(({ value }) => value)
  return await issueCertificate(authority, {
    ...options,
    key: request.publicKey,
    subject:
      options.subject ??
      request.subject.flatMap(([kind, value]) => (isAttributeType(kind) ? [[kind, value] as const] : [])),
    names: options.names ?? (purposes.some((purpose) => purpose === 'server') ? asked : []),
  })
}

function decodeRequest(bytes: Buffer): CertificateRequest {
  if (bytes.length > sizeBytesMax) throw malformedError(`the request is larger than ${sizeBytesMax} bytes`)
  const { fields, signed } = decodeSignedStructure(decodeDer(bytes))
  const [, name, keyInfo, attributes] = fields
  const subject = decodeName(name)
  const publicKey = readPublicKey(keyInfo)
  const extensions = decodeExtensions(attributes && requestedExtensions(attributes))
  const { scheme, oid } = signed.algorithm
  if (scheme === undefined)
    throw new PkiError('pki/bad-signature', `the request is signed with ${oid}, which is broken or rare`, {
      hint: 'make a new request with SHA-256',
    })
  if (!isSignedBy(signed, publicKey))
    throw new PkiError('pki/bad-signature', 'the request is not signed by the key in it', {
      hint: 'make a new request where the private key is',
    })
  return {
    pem: renderPem('CERTIFICATE REQUEST', bytes),
    subject,
    publicKey,
    names: extensions.subjectAltName,
    requestsCa: extensions.basicConstraints !== undefined,
  }
}

function requestedExtensions(attributes: Asn1): Asn1 | undefined {
  for (const attribute of decodeChildren(attributes, explicitTag(0))) {
    const [type, values] = decodeChildren(attribute)
    if (decodeObjectId(type) === extensionRequest) return decodeChildren(values, tags.set)[0]
  }
  return undefined
}
