/**
 * Prints the response to a key operation in etcdctl's three output formats.
 *
 * @see docs/rules/etcd-v2.md §7.3
 */

import { renderLines } from '@cluster/cli'
import { renderGoJson } from '@cluster/go-text'
import type { V2Event, V2Node } from '@cluster/kv-client/internal'
import type { JsonValue } from '@cluster/prelude'
import type { KvctlContext } from './command.ts'

/** Prints an event as `--output` asks. As in etcdctl, an unknown format is reported but is not a failure. */
export function printEvent({ io, globals }: KvctlContext, event: V2Event): void {
  const form = globals.output
  const render = forms[form]
  if (render === undefined) io.stderr.write(`Unsupported output format: ${form}\n`)
  else io.stdout.write(render(event))
}

const forms: Readonly<Record<string, (event: V2Event) => string>> = {
  simple: ({ action, node, prevNode }) =>
    action === 'delete' ? `PrevNode.Value: ${prevNode?.value ?? ''}\n` : `${node.value ?? ''}\n`,
  extended: ({ action, node, prevNode, index }) =>
    renderLines([
      `Key: ${node.key}`,
      `Created-Index: ${node.createdIndex}`,
      `Modified-Index: ${node.modifiedIndex}`,
      prevNode && `PrevNode.Value: ${prevNode.value ?? ''}`,
      `TTL: ${node.ttlSeconds ?? 0}`,
      `Index: ${index}`,
      ...(action === 'delete' ? [] : ['', node.value ?? '']),
    ]),
  json: ({ action, node, prevNode }) =>
    `${renderGoJson({ action, node: nodeJson(node), prevNode: prevNode === undefined ? null : nodeJson(prevNode) })}\n`,
}

/** etcdctl prints its client's JSON shape, not the server's: tools/vectors/sets/etcdctl-v2/output-forms.json. */
const nodeJson = (node: V2Node): JsonValue => ({
  key: node.key,
  dir: node.isDirectory || undefined,
  value: node.value ?? '',
  nodes: node.nodes.length === 0 ? null : node.nodes.map(nodeJson),
  createdIndex: node.createdIndex,
  modifiedIndex: node.modifiedIndex,
  expiration: node.expiration,
  ttl: node.ttlSeconds,
})
