/** Distinguished names such as `O=example, CN=core-01` (RFC 5280 §4.1.2.4). */
import { excerpt } from '@cluster/prelude'
import * as asn1 from './asn1.ts'
import { PkiError } from './errors.ts'

const identifiers = {
  CN: '2.5.4.3',
  SERIALNUMBER: '2.5.4.5',
  C: '2.5.4.6',
  L: '2.5.4.7',
  ST: '2.5.4.8',
  STREET: '2.5.4.9',
  O: '2.5.4.10',
  OU: '2.5.4.11',
} as const

const kindOf = new Map<string, string>(Object.entries(identifiers).map(([kind, identifier]) => [identifier, kind]))

/** The attribute types that can be issued, by their usual abbreviations. */
export type AttributeType = keyof typeof identifiers

export const isAttributeType = (kind: string): kind is AttributeType => Object.hasOwn(identifiers, kind)

/**
 * The attributes in order, e.g. `[['O', 'example'], ['CN', 'core-01']]`. An unknown type appears as its dotted OID. In a
 * template string, a name that was read prints as `renderName` gives it.
 */
export type DistinguishedName = readonly (readonly [kind: string, value: string])[]

/** The maximum length of an attribute value (RFC 5280, appendix A.1). */
const lengthMax = 64

/**
 * Encodes a name as DER.
 *
 * @param name the attributes in order, or a common name; an empty string gives an empty name
 * @throws `pki/invalid-name`
 */
export function encodeName(name: string | readonly (readonly [kind: AttributeType, value: string])[]): Buffer {
  const parts = typeof name !== 'string' ? name : name === '' ? [] : [['CN', name] as const]
  const rdns = parts.map(([kind, value]) =>
    asn1.constructed(asn1.tags.set, asn1.sequence(asn1.objectId(identifiers[kind]), textOf(kind, value))),
  )
  return asn1.encodeDer(asn1.sequence(...rdns))
}

export const decodeName = (value: asn1.Asn1 | undefined): DistinguishedName => {
  const name = asn1.decodeChildren(value).flatMap((rdn) =>
    asn1.decodeChildren(rdn, asn1.tags.set).map((attribute) => {
      const [type, text] = asn1.decodeChildren(attribute)
      const oid = asn1.decodeObjectId(type)
      return [kindOf.get(oid) ?? oid, asn1.decodeString(text)] as const
    }),
  )
  return Object.defineProperty(name, 'toString', { value: () => renderName(name) })
}

/** Formats a name for display. Control characters are escaped, so that a name cannot forge a log line. */
export const renderName = (name: DistinguishedName): string =>
  name.length === 0 ? '(no name)' : name.map(([kind, value]) => `${kind}=${excerpt(value)}`).join(', ')

/** The common name, if there is exactly one. */
export function commonNameOf(name: DistinguishedName): string | undefined {
  const names = name.filter(([kind]) => kind === 'CN')
  return names.length === 1 ? names[0]?.[1] : undefined
}

function textOf(kind: AttributeType, value: string): asn1.Asn1 {
  if (value === '' || value.length > lengthMax || /[\x00-\x1f\x7f]/.test(value))
    throw new PkiError('pki/invalid-name', `${kind}=${excerpt(value)} is not allowed in a certificate`, {
      hint: `use 1 to ${lengthMax} characters, none of them a control character`,
    })
  // The standard wants a two-letter country code, but etcd-ca wrote "USA", and TLS libraries accept that.
  return kind === 'C' && /^[A-Za-z ]+$/.test(value)
    ? asn1.primitive(asn1.tags.printableString, Buffer.from(value))
    : asn1.primitive(asn1.tags.utf8String, Buffer.from(value))
}
