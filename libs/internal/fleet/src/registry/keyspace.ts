/** Builds and parses the keys that `keys.ts` declares, under a given prefix. */

import type { Key } from '@cluster/kv'
import { defaultPrefix } from './default-prefix.ts'
import { compileKeyMatcher, compileKeyTemplate, type PathArgs, type PathParams } from './key-path.ts'
import { keyDeclarations, type RegistryKeys, registryDirectories, registryKeys } from './keys.ts'
import { isValidKeySegment } from './stored-value.ts'

type KebabCase<Name> = Name extends `${infer First}${infer Rest}`
  ? `${First extends Lowercase<First> ? First : `-${Lowercase<First>}`}${KebabCase<Rest>}`
  : ''

type Parsed<Name> = Name extends keyof RegistryKeys
  ? RegistryKeys[Name]['path'] extends `/${infer Path}`
    ? { readonly kind: KebabCase<Name> } & PathParams<Path>
    : never
  : never

/**
 * The kind of a key below the prefix, with the names in its path. `unknown` keys belong to another program or to fleet
 * before 0.6, and are left alone.
 */
export type ParsedKey = Parsed<keyof RegistryKeys> | { readonly kind: 'unknown' }

type KeysOf<Table> = {
  readonly [Name in keyof Table]: Table[Name] extends { readonly path: infer Path }
    ? PathArgs<Path> extends []
      ? Key
      : (...args: PathArgs<Path>) => Key
    : never
}

/** For each declared key and directory: the key itself, or a function of its placeholders if it has any. */
export type Keyspace = KeysOf<RegistryKeys & typeof registryDirectories> & {
  /** Without a trailing slash. */
  readonly prefix: Key
  /** Identifies a key and extracts its placeholders. A key outside the registry has the kind `unknown`. */
  readonly parse: (key: Key) => ParsedKey
}

/** The keys under a prefix. Leading, doubled and trailing slashes of the prefix do not matter. */
export function createKeyspace(prefixText: string = defaultPrefix): Keyspace {
  const segments = prefixText.split('/').filter((part) => part !== '')
  const prefix = `/${segments.join('/')}`
  const root = prefix === '/' ? '/' : `${prefix}/`
  const keys = Object.entries({ ...registryKeys, ...registryDirectories }).map(([name, { path }]) => {
    const keyOf = compileKeyTemplate(prefix, path)
    return [name, path.includes('{') ? keyOf : keyOf()]
  })
  const parse = (key: Key): ParsedKey => (key.startsWith(root) ? parseKey(key.slice(root.length).split('/')) : unknown)
  return { ...Object.fromEntries(keys), prefix, parse }
}

const unknown: ParsedKey = { kind: 'unknown' }

/** Grouped by the first segment of the path, because a full read of the registry parses every key. */
const matchers = new Map<string, { readonly kind: string; readonly match: ReturnType<typeof compileKeyMatcher> }[]>()
for (const [, { kind, path }] of keyDeclarations) {
  const [beside, top = ''] = path.split('/')
  if (beside === '') matchers.set(top, [...(matchers.get(top) ?? []), { kind, match: compileKeyMatcher(path) }])
}

function parseKey(segments: readonly string[]): ParsedKey {
  for (const { kind, match } of matchers.get(segments[0] ?? '') ?? []) {
    const params = match(segments)
    // The cast is safe: the type `ParsedKey` is derived from the same key declarations as the matchers.
    if (params !== undefined) return segments.every(isValidKeySegment) ? ({ kind, ...params } as ParsedKey) : unknown
  }
  return unknown
}
