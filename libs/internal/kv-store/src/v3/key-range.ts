/** Ranges of keys. Keys are byte strings, so `<` is their byte order. */
import type { ByteString } from '@cluster/prelude'
import type { KeyRange } from './command.ts'

/** Sorts after every key, because no byte string has this character. */
export const afterAllKeys: ByteString = '\u0100'

/** The first key after a range. */
export const endOf = ({ key, rangeEnd }: KeyRange): ByteString =>
  !rangeEnd ? `${key}\0` : rangeEnd === '\0' ? afterAllKeys : rangeEnd

/** The range of all keys that start with a prefix. */
export function prefixRange(prefix: ByteString): KeyRange {
  let last = prefix.length - 1
  while (prefix[last] === '\xff') last--
  const rangeEnd = last < 0 ? '\0' : prefix.slice(0, last) + String.fromCharCode(prefix.charCodeAt(last) + 1)
  return { key: prefix === '' ? '\0' : prefix, rangeEnd }
}
