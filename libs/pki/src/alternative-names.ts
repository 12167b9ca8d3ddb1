/**
 * Subject alternative names: the DNS names, IP addresses and URIs that a certificate is valid for (RFC 5280 §4.2.1.6).
 * TLS clients compare the host that they connect to only with these.
 */
import { excerpt } from '@cluster/prelude'
import { type Asn1, decodeChildren, decodePrimitiveBytes, encodeDer, identifierOctet, implicitTag } from './asn1.ts'
import { PkiError } from './errors.ts'

export type AlternativeName = {
  /** `other` stands for the GeneralName types that TLS does not use. */
  readonly kind: 'dns' | 'ip' | 'email' | 'uri' | 'other'
  readonly value: string
}

/** The tags of the GeneralName choices. */
export const generalNameTags = { email: implicitTag(1), dns: implicitTag(2), uri: implicitTag(6), ip: implicitTag(7) }

/**
 * Classifies a name by its syntax, as cfssl does: an IP address, a URI, an e-mail address, or else a DNS name.
 *
 * @throws `pki/invalid-name`
 */
export function parseAlternativeName(text: string): AlternativeName {
  const address = parseIpAddressBytes(text)
  if (address !== undefined) return { kind: 'ip', value: renderAddress(address) }
  if (/^[a-z][a-z0-9+.-]*:\/\/[\x21-\x7e]+$/i.test(text)) return { kind: 'uri', value: text }
  if (/^[\x21-\x3f\x41-\x7e]+@[a-z0-9.-]+$/i.test(text)) return { kind: 'email', value: text }
  const name = text.toLowerCase().replace(/\.$/, '')
  if (isDnsName(name.replace(/^\*\./, ''))) return { kind: 'dns', value: name }
  throw new PkiError('pki/invalid-name', `${JSON.stringify(excerpt(text))} is neither a DNS name nor an IP address`, {
    hint: 'give names like core-01.example.org, *.example.org, 10.0.0.1 or fd00::1',
  })
}

export const decodeAlternativeNames = (value: Asn1): readonly AlternativeName[] =>
  decodeChildren(value).map((name) => {
    const tag = identifierOctet(name)
    const content = name.constructed ? encodeDer(name) : decodePrimitiveBytes(name, tag)
    const kind = (['dns', 'email', 'uri'] as const).find((one) => generalNameTags[one] === tag)
    if (kind !== undefined) return { kind, value: content.toString('latin1') }
    if (tag === generalNameTags.ip && [4, 16].includes(content.length))
      return { kind: 'ip', value: renderAddress(content) }
    return { kind: 'other', value: content.toString('hex') }
  })

/**
 * Hostname verification: whether these names cover the host `dialled`. IP addresses are compared by value. A wildcard
 * matches exactly one leftmost label, and never an IP address.
 */
export function matchesHostname(names: readonly AlternativeName[], dialled: string): boolean {
  const address = parseIpAddressBytes(dialled)
  if (address !== undefined) return names.some(({ kind, value }) => kind === 'ip' && value === renderAddress(address))
  const name = dialled.toLowerCase().replace(/\.$/, '')
  if (!isDnsName(name)) return false
  const anyFirst = name.replace(/^[^.]+\./, '*.')
  return names.some(({ kind, value }) => {
    const own = value.toLowerCase()
    return kind === 'dns' && (own === name || (own === anyFirst && own.split('.').length > 2))
  })
}

/** The bytes of an IPv4 or IPv6 address, undefined for everything else. */
export function parseIpAddressBytes(text: string): Buffer | undefined {
  if (/^(0|[1-9]\d{0,2})(\.(0|[1-9]\d{0,2})){3}$/.test(text)) {
    const parts = text.split('.').map(Number)
    return parts.every((part) => part < 256) ? Buffer.from(parts) : undefined
  }
  // The URL parser accepts every IPv6 notation, and normalizes it to hexadecimal groups with at most one `::`.
  if (!/^[0-9a-f:.]*:[0-9a-f:.]*$/i.test(text) || !URL.canParse(`http://[${text}]`)) return undefined
  const [head = '', tail] = new URL(`http://[${text}]`).hostname.slice(1, -1).split('::')
  const groupsOf = (part: string | undefined): readonly string[] => (part ? part.split(':') : [])
  const [left, right] = [groupsOf(head), groupsOf(tail)]
  const groups = [...left, ...Array<string>(8 - left.length - right.length).fill('0'), ...right]
  return Buffer.from(groups.map((group) => group.padStart(4, '0')).join(''), 'hex')
}

function renderAddress(bytes: Buffer): string {
  if (bytes.length === 4) return bytes.join('.')
  const groups = bytes.toString('hex').match(/.{4}/g) ?? []
  return new URL(`http://[${groups.join(':')}]`).hostname.slice(1, -1)
}

/**
 * Labels consist of letters, digits, `-` and `_` (container names use it). The last label must not be numeric, or the
 * name could be read as an IP address.
 */
function isDnsName(name: string): boolean {
  const labels = name.split('.')
  return (
    name.length <= 253 &&
    labels.every((label) => /^[a-z0-9_]([a-z0-9_-]{0,61}[a-z0-9_])?$/.test(label)) &&
    !/^\d+$/.test(labels.at(-1) ?? '')
  )
}
