/** Lays one Compose document over another. Rules: the Compose specification, "Merge". */
import { sliceValue } from '../value.ts'
import type { YamlNode } from './yaml-nodes.ts'

type Rule = (node: YamlNode) => YamlNode

/** Merges documents in order, after bringing the short forms of their keys into the long ones. */
export const mergeDocuments = (documents: readonly YamlNode[]): YamlNode | undefined =>
  documents.reduce<YamlNode | undefined>(
    (base, next) => (next.kind === 'null' ? base : merge(base, next, '')),
    undefined,
  )

/** `path` has the keys above the node, with an asterisk for the name of a service, network or volume. */
function merge(base: YamlNode | undefined, written: YamlNode, path: string): YamlNode | undefined {
  if (written.tag === '!reset') return undefined
  const node = longForms.find(([pattern]) => pattern.test(path))?.[1](written) ?? written
  const below = written.tag === '!override' || replaced.test(path) ? undefined : base
  if (node.kind === 'null') return below?.kind === 'map' || below?.kind === 'list' ? below : node
  if (node.kind === 'list') {
    const items = node.items.filter(({ tag }) => tag !== '!reset')
    return { ...node, items: below?.kind === 'list' ? [...below.items, ...items] : items }
  }
  if (node.kind !== 'map') return node
  const entries = new Map(below?.kind === 'map' ? below.entries : [])
  for (const [key, child] of node.entries) {
    const merged = merge(entries.get(key), child, `${path}/${/^\/\w+$/.test(path) ? '*' : key}`)
    if (merged === undefined) entries.delete(key)
    else entries.set(key, merged)
  }
  return { ...(below ?? node), kind: 'map', entries }
}

const replaced = /^\/services\/\*\/(?:command|entrypoint|healthcheck\/test|x-fleet\/[^/]+)$/

/** A list of `KEY=VALUE`, or of names, as a mapping. A list with other items stays, and is refused when it is read. */
const listToMap =
  (separator: RegExp): Rule =>
  (node) => {
    if (node.kind !== 'list') return node
    const entries = new Map<string, YamlNode>()
    for (const item of node.items) {
      if (item.kind !== 'scalar') return node
      const end = item.value.text.search(separator)
      const key = end === -1 ? item.value.text : item.value.text.slice(0, end)
      entries.set(
        key,
        end === -1 ? { at: item.at, key, kind: 'null' } : { ...item, key, value: sliceValue(item.value, end + 1) },
      )
    }
    return { ...node, kind: 'map', entries }
  }

const scalarToList: Rule = (node) => (node.kind === 'scalar' ? { ...node, kind: 'list', items: [node] } : node)

/** A host may have several addresses, so these merge as a list of `HOST=ADDRESS`. */
const hostsToList: Rule = (node) => {
  if (node.kind !== 'map') return node
  const items = [...node.entries].flatMap(([host, entry]) =>
    (entry.kind === 'list' ? entry.items : [entry]).map((item) =>
      item.kind === 'scalar' ? { ...item, value: { ...item.value, text: `${host}=${item.value.text}` } } : item,
    ),
  )
  return { ...node, kind: 'list', items }
}

const longForms: readonly (readonly [RegExp, Rule])[] = [
  [
    /^\/\w+\/\*\/(?:environment|labels|annotations|sysctls|build\/(?:args|labels|additional_contexts))$/,
    listToMap(/=/),
  ],
  [/^\/services\/\*\/(?:depends_on|networks)$/, listToMap(/(?!)/)],
  [/^\/services\/\*\/(?:env_file|dns|dns_search|tmpfs)$/, scalarToList],
  [/^\/services\/\*\/(?:build\/)?extra_hosts$/, hostsToList],
  [
    /^\/services\/\*\/build$/,
    (node) => (node.kind === 'scalar' ? { ...node, kind: 'map', entries: new Map([['context', node]]) } : node),
  ],
]
