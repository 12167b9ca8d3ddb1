/**
 * Name constraints (RFC 5280 §4.2.1.10). A CA that is limited to `example.org` and `10.0.0.0/8` cannot issue a valid
 * certificate for other hosts, even if its key is stolen.
 */
import { type AlternativeName, generalNameTags, parseIpAddressBytes } from './alternative-names.ts'
import * as asn1 from './asn1.ts'
import { PkiError } from './errors.ts'

/** Domains, which include their subdomains, and CIDR ranges: `example.org`, `10.0.0.0/8`, `fd00::/8`. */
export type NameConstraints = {
  /** If this lists a domain, other domains are forbidden. The same holds separately for address ranges. */
  readonly permitted: readonly string[]
  readonly excluded: readonly string[]
}

export function encodeNameConstraints({ permitted, excluded }: NameConstraints): asn1.Asn1 {
  const subtrees = (number: number, names: readonly string[]): readonly asn1.Asn1[] =>
    names.length === 0
      ? []
      : [asn1.constructed(asn1.explicitTag(number), ...names.map((name) => asn1.sequence(encodeSubtree(name))))]
  return asn1.sequence(...subtrees(0, permitted), ...subtrees(1, excluded))
}

function encodeSubtree(name: string): asn1.Asn1 {
  if (/^[a-z0-9.-]*$/i.test(name) && parseIpAddressBytes(name) === undefined)
    return asn1.primitive(generalNameTags.dns, Buffer.from(name.toLowerCase()))
  const [text = '', digits = ''] = name.split('/')
  const address = parseIpAddressBytes(text)
  const prefix = Number(digits)
  if (address === undefined || !/^\d+$/.test(digits) || prefix > address.length * 8)
    throw new PkiError('pki/invalid-name', `${JSON.stringify(name)} is neither a domain nor a range of addresses`, {
      hint: 'give limits like example.org, 10.0.0.0/8 or fd00::/8',
    })
  const mask = Buffer.from(address.map((_, index) => 0xff00 >> Math.min(Math.max(prefix - index * 8, 0), 8)))
  return asn1.primitive(
    generalNameTags.ip,
    Buffer.concat([address.map((byte, index) => byte & (mask[index] ?? 0)), mask]),
  )
}

/** Returns undefined if a constraint is on another name type than DNS or IP, which this file cannot evaluate. */
export function decodeNameConstraints(value: asn1.Asn1): NameConstraints | undefined {
  const subtrees = (number: number): readonly (string | undefined)[] => {
    const list = asn1.findTag(asn1.decodeChildren(value), asn1.explicitTag(number))
    return list === undefined ? [] : asn1.decodeChildren(list, asn1.explicitTag(number)).map(decodeSubtree)
  }
  const [permitted, excluded] = [subtrees(0), subtrees(1)]
  const isKnown = (limit: string | undefined): limit is string => limit !== undefined
  return permitted.every(isKnown) && excluded.every(isKnown) ? { permitted, excluded } : undefined
}

function decodeSubtree(value: asn1.Asn1): string | undefined {
  const [base, ...distances] = asn1.decodeChildren(value)
  if (base === undefined || distances.length > 0) return undefined
  const tag = asn1.identifierOctet(base)
  const content = asn1.decodePrimitiveBytes(base, tag)
  const name = content.toString('latin1')
  if (tag === generalNameTags.dns) return /^[\w.-]*$/.test(name) ? name : undefined
  const half = content.length / 2
  if (tag !== generalNameTags.ip || ![4, 16].includes(half)) return undefined
  const bits = [...content.subarray(half)].map((byte) => byte.toString(2).padStart(8, '0')).join('')
  // A non-contiguous mask cannot be written as a CIDR range.
  if (!/^1*0*$/.test(bits)) return undefined
  const groups = content.toString('hex', 0, half).match(/.{4}/g) ?? []
  const address = half === 4 ? content.subarray(0, half).join('.') : groups.join(':')
  return `${address}/${bits.replaceAll('0', '').length}`
}

/** Whether a CA with these constraints may issue for this name. A name type without constraints is unrestricted. */
export function constraintsAllowName(
  { permitted, excluded }: NameConstraints,
  { kind, value }: AlternativeName,
): boolean {
  if (kind !== 'dns' && kind !== 'ip') return true
  const ofKind = (limits: readonly string[]): readonly string[] =>
    limits.filter((limit) => limit.includes('/') === (kind === 'ip'))
  const isWithin = kind === 'ip' ? isInRange : isInDomain
  const [allowed, forbidden] = [ofKind(permitted), ofKind(excluded)]
  return (
    (allowed.length === 0 || allowed.some((limit) => isWithin(value, limit))) &&
    !forbidden.some((limit) => isWithin(value, limit) || wildcardCovers(value, limit))
  )
}

/** A constraint with a leading dot matches only subdomains, and not the domain itself. */
function isInDomain(name: string, domain: string): boolean {
  const [own, limit] = [name.toLowerCase(), domain.toLowerCase()]
  return limit === '' || own === limit || own.endsWith(limit.startsWith('.') ? limit : `.${limit}`)
}

/** Whether a wildcard name covers an excluded domain: `*.example.org` covers `secret.example.org`. */
const wildcardCovers = (name: string, domain: string): boolean =>
  name.startsWith('*.') && domain.toLowerCase().replace(/^[^.]+/, '') === name.toLowerCase().slice(1)

function isInRange(address: string, range: string): boolean {
  const [start = '', prefix] = range.split('/')
  const bits = (text: string): string =>
    [...(parseIpAddressBytes(text) ?? [])].map((byte) => byte.toString(2).padStart(8, '0')).join('')
  const [own, limit] = [bits(address), bits(start)]
  return own.length === limit.length && own.slice(0, Number(prefix)) === limit.slice(0, Number(prefix))
}
