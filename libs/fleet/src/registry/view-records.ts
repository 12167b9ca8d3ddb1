/** The decoded values of all keys that are declared with `isRecord`. Such a key needs no code of its own in the view. */
import type { KvEntry } from '@cluster/kv'
import { keyDeclarations, type Records } from './keys.ts'
import type { ParsedKey } from './keyspace.ts'
import { createSnapshotMap } from './snapshot-map.ts'
import type { ViewProblems } from './view-problems.ts'

export type ViewRecords = {
  /** Applies the current entry of a key; `undefined` means deleted. Ignores kinds that are no records. */
  readonly take: (key: ParsedKey, entry: KvEntry | undefined) => void
  readonly snapshot: () => Records
}

export function createViewRecords({ usable }: ViewProblems): ViewRecords {
  const tables = keyDeclarations.flatMap(([name, { kind, codec, isRecord }]) =>
    isRecord ? [{ name, kind, codec, values: createSnapshotMap<string, unknown>() }] : [],
  )
  return {
    take({ kind, ...params }, entry) {
      const table = tables.find((each) => each.kind === kind)
      if (table === undefined) return
      const id = Object.values(params).join('/')
      const value = entry && usable(entry, table.codec.decode)
      if (value === undefined) table.values.delete(id)
      else table.values.set(id, value)
    },
    // Each table holds what the codec of the same declaration has returned.
    snapshot: () => Object.fromEntries(tables.map(({ name, values }) => [name, values.snapshot()])) as Records,
  }
}
