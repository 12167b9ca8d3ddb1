/** The names in the store: a table that decodes their pages, and the reads of the API. */
import type { Key, Kv, KvEntry, Revision } from '@cluster/kv'
import { getOrCreate } from '@cluster/prelude'
import type { NameRecord } from '@cluster/rollout'
import { joinName } from '@cluster/rollout'
import type { Keyspace } from './keyspace.ts'
import { namePageCodec } from './name-codec.ts'
import { setOrDelete } from './snapshot-map.ts'

/** One key. If its text cannot be decoded, `record` is the last one that could, or else `undefined`. */
type StoredPage = { readonly text: string; readonly revision: Revision; readonly record: NameRecord | undefined }

export type NameTable = ReturnType<typeof createNameTable>

/** The last segment of a page's key. */
export const pageSegment = (name: string, page: number): string => (page === 0 ? name : `${name}.${page}`)

/** Creates an empty table. */
export function createNameTable(keyspace: Keyspace) {
  const pages = new Map<string, Map<number, StoredPage>>()
  const joined = new Map<string, NameRecord>()
  const pagesOf = (name: string): ReadonlyMap<number, StoredPage> => pages.get(name) ?? new Map()
  const recordsOf = (name: string): ReadonlyMap<number, NameRecord> =>
    new Map([...pagesOf(name)].flatMap(([page, { record }]) => (record === undefined ? [] : [[page, record]])))
  return {
    /** Applies the current entry of a key; `undefined` means deleted. Returns the name, if the key is one of a name. */
    take(key: Key, entry: KvEntry | undefined): string | undefined {
      const [, name, number = '0'] =
        /^([a-z\d-]{1,63})(?:\.([1-9]\d{0,5}))?$/.exec(key.slice(keyspace.names.length + 1)) ?? []
      if (name === undefined) return undefined
      const ofName = getOrCreate(pages, name, () => new Map<number, StoredPage>())
      const before = ofName.get(Number(number))
      const decoded =
        entry === undefined || entry.value === before?.text ? undefined : namePageCodec.decode(entry.value)
      const record = decoded?.ok ? decoded.value : before?.record
      setOrDelete(ofName, Number(number), entry && { text: entry.value, revision: entry.revision, record })
      if (ofName.size === 0) pages.delete(name)
      joined.delete(name)
      return name
    },
    names: (): readonly string[] => [...pages.keys()].sort(),
    pagesOf,
    recordsOf,
    /** The whole name. The result is the same object until a page changes. */
    get: (name: string): NameRecord | undefined =>
      pages.has(name) ? getOrCreate(joined, name, () => joinName(recordsOf(name))) : undefined,
  }
}

/** All methods throw the KvErrors of the store. */
export function createNameStore(kv: Kv, keyspace: Keyspace) {
  return {
    async readAll(signal?: AbortSignal): Promise<NameTable> {
      const table = createNameTable(keyspace)
      for (const entry of (await kv.range(keyspace.names, signal)).entries) table.take(entry.key, entry)
      return table
    },
    /** The groups that have a name, as far as the leader has recorded them. */
    async readGroups(name: string, signal?: AbortSignal): Promise<readonly string[]> {
      const page = namePageCodec.decode((await kv.get(keyspace.namePage(name), signal))?.value ?? '')
      return page.ok ? page.value.groups : []
    },
  }
}
