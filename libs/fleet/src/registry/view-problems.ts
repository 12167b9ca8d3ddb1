/** Collects the registry keys whose values are invalid, with the reasons. */
import type { Key, KvEntry } from '@cluster/kv'
import type { Result } from '@cluster/prelude'
import type { RegistryProblem } from './cluster-view.ts'
import { createSnapshotMap } from './snapshot-map.ts'
import type { DecodeError } from './stored-value.ts'

export type ViewProblems = {
  /** Sets the problem of a key; `undefined` clears it. */
  readonly report: (key: Key, problem: string | undefined) => void
  /** Decodes an entry. On failure it records the problem and returns `undefined`. */
  readonly usable: <T>(entry: KvEntry, decode: (value: string) => Result<T, DecodeError>) => T | undefined
  /** All problems, sorted by key. Returns the same array until they change. */
  readonly list: () => readonly RegistryProblem[]
}

export function createViewProblems(): ViewProblems {
  const problems = createSnapshotMap<Key, RegistryProblem>()
  let listed: { readonly of: unknown; readonly problems: readonly RegistryProblem[] } = { of: undefined, problems: [] }
  const report = (key: Key, problem: string | undefined): void => {
    if (problem === undefined) problems.delete(key)
    else problems.set(key, { key, problem })
  }
  return {
    report,
    usable(entry, decode) {
      const result = decode(entry.value)
      report(entry.key, result.ok ? undefined : result.error.message)
      return result.ok ? result.value : undefined
    },
    list() {
      const all = problems.snapshot()
      if (listed.of !== all) {
        listed = { of: all, problems: [...all.values()].sort((one, other) => (one.key < other.key ? -1 : 1)) }
      }
      return listed.problems
    },
  }
}
