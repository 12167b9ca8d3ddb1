/**
 * Renders store nodes as JSON, with the fields in etcd's order (docs/rules/etcd-v2.md §1.8). Bodies end with a newline.
 * `nowMs` and `offsetMs` are as in `renderExpirationAndTtl`.
 */
import { escapeGoJson } from '@cluster/go-text'
import { type StoreEvent, type StoreNode, type StorePath, toClientKeyPath } from '@cluster/kv-store'
import type { ByteString } from '@cluster/prelude'
import { renderExpirationAndTtl } from './lifetime.ts'

/** The JSON-escaped key of the node at a path. Empty for the root of the key space, and for the root of the store. */
export const renderKey = (path: StorePath): ByteString => (path === '/' ? '' : escapeGoJson(toClientKeyPath(path)))

/** Renders the response body for an event. */
export function renderEvent(event: StoreEvent, offsetMs = 0): ByteString {
  const { action, path, node, previous, timeMs } = event
  const key = renderKey(path)
  const now = node === undefined ? renderRemoved(event, key) : renderNode(node, key, timeMs, offsetMs)
  const before = previous === undefined ? '' : `,"prevNode":${renderNode(previous, key, timeMs, offsetMs)}`
  return `{"action":"${action}","node":${now}${before}}\n`
}

/** As `renderEvent`, but without `prevNode` if the event writes a value. */
export const renderEventWithoutPrevious = (event: StoreEvent, offsetMs = 0): ByteString =>
  renderEvent(event.node?.value === undefined ? event : { ...event, previous: undefined }, offsetMs)

/** Renders the response body for a read of one value. */
export const renderValueResponse = (node: StoreNode, path: StorePath, nowMs: number, offsetMs = 0): ByteString =>
  `{"action":"get","node":${renderNode(node, renderKey(path), nowMs, offsetMs)}}\n`

function renderRemoved({ action, index, previous }: StoreEvent, key: ByteString): ByteString {
  // etcd omits `"dir":true` for an expired directory: tools/vectors/sets/etcd-v2/ttl-expire-dir.json.
  const kind = previous?.value === undefined && action !== 'expire' ? ',"dir":true' : ''
  return `{"key":"${key}"${kind}${renderNodeIndexes(index, previous?.createdIndex ?? 0)}}`
}

/** A node without its children. */
export const renderNode = (node: StoreNode, key: ByteString, nowMs: number, offsetMs: number): ByteString =>
  `{${renderLeadingNodeFields(node, key, nowMs, offsetMs)}${renderNodeIndexes(node.modifiedIndex, node.createdIndex)}}`

/** Renders the JSON fields of a node that precede `nodes`. */
export function renderLeadingNodeFields(
  { value, isPlain, deadlineMs }: StoreNode,
  key: ByteString,
  nowMs: number,
  offsetMs: number,
): ByteString {
  const lifetime = renderExpirationAndTtl(deadlineMs, nowMs, offsetMs)
  const named = key === '' ? '' : `"key":"${key}",`
  if (value === undefined) return `${named}"dir":true${lifetime}`
  return `${named}"value":"${isPlain ? value : escapeGoJson(value)}"${lifetime}`
}

/** Renders the JSON fields of a node that follow `nodes`, with a leading comma. */
export const renderNodeIndexes = (modified: number, created: number): ByteString =>
  modified === 0 && created === 0 ? '' : `,"modifiedIndex":${modified},"createdIndex":${created}`
