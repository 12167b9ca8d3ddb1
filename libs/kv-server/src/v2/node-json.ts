/**
 * Nodes of the store as JSON, with the members in etcd's order (docs/rules/etcd-v2.md §1.8). Bodies end with a newline.
 */
import { escapeGoJson } from '@cluster/go-text'
import { clientPath, type StoreEvent, type StoreNode, type StorePath } from '@cluster/kv-store/v2'
import type { ByteString } from '@cluster/prelude'
import { renderLifetime } from './lifetime.ts'

/** The key of the node at a path, ready to stand in JSON; the root of the keys and that of the whole store have none. */
export const shownKey = (path: StorePath): ByteString => (path === '/' ? '' : escapeGoJson(clientPath(path)))

/** The body that tells of a change. */
export function renderEvent(event: StoreEvent): ByteString {
  const { action, path, node, previous, timeMs } = event
  const key = shownKey(path)
  const now = node === undefined ? renderRemoved(event, key) : renderNode(node, key, timeMs)
  const before = previous === undefined ? '' : `,"prevNode":${renderNode(previous, key, timeMs)}`
  return `{"action":"${action}","node":${now}${before}}\n`
}

/** The body that shows a file. */
export const renderFile = (node: StoreNode, path: StorePath, nowMs: number): ByteString =>
  `{"action":"get","node":${renderNode(node, shownKey(path), nowMs)}}\n`

function renderRemoved({ action, index, previous }: StoreEvent, key: ByteString): ByteString {
  // The node of an expired directory does not say that it was one: ttl-expire-dir.json.
  const kind = previous?.value === undefined && action !== 'expire' ? ',"dir":true' : ''
  return `{"key":"${key}"${kind}${renderIndexes(index, previous?.createdIndex ?? 0)}}`
}

/** A node without its children. */
export const renderNode = (node: StoreNode, key: ByteString, nowMs: number): ByteString =>
  `{${renderNodeStart(node, key, nowMs)}${renderIndexes(node.modifiedIndex, node.createdIndex)}}`

/** The members of a node before `nodes`. */
export function renderNodeStart({ value, isPlain, deadlineMs }: StoreNode, key: ByteString, nowMs: number): ByteString {
  const lifetime = renderLifetime(deadlineMs, nowMs)
  const named = key === '' ? '' : `"key":"${key}",`
  if (value === undefined) return `${named}"dir":true${lifetime}`
  return `${named}"value":"${isPlain ? value : escapeGoJson(value)}"${lifetime}`
}

/** The members of a node after `nodes`, with a comma in front. */
export const renderIndexes = (modified: number, created: number): ByteString =>
  modified === 0 && created === 0 ? '' : `,"modifiedIndex":${modified},"createdIndex":${created}`
