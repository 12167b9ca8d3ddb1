/** Converts nodes and events of the v2 API to the entries and events of the `Kv` port. Pure. */

import type { Key, KvEntry, KvEvent } from '@cluster/kv'
import { isKeyUnderPrefix, toRevision } from '@cluster/kv/internal'
import type { KeysSuccess, V2Node } from './v2-response.ts'

/** The entries of all leaves below a node. */
export function flattenV2NodeToEntries(top: V2Node, keyOf: (key: Key) => Key): readonly KvEntry[] {
  const entries: KvEntry[] = []
  // No recursion: any client of the store can create a tree that is deep enough to overflow the stack.
  const open = [...top.nodes]
  for (let node = open.pop(); node !== undefined; node = open.pop()) {
    if (node.isDirectory) for (const child of node.nodes) open.push(child)
    else entries.push(v2NodeToKvEntry(node, keyOf))
  }
  return entries
}

/** Converts a leaf node to an entry. */
export function v2NodeToKvEntry(node: V2Node, keyOf: (key: Key) => Key): KvEntry {
  const { key, value = '', modifiedIndex, createdIndex } = node
  const ttlSeconds = remainingSeconds(node)
  const created = createdIndex === modifiedIndex ? {} : { createdRevision: toRevision(createdIndex) }
  const entry = { key: keyOf(key), value, revision: toRevision(modifiedIndex), ...created }
  return ttlSeconds === undefined ? entry : { ...entry, ttlSeconds }
}

/**
 * Converts a v2 watch response to an event below `prefix`; `undefined` if it affects no value there. Keys include the
 * client's namespace.
 */
export function v2EventToKvEvent(answer: KeysSuccess, prefix: Key): KvEvent | undefined {
  const { action, node, previous } = answer
  const revision = toRevision(node.modifiedIndex)
  const { key } = node
  const isRemoval = action === 'delete' || action === 'compareAndDelete' || action === 'expire'
  if (isRemoval) {
    const expired = action === 'expire'
    if (node.isDirectory || previous?.isDirectory === true) {
      if (isKeyUnderPrefix(prefix, key)) return { type: 'delete-prefix', key, revision, expired }
      // When a watch replays history, etcd also reports directories that are only a string prefix of our path (/d for
      // /dx).
      const isAbove = key === prefix || isKeyUnderPrefix(key, prefix)
      return isAbove ? { type: 'delete-prefix', key: prefix, revision, expired } : undefined
    }
    return isKeyUnderPrefix(prefix, key) ? { type: 'delete', key, revision, expired } : undefined
  }
  if (!isKeyUnderPrefix(prefix, key)) return undefined
  if (node.isDirectory) {
    // Creating a directory or changing its TTL affects no value, unless the directory replaced one.
    const replacedValue = previous !== undefined && !previous.isDirectory
    return replacedValue ? { type: 'delete', key, revision, expired: false } : undefined
  }
  const put = { type: 'put', key, value: node.value ?? '', revision } as const
  const ttlSeconds = remainingSeconds(node)
  return ttlSeconds === undefined ? put : { ...put, ttlSeconds }
}

/** A key that is about to expire has 0 seconds left, whether etcd omits its TTL or sends a negative one. */
function remainingSeconds({ ttlSeconds, expiration }: V2Node): number | undefined {
  if (ttlSeconds !== undefined) return Math.max(0, ttlSeconds)
  return expiration === undefined ? undefined : 0
}
