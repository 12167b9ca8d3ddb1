/**
 * Access limits that the embedding program sets for some clients. The filter sees a request after parsing, exactly as
 * the store will perform it, so the spelling of paths and fields cannot bypass it.
 */
import type { StoreRequest } from '@cluster/auth/internal'
import type { Exchange } from '@cluster/http'
import type { CompareCondition, Store, StoreCommand, StorePath } from '@cluster/kv-store'
import type { ByteString } from '@cluster/prelude'
import { readMembers } from '../membership.ts'

/** What an access check may read. Keys and values are byte strings. */
export type StoreReader = {
  readonly valueAt: (key: ByteString) => ByteString | undefined
  /** The names in a directory; undefined if the key is not one. */
  readonly childrenAt: (key: ByteString) => readonly ByteString[] | undefined
  /** The peer URLs of all members. */
  readonly memberUrls: () => readonly string[]
}

/**
 * Gives the access check for one client, or undefined if it is unrestricted. The check returns the reason for denying a
 * request, undefined to allow it, or for a put the value to store instead. While auth is enabled, a `/v2/keys` request
 * with a password has its user's rights instead. A client that has a check is refused the whole v3 API.
 */
export type ClientAccessFilter = (
  client: Pick<Exchange, 'peer' | 'method'>,
) => ((request: StoreRequest, store: StoreReader) => string | { readonly value: ByteString } | undefined) | undefined

export const createStoreReader = (store: Store): StoreReader => ({
  valueAt: (key) => store.valueOf(`/1${key}`),
  childrenAt: (key) => store.childrenOf(`/1${key}`),
  memberUrls: () => readMembers(store).flatMap(({ peerUrls }) => peerUrls),
})

/** Describes a keys request for the access check. @param command undefined for a read or a watch */
export function toAccessCheckRequest(
  store: Store,
  path: StorePath,
  command: StoreCommand | undefined,
  nowMs: number,
): StoreRequest {
  const key = path.slice(2)
  if (command === undefined || command.kind === 'get') return { kind: 'read', key }
  const isOfTree =
    ('isDirectory' in command && command.isDirectory) || ('isRecursive' in command && command.isRecursive)
  if (isOfTree || command.kind === 'create-in-order' || command.kind === 'sync') return { kind: 'directory', key }
  const compare = 'compare' in command ? command.compare : undefined
  const replaces = command.kind === 'create' ? undefined : replacedAt(store, path, compare)
  const comparedBytes = compare?.value?.length ?? 0
  if (command.kind === 'delete' || command.kind === 'compare-and-delete')
    return { kind: 'delete', key, replaces, comparedBytes }
  // A refresh with a stale `prevIndex` can only fail, and has no value by which it could be judged. The caller
  // answers it without the log.
  if (command.kind === 'compare-and-swap' && command.isRefresh && replaces === undefined) return { kind: 'read', key }
  return {
    kind: 'put',
    key,
    replaces,
    comparedBytes,
    value: command.kind !== 'create' && command.isRefresh ? (replaces ?? '') : command.value,
    ttlSeconds: command.deadlineMs === undefined ? undefined : Math.round((command.deadlineMs - nowMs) / 1000),
    isConditional: command.kind === 'create' || compare !== undefined,
    isPermanent: store.valueOf(path) !== undefined && store.deadlineOf(path) === undefined,
  }
}

/** The value that a write replaces. None if `prevIndex` is stale, so a lost race gives a conflict, not a denial. */
function replacedAt(store: Store, path: StorePath, compare: CompareCondition | undefined): ByteString | undefined {
  if (compare?.value !== undefined) return compare.value
  const value = store.valueOf(path)
  if (compare?.index === undefined) return value
  // A future `prevIndex` may still match when the write is applied (this member lags, or the client guesses the index
  // of another client's write), so assume that the write replaces a value.
  if (compare.index > store.index) return value ?? ''
  if (value === undefined) return undefined
  const found = store.read(path, { isRecursive: false, isSorted: false })
  if (found.kind === 'listing') found.close()
  return found.kind === 'file' && found.node.modifiedIndex !== compare.index ? undefined : value
}
