/** Validation and ordering of keys; `Key` describes the format. */
import { compareUtf8 } from '@cluster/prelude'
import { KvError } from './errors.ts'
import type { Key, KvEntry } from './kv.ts'

/** The maximum length of a key, in characters. */
export const keyLengthMax = 4096

/**
 * Validates a key.
 * @throws KvError `kv/invalid-key`, naming the key and the rule
 */
export function checkKey(key: Key): void {
  if (key === '/') throw invalidKey(key, 'names the whole store, not one entry')
  checkPrefix(key)
}

/** Validates a prefix: a key, or `/`. Throws as `checkKey`. */
export function checkPrefix(prefix: Key): void {
  if (prefix === '/') return
  if (typeof prefix !== 'string') {
    throw new KvError('kv/invalid-key', `the key is ${describeInvalidValue(prefix)}, expected text`, { hint: keyHint })
  }
  if (prefix.length > keyLengthMax) {
    throw invalidKey(
      `${prefix.slice(0, 40)}…`,
      `is ${prefix.length} characters long, at most ${keyLengthMax} are allowed`,
    )
  }
  if (!prefix.startsWith('/')) throw invalidKey(prefix, 'does not start with a slash')
  // UTF-8 cannot encode a lone surrogate, so two different keys would collide.
  if (/\p{Surrogate}/u.test(prefix)) throw invalidKey(prefix, 'has half of a surrogate pair')
  for (const part of prefix.slice(1).split('/')) {
    if (part === '') throw invalidKey(prefix, 'has an empty part: a doubled or trailing slash')
    if (part === '.' || part === '..') throw invalidKey(prefix, `has the part ${JSON.stringify(part)}`)
  }
}

const invalidKey = (key: Key, why: string): KvError =>
  new KvError('kv/invalid-key', `key ${JSON.stringify(key)} ${why}`, { hint: keyHint })

const keyHint = 'a key is an absolute path of non-empty parts, such as /fleet/job/a.service/target'

/** Describes an invalid value briefly, for an error message: `5`, `"text"`, `a list`. */
export function describeInvalidValue(found: unknown): string {
  if (typeof found === 'string') return JSON.stringify(found.slice(0, 60))
  if (Array.isArray(found)) return 'a list'
  if (typeof found === 'object' && found !== null) return 'an object'
  return typeof found === 'function' ? 'a function' : String(found)
}

/** Whether `key` is a descendant of `prefix`. The prefix itself is not. */
export const isKeyUnderPrefix = (prefix: Key, key: Key): boolean =>
  prefix === '/' ? key !== '/' : key.length > prefix.length && key[prefix.length] === '/' && key.startsWith(prefix)

/** The ancestors of a key, outermost first and without the root: `/a`, `/a/b` for `/a/b/c`. */
export function ancestorKeys(key: Key): readonly Key[] {
  const directories: Key[] = []
  for (let slash = key.indexOf('/', 1); slash !== -1; slash = key.indexOf('/', slash + 1)) {
    directories.push(key.slice(0, slash))
  }
  return directories
}

/** Orders entries by the UTF-8 bytes of their keys, which is not JavaScript's order beyond U+FFFF. */
export const compareEntries = (left: KvEntry, right: KvEntry): number => compareUtf8(left.key, right.key)

/** Replaces lone surrogates with U+FFFD, as a round trip through UTF-8 does. */
export const toWellFormed = (text: string): string =>
  text.replace(/[\ud800-\udbff][\udc00-\udfff]|[\ud800-\udfff]/g, (found) => (found.length === 2 ? found : '\ufffd'))
