/** Renders entries and events of a `Kv` as the JSON of the v2 API. Pure. See docs/rules/etcd-v2.md §1.8. */
import type { Key, KvEntry, KvEvent } from '@cluster/kv'
import { ancestorKeys } from '@cluster/kv/internal'

const valueNode = ({ key, value, ttlSeconds: ttl, revision, createdRevision = revision }: KvEntry) => ({
  key,
  value,
  ttl,
  modifiedIndex: revision,
  createdIndex: createdRevision,
})

/** The answer that has one value. */
export const renderValue = (action: string, entry: KvEntry): string =>
  `${JSON.stringify({ action, node: valueNode(entry) })}\n`

/** The answer for a deleted key. */
export const renderRemoval = (action: string, key: Key, revision: number): string =>
  `${JSON.stringify({ action, node: { key, modifiedIndex: revision, createdIndex: revision } })}\n`

export const renderEvent = (event: KvEvent): string =>
  event.type === 'put'
    ? renderValue('set', event)
    : renderRemoval(event.expired ? 'expire' : 'delete', event.key, event.revision)

/** v2 leaves a key out of the listings and the watches of a directory if a name below that begins with an underscore. */
export const isHiddenFrom = (directory: Key, key: Key): boolean =>
  key.includes('/_', directory === '/' ? 0 : directory.length)

/** A directory without its closing brace. The store has no directories, so it gets the revision of its first key. */
const openDirectory = (key: Key, revision: number): string =>
  JSON.stringify({ key, dir: true, modifiedIndex: revision, createdIndex: revision }).slice(0, -1)

/** The answer for a directory, in parts. `entries` are the keys below it, in byte order. */
export function* renderListing(directory: Key, entries: readonly KvEntry[], isRecursive: boolean): Generator<string> {
  const depth = directory === '/' ? 0 : ancestorKeys(directory).length + 1
  yield `{"action":"get","node":${openDirectory(directory, entries[0]?.revision ?? 0)},"nodes":[`
  let [open, separator]: [readonly Key[], string] = [[], '']
  for (const entry of entries) {
    if (isHiddenFrom(directory, entry.key)) continue
    const between = ancestorKeys(entry.key).slice(depth)
    const wanted = isRecursive ? between : between.slice(0, 1)
    const keptCount = open.filter((key, at) => wanted[at] === key).length
    if (keptCount < open.length) separator = ','
    yield ']}'.repeat(open.length - keptCount)
    for (const key of wanted.slice(keptCount)) {
      yield `${separator}${openDirectory(key, entry.revision)},"nodes":[`
      separator = ''
    }
    open = wanted
    if (!isRecursive && between.length > 0) continue
    yield `${separator}${JSON.stringify(valueNode(entry))}`
    separator = ','
  }
  yield `${']}'.repeat(open.length)}]}}\n`
}
