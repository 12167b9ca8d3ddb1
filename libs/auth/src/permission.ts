/**
 * Read and write permissions as lists of key patterns. Keys and patterns are byte strings (one character per byte), so
 * prefixes are compared bytewise. See docs/rules/etcd-v2.md §4.2.
 */
import { err, ok, type Result } from '@cluster/prelude'

/** Key patterns in stored order. `null` means never set, which etcd distinguishes from an empty list. */
export type KeyPatterns = readonly string[] | null

/** The key patterns that a role may read and write. */
export type Permissions = { readonly read: KeyPatterns; readonly write: KeyPatterns }

/** A read or write of one key, or of the subtree below it. */
export type KeyAccess = {
  /** The key exactly as requested: `""` differs from `/`, and a trailing slash is significant. */
  readonly key: string
  readonly isWrite: boolean
  /** The whole tree below the key is read or removed. */
  readonly isRecursive: boolean
}

/** Permissions in which neither list has been set. */
export const noPermissions: Permissions = { read: null, write: null }

/** A pattern matches a key by prefix if it ends in `*`, otherwise exactly. An empty pattern matches nothing. */
export function matchesKey(pattern: string, key: string): boolean {
  return pattern.endsWith('*') ? key.startsWith(pattern.slice(0, -1)) : pattern !== '' && key === pattern
}

/** Whether a pattern matches the whole subtree below a key. Only a pattern that ends in `*` can. */
export function patternCoversSubtree(pattern: string, key: string): boolean {
  return pattern.endsWith('*') && key.startsWith(pattern.slice(0, -1))
}

/** The first pattern that permits an access, undefined when none does. */
export function findPermittingPattern(permissions: Permissions, access: KeyAccess): string | undefined {
  const patterns = (access.isWrite ? permissions.write : permissions.read) ?? []
  const matches = access.isRecursive ? patternCoversSubtree : matchesKey
  return patterns.find((pattern) => matches(pattern, access.key))
}

/** Whether the permissions contain no pattern. */
export function hasNoPatterns(permissions: Permissions | undefined): boolean {
  return (permissions?.read?.length ?? 0) === 0 && (permissions?.write?.length ?? 0) === 0
}

/** The reason why a grant fails: a pattern is already granted, or appears twice in the grant. */
export type DuplicatePattern = {
  readonly kind: 'already-granted'
  readonly access: 'read' | 'write'
  readonly pattern: string
}

/** Adds patterns. The resulting lists are sorted. Duplicates are reported for reads before writes. */
export function grantPermissions(permissions: Permissions, added: Permissions): Result<Permissions, DuplicatePattern> {
  const read = union(permissions.read, added.read)
  if (!read.ok) return err({ kind: 'already-granted', access: 'read', pattern: read.error })
  const write = union(permissions.write, added.write)
  if (!write.ok) return err({ kind: 'already-granted', access: 'write', pattern: write.error })
  return ok({ read: read.value, write: write.value })
}

/** Removes patterns, ignoring those that are not granted. The resulting lists are sorted and have no duplicates. */
export function revokePermissions(permissions: Permissions, removed: Permissions): Permissions {
  return { read: difference(permissions.read, removed.read), write: difference(permissions.write, removed.write) }
}

function union(patterns: KeyPatterns, added: KeyPatterns): Result<readonly string[], string> {
  const all = new Set(patterns ?? [])
  for (const pattern of added ?? []) {
    if (all.has(pattern)) return err(pattern)
    all.add(pattern)
  }
  return ok([...all].sort())
}

function difference(patterns: KeyPatterns, removed: KeyPatterns): readonly string[] {
  const gone = new Set(removed ?? [])
  return [...new Set(patterns ?? [])].filter((pattern) => !gone.has(pattern)).sort()
}

/** Compares two lists as etcd does: order matters, and `null` differs from an empty list. */
export function isSameNullableList(left: readonly string[] | null, right: readonly string[] | null): boolean {
  if (left === null || right === null) return left === right
  return left.length === right.length && left.every((item, at) => item === right[at])
}
