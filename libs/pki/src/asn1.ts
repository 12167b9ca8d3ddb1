/// <reference path="./node-forge-asn1.d.ts" />
/**
 * Typed access to node-forge's ASN.1 trees, for the structures that `node:crypto` does not expose: certificate
 * extensions, CRLs, certificate requests and PKCS#12. node-forge does all encoding and decoding.
 */
import asn1 from 'node-forge/lib/asn1.js'
import { malformedError } from './errors.ts'

/** A node of an ASN.1 tree. node-forge holds the bytes of a primitive value in a Latin-1 string. */
export type Asn1 = {
  tagClass: number
  type: number
  constructed: boolean
  composed: boolean
  value: string | Asn1[]
}

/** The identifier octets of the universal types that X.509 uses (X.690). */
export const tags = {
  boolean: 0x01,
  integer: 0x02,
  bitString: 0x03,
  octetString: 0x04,
  null: 0x05,
  objectId: 0x06,
  enumerated: 0x0a,
  utf8String: 0x0c,
  printableString: 0x13,
  teletexString: 0x14,
  ia5String: 0x16,
  utcTime: 0x17,
  generalizedTime: 0x18,
  bmpString: 0x1e,
  sequence: 0x30,
  set: 0x31,
} as const

/** The context tag `[number]` of a constructed value, such as one that is tagged EXPLICIT. */
export const explicitTag = (number: number): number => 0xa0 | number
/** The context tag `[number]` of a primitive value that is tagged IMPLICIT. */
export const implicitTag = (number: number): number => 0x80 | number

export const identifierOctet = ({ tagClass, constructed, type }: Asn1): number =>
  tagClass | (constructed ? 0x20 : 0) | type

export const primitive = (tag: number, bytes: Uint8Array): Asn1 =>
  asn1.create(tag & 0xc0, tag & 0x1f, false, Buffer.from(bytes).toString('latin1'))
export const constructed = (tag: number, ...children: readonly Asn1[]): Asn1 =>
  asn1.create(tag & 0xc0, tag & 0x1f, true, [...children])
export const sequence = (...children: readonly Asn1[]): Asn1 => constructed(tags.sequence, ...children)
export const octetString = (bytes: Uint8Array): Asn1 => primitive(tags.octetString, bytes)
export const nullValue = (): Asn1 => primitive(tags.null, Buffer.alloc(0))
export const objectId = (dotted: string): Asn1 => asn1.create(0, tags.objectId, false, asn1.oidToDer(dotted).getBytes())
export const bmpString = (text: string): Asn1 => asn1.create(0, tags.bmpString, false, text)

/** A non-negative INTEGER of any size. node-forge drops the leading zero byte where DER does not need it. */
export function integer(value: bigint | number): Asn1 {
  const digits = value.toString(16)
  return primitive(tags.integer, Buffer.from(`${digits.length % 2 === 0 ? '00' : '0'}${digits}`, 'hex'))
}

export const encodeDer = (node: Asn1): Buffer => Buffer.from(asn1.toDer(node).getBytes(), 'latin1')

/**
 * Decodes one value. node-forge also reads BER; the value must encode back to the same bytes, so that a signature over
 * a re-encoded part covers exactly the bytes that were received.
 *
 * @throws `pki/malformed`
 */
export function decodeDer(bytes: Buffer): Asn1 {
  let node: Asn1
  try {
    node = asn1.fromDer(bytes.toString('latin1'), { decodeBitStrings: false, maxDepth: 32 })
  } catch (cause) {
    throw malformedError('it is not valid ASN.1', cause)
  }
  if (!encodeDer(node).equals(bytes)) throw malformedError('it is not in DER encoding')
  return node
}

// Each function below that reads an ASN.1 node throws `pki/malformed` if the node is missing or has another tag.

export function expectTag(node: Asn1 | undefined, ...expected: readonly number[]): Asn1 {
  if (node === undefined) throw malformedError('a value is missing')
  if (!expected.includes(identifierOctet(node))) throw malformedError(`unexpected tag ${identifierOctet(node)}`)
  return node
}

export function decodeChildren(node: Asn1 | undefined, tag: number = tags.sequence): readonly Asn1[] {
  const { value } = expectTag(node, tag)
  return typeof value === 'string' ? [] : value
}

export function decodePrimitiveBytes(node: Asn1 | undefined, tag: number): Buffer {
  const { value } = expectTag(node, tag)
  return Buffer.from(typeof value === 'string' ? value : '', 'latin1')
}

/** Finds an OPTIONAL field by its tag. */
export const findTag = (fields: readonly Asn1[], ...wanted: readonly number[]): Asn1 | undefined =>
  fields.find((field) => wanted.includes(identifierOctet(field)))

export const decodeBoolean = (node: Asn1): boolean =>
  decodePrimitiveBytes(node, tags.boolean).some((byte) => byte !== 0)

export function decodeInteger(node: Asn1 | undefined, tag: number = tags.integer): bigint {
  const bytes = decodePrimitiveBytes(node, tag)
  if ((bytes[0] ?? 0x80) >= 0x80) throw malformedError('an integer is empty or negative')
  return BigInt(`0x${bytes.toString('hex')}`)
}

/** The content of a BIT STRING that consists of whole bytes: a key or a signature. */
export function decodeBitString(node: Asn1 | undefined): Buffer {
  const bytes = decodePrimitiveBytes(node, tags.bitString)
  if (bytes[0] !== 0) throw malformedError('a bit string does not end on a byte boundary')
  return bytes.subarray(1)
}

export function decodeObjectId(node: Asn1 | undefined): string {
  const bytes = decodePrimitiveBytes(node, tags.objectId).toString('latin1')
  try {
    const dotted = asn1.derToOid(bytes)
    if (dotted !== undefined) return dotted
  } catch (cause) {
    throw malformedError('an object identifier is too large', cause)
  }
  throw malformedError('an object identifier is empty')
}

export function decodeTime(node: Asn1 | undefined): Date {
  const time = expectTag(node, tags.utcTime, tags.generalizedTime)
  const text = String(time.value)
  // RFC 5280 §4.1.2.5 allows only UTC with seconds. node-forge would read other forms as local time.
  if (identifierOctet(time) === tags.utcTime && /^\d{12}Z$/.test(text)) return asn1.utcTimeToDate(text)
  if (identifierOctet(time) === tags.generalizedTime && /^\d{14}Z$/.test(text)) return asn1.generalizedTimeToDate(text)
  throw malformedError(`${JSON.stringify(text)} is no time`)
}

export function decodeString(node: Asn1 | undefined): string {
  const { utf8String, printableString, ia5String, teletexString, bmpString: bmp } = tags
  const text = expectTag(node, utf8String, printableString, ia5String, teletexString, bmp)
  return identifierOctet(text) === tags.utf8String
    ? decodePrimitiveBytes(text, tags.utf8String).toString('utf8')
    : String(text.value)
}

/** The DER of a SEQUENCE, such as a name or a public key. */
export const encodeSequence = (node: Asn1 | undefined): Buffer => encodeDer(expectTag(node, tags.sequence))
