/** Collects the registry keys whose values are invalid, with the reasons. */

import type { Key, KvEntry } from '@cluster/kv'
import type { Result } from '@cluster/prelude'
import type { InvalidRegistryKey } from './cluster-view.ts'
import { createSnapshotMap } from './snapshot-map.ts'
import type { DecodeError } from './stored-value.ts'

export type InvalidKeyTracker = ReturnType<typeof createInvalidKeyTracker>

export function createInvalidKeyTracker() {
  const problems = createSnapshotMap<Key, InvalidRegistryKey>()
  let listed: { readonly of?: unknown; readonly problems: readonly InvalidRegistryKey[] } = { problems: [] }
  const report = (key: Key, problem: string | undefined): void =>
    problems.set(key, problem === undefined ? undefined : { key, problem })
  return {
    /** Sets the problem of a key; `undefined` clears it. */
    report,
    /** Decodes an entry. On failure it records the problem and returns `undefined`. */
    usable<T>(entry: KvEntry, decode: (value: string) => Result<T, DecodeError>): T | undefined {
      const result = decode(entry.value)
      report(entry.key, result.ok ? undefined : result.error.message)
      return result.ok ? result.value : undefined
    },
    /** All problems, sorted by key. Returns the same array until they change. */
    list(): readonly InvalidRegistryKey[] {
      const all = problems.snapshot()
      if (listed.of !== all) {
        listed = { of: all, problems: [...all.values()].sort((one, other) => (one.key < other.key ? -1 : 1)) }
      }
      return listed.problems
    },
  }
}
