/** The X.509 extensions that restrict a certificate's use (RFC 5280 §4.2), and those of CRLs (RFC 5280 §5.2). */
import { type AlternativeName, decodeAlternativeNames } from './alternative-names.ts'
import * as asn1 from './asn1.ts'
import { malformedError } from './errors.ts'
import { decodeNameConstraints, type NameConstraints } from './name-constraints.ts'

export const extensionOids = {
  subjectKeyId: '2.5.29.14',
  keyUsage: '2.5.29.15',
  subjectAltName: '2.5.29.17',
  basicConstraints: '2.5.29.19',
  crlNumber: '2.5.29.20',
  reasonCode: '2.5.29.21',
  nameConstraints: '2.5.29.30',
  authorityKeyId: '2.5.29.35',
  extKeyUsage: '2.5.29.37',
} as const

/** The bits of the keyUsage extension, in order. */
export const keyUsageBits = [
  'digitalSignature',
  'contentCommitment',
  'keyEncipherment',
  'dataEncipherment',
  'keyAgreement',
  'certSign',
  'crlSign',
  'encipherOnly',
  'decipherOnly',
] as const

export type KeyUsage = (typeof keyUsageBits)[number]

export const extKeyUsageOids = { server: '1.3.6.1.5.5.7.3.1', client: '1.3.6.1.5.5.7.3.2' } as const

/** The side of a TLS connection that a certificate is valid for: serverAuth or clientAuth in extKeyUsage. */
export type TlsKeyPurpose = keyof typeof extKeyUsageOids

/** basicConstraints with CA:TRUE. `pathLength` limits the intermediates below this CA; absent means no limit. */
export type CaConstraints = { readonly pathLength?: number | undefined }

export type Extensions = {
  /** Present only in a CA certificate. */
  readonly basicConstraints?: CaConstraints | undefined
  readonly keyUsage?: readonly KeyUsage[] | undefined
  /** `server`, `client`, and dotted OIDs for other purposes. */
  readonly extKeyUsage?: readonly string[] | undefined
  readonly subjectAltName: readonly AlternativeName[]
  readonly nameConstraints?: NameConstraints | undefined
  /** The subject key identifier, in hexadecimal. */
  readonly subjectKeyId?: string | undefined
  /** Hexadecimal; the `subjectKeyId` of the issuer. */
  readonly authorityKeyId?: string | undefined
  readonly crlNumber?: bigint | undefined
  /** The reason code of a CRL entry (RFC 5280 §5.3.1). */
  readonly reasonCode?: number | undefined
  /** The OIDs of critical extensions that this file does not interpret. */
  readonly unknownCritical: readonly string[]
}

/** Decodes the extensions of a certificate, CSR or CRL. @throws `pki/malformed` */
export function decodeExtensions(list: asn1.Asn1 | undefined): Extensions {
  const found = new Map<string, { readonly value: Buffer; readonly isCritical: boolean }>()
  for (const entry of list === undefined ? [] : asn1.decodeChildren(list)) {
    const fields = asn1.decodeChildren(entry)
    const oid = asn1.decodeObjectId(fields[0])
    const critical = asn1.findTag(fields, asn1.tags.boolean)
    // RFC 5280 §4.2 forbids duplicates: two programs could each use a different one.
    if (found.has(oid)) throw malformedError(`the extension ${oid} is there twice`)
    const value = asn1.decodePrimitiveBytes(fields.at(-1), asn1.tags.octetString)
    found.set(oid, { value, isCritical: critical !== undefined && asn1.decodeBoolean(critical) })
  }
  const take = <T>(name: keyof typeof extensionOids, decode: (value: asn1.Asn1) => T): T | undefined => {
    const entry = found.get(extensionOids[name])
    found.delete(extensionOids[name])
    return entry && decode(asn1.decodeDer(entry.value))
  }
  const constraints = found.get(extensionOids.nameConstraints)
  const nameConstraints = take('nameConstraints', decodeNameConstraints)
  // Constraints on unsupported name types count as an unknown extension.
  if (constraints !== undefined && nameConstraints === undefined) found.set(extensionOids.nameConstraints, constraints)
  return {
    basicConstraints: take('basicConstraints', decodeBasicConstraints),
    keyUsage: take('keyUsage', decodeKeyUsage),
    extKeyUsage: take('extKeyUsage', decodeExtKeyUsage),
    subjectAltName: take('subjectAltName', decodeAlternativeNames) ?? [],
    nameConstraints,
    subjectKeyId: take('subjectKeyId', (value) =>
      asn1.decodePrimitiveBytes(value, asn1.tags.octetString).toString('hex'),
    ),
    authorityKeyId: take('authorityKeyId', (value) => {
      const id = asn1.findTag(asn1.decodeChildren(value), asn1.implicitTag(0))
      return id && asn1.decodePrimitiveBytes(id, asn1.implicitTag(0)).toString('hex')
    }),
    crlNumber: take('crlNumber', asn1.decodeInteger),
    reasonCode: take('reasonCode', (value) => Number(asn1.decodeInteger(value, asn1.tags.enumerated))),
    unknownCritical: [...found].filter(([, { isCritical }]) => isCritical).map(([oid]) => oid),
  }
}

function decodeBasicConstraints(value: asn1.Asn1): CaConstraints | undefined {
  const fields = asn1.decodeChildren(value)
  const [isCa, pathLength] = [asn1.findTag(fields, asn1.tags.boolean), asn1.findTag(fields, asn1.tags.integer)]
  if (isCa === undefined || !asn1.decodeBoolean(isCa)) return undefined
  return { pathLength: pathLength && Number(asn1.decodeInteger(pathLength)) }
}

function decodeKeyUsage(value: asn1.Asn1): readonly KeyUsage[] {
  // The first byte of a BIT STRING counts its unused bits.
  const bytes = asn1.decodePrimitiveBytes(value, asn1.tags.bitString).subarray(1)
  return keyUsageBits.filter((_, bit) => (bytes[bit >> 3] ?? 0) & (0x80 >> (bit & 7)))
}

const decodeExtKeyUsage = (value: asn1.Asn1): readonly string[] =>
  asn1
    .decodeChildren(value)
    .map(asn1.decodeObjectId)
    .map((oid) => Object.entries(extKeyUsageOids).find(([, known]) => known === oid)?.[0] ?? oid)
