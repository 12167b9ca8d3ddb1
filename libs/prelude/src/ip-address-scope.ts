const ip4Pattern = /^(?:(?:25[0-5]|2[0-4]\d|1\d\d|[1-9]?\d)(?:\.(?!$)|$)){4}$/

/**
 * From where an IP address means the same host: only there (loopback and unspecified addresses), on its link, or in the
 * whole network. `undefined` unless the text is an IPv4 address, or an IPv6 address in hex digits without a zone.
 */
export function ipAddressScope(text: string): 'host' | 'link' | 'network' | undefined {
  if (ip4Pattern.test(text))
    return /^(?:127|0)\./.test(text) ? 'host' : text.startsWith('169.254.') ? 'link' : 'network'
  if (!/^[\da-f]*:[\da-f:]{1,38}$/i.test(text) || !URL.canParse(`http://[${text}]`)) return undefined
  const canonical = new URL(`http://[${text}]`).hostname.slice(1, -1)
  // `::ffff:` begins an IPv4 address.
  if (/^::(?:1?$|ffff:(?:7f\w\w|\w\w?):)/.test(canonical)) return 'host'
  return /^(?:fe[89ab]\w|::ffff:a9fe):/.test(canonical) ? 'link' : 'network'
}
