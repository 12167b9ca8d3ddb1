const ip4Pattern = /^(?:(?:25[0-5]|2[0-4]\d|1\d\d|[1-9]?\d)(?:\.(?!$)|$)){4}$/

/**
 * The one spelling of an IP address, in which certificates, URLs and the kernel have it: IPv6 in lower case, compressed
 * and without brackets, and a mapped IPv4 address as IPv4. `undefined` for other texts, and for an address with a zone.
 */
export function canonicalIpAddress(text: string): string | undefined {
  if (ip4Pattern.test(text)) return text
  const bare = text.replace(/^\[(.*)\]$/, '$1')
  if (!/^[\da-f]*:[\da-f:.]{1,44}$/i.test(bare) || !URL.canParse(`http://[${bare}]`)) return undefined
  const canonical = new URL(`http://[${bare}]`).hostname.slice(1, -1)
  const mapped = /^::ffff:(\w+):(\w+)$/.exec(canonical)?.slice(1)
  const groups = mapped?.map((group) => Number.parseInt(group, 16))
  return groups?.flatMap((group) => [group >> 8, group & 255]).join('.') ?? canonical
}

/**
 * From where an IP address means the same host: only there (loopback and unspecified addresses), on its link, or in the
 * whole network. `undefined` unless the text is an IPv4 address, or an IPv6 address in hex digits without a zone.
 */
export function ipAddressScope(text: string): 'host' | 'link' | 'network' | undefined {
  const address = /\[|:.*\./.test(text) ? undefined : canonicalIpAddress(text)
  if (address === undefined) return undefined
  if (/^(?:127\.|0\.|::1?$)/.test(address)) return 'host'
  return /^(?:169\.254\.|fe[89ab]\w:)/.test(address) ? 'link' : 'network'
}

/** `HOST:PORT` as in a URL: an IPv6 address gets brackets. */
export const joinHostPort = (host: string, port: number | string): string =>
  `${host.includes(':') ? `[${host}]` : host}:${port}`
