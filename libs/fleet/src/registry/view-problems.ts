/** The keys of the registry that cannot be used, and why. */
import type { Key, KvEntry } from '@cluster/kv'
import type { Result } from '@cluster/prelude'
import type { RegistryProblem } from './cluster-view.ts'
import { createSnapshotMap } from './snapshot-map.ts'
import type { DecodeError } from './stored-value.ts'

export type ViewProblems = {
  /** @param problem `undefined`: there is none any more */
  readonly report: (key: Key, problem: string | undefined) => void
  /** What an entry says; `undefined` when it cannot be read, which is reported. */
  readonly usable: <T>(entry: KvEntry, decode: (value: string) => Result<T, DecodeError>) => T | undefined
  /** In order of keys. The same list as long as nothing has changed. */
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
