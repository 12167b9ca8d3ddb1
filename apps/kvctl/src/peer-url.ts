/** Validates a peer URL, with etcdctl's error messages. Pure. */
import { parseEndpoint } from './endpoints.ts'

/** Returns the reason why the text is not a valid peer URL, or `undefined`. */
export function checkPeerUrl(text: string): string | undefined {
  const trimmed = text.trim()
  const [, scheme = '', authority = '', path = ''] =
    /^([A-Za-z][A-Za-z0-9+.-]*):\/\/([^/?#]*)(.*)$/s.exec(trimmed) ?? []
  const parsed = parseEndpoint(trimmed)
  if (scheme === '' && !parsed.ok && parsed.error.exit === 1) return parsed.error.message
  if (scheme !== 'http' && scheme !== 'https') return `URL scheme must be http or https: ${trimmed}`
  if (!parsed.ok) return parsed.error.message
  if (!/:\d*$/.test(authority)) return `URL address does not have the form "host:port": ${trimmed}`
  if (path !== '') return `URL must not contain a path: ${trimmed}`
  return undefined
}
