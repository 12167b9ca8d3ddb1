import type { ByteString } from '@cluster/prelude'
import type { StorePath } from './command.ts'

/** Strips the internal `/1` prefix from a path for use in a response. The root becomes `''`. */
export function toClientKeyPath(path: StorePath): ByteString {
  if (path.charCodeAt(1) !== 49 || path.charCodeAt(0) !== 47) return path
  if (path.length === 2) return ''
  return path.charCodeAt(2) === 47 ? path.slice(2) : path
}
