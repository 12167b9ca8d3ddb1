/** The key prefixes that agents share with all other machines, for units that announce themselves in the store. */
import type { AgentStorePermission } from './store.ts'

/** Where the sidekick units of CoreOS's guides write. */
export const defaultSharedPrefixes: readonly string[] = ['/services', '/domains']

/** The part of a key below its prefix. Short names that need few escapes in JSON keep a listing of directories small. */
const namePattern = /^(?!.*["&<>])[ -~]{0,255}$/

/** An agent's permissions on these keys and everything below them. Check each with `findSharedPrefixProblem` first. */
export const sharedPrefixPermissions = (prefixes: readonly string[]): readonly AgentStorePermission[] =>
  prefixes.map((prefix) => ({
    key: `${prefix}/**`,
    read: true,
    // The store hides such names from listings and watches, so the quota would not see them.
    put: ({ key }) => !key.slice(prefix.length).includes('/_') && namePattern.test(key.slice(prefix.length)),
    delete: () => true,
    only: 'with at most 255 printable ASCII characters after the prefix, none of " & < >, and no name that begins with _',
    valueBytesMax: 16 * 1024,
    isShared: true,
  }))

/**
 * Why a prefix cannot be shared, or undefined if it can.
 *
 * @param reserved the prefixes of fleet and of the overlay; keys that merely begin with them are theirs too
 */
export function findSharedPrefixProblem(prefix: string, reserved: readonly string[]): string | undefined {
  // `ID` and `*` have a meaning in the pattern of a permission.
  if (!/^(\/[\w-][\w.@:-]*)+$/.test(prefix) || prefix.includes('ID')) {
    return `expected a key such as /services, without a trailing slash, * or "ID", but found ${JSON.stringify(prefix)}`
  }
  const overlapped = reserved.find((own) => prefix.startsWith(own) || own.startsWith(`${prefix}/`))
  return overlapped === undefined ? undefined : `${prefix} overlaps ${overlapped}, which belongs to the cluster itself`
}
