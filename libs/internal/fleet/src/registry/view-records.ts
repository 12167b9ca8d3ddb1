/** Decodes the simple registry keys, which `keys.ts` marks with `isRecord`, using only their declared codecs. */

import type { KvEntry } from '@cluster/kv'
import { type DecodedValuesByKind, keyDeclarations } from './keys.ts'
import type { ParsedKey } from './keyspace.ts'
import { createSnapshotMap } from './snapshot-map.ts'
import type { InvalidKeyTracker } from './view-problems.ts'

export function createSimpleKeyDecoder({ usable }: InvalidKeyTracker) {
  const tables = keyDeclarations.flatMap(([name, { kind, codec, isRecord }]) =>
    isRecord ? [{ name, kind, codec, values: createSnapshotMap<string, unknown>() }] : [],
  )
  return {
    /** Applies the current entry of a key; `undefined` means deleted. Ignores keys without `isRecord`. */
    take({ kind, ...params }: ParsedKey, entry: KvEntry | undefined): void {
      const table = tables.find((each) => each.kind === kind)
      if (table === undefined) return
      table.values.set(Object.values(params).join('/'), entry && usable(entry, table.codec.decode))
    },
    // The cast is safe: each table holds the values that its key's declared codec has decoded.
    snapshot: (): DecodedValuesByKind =>
      Object.fromEntries(tables.map(({ name, values }) => [name, values.snapshot()])) as DecodedValuesByKind,
  }
}
