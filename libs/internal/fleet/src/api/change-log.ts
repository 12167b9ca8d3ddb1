/** The latest change of each key, in order. Reading the changes since a version costs only as much as there are. */

type Entry<Value> = { readonly key: string; readonly value: Value; readonly version: number }

/**
 * @param sizeMax how many keys are remembered
 * @param startVersion the log is complete for the versions after this one
 */
export function createChangeLog<Value>(sizeMax: number, startVersion: number) {
  const latest = new Map<string, Entry<Value>>()
  /** By version. It also has entries that a later one has replaced, until it is compacted. */
  let entries: Entry<Value>[] = []
  let knownAfter = startVersion
  const isLatest = (entry: Entry<Value>): boolean => latest.get(entry.key) === entry

  const compact = (): void => {
    entries = entries.filter(isLatest)
    for (const { key, version } of entries.splice(0, Math.max(0, entries.length - sizeMax))) {
      latest.delete(key)
      knownAfter = version
    }
  }

  return {
    /** Records a change. Versions must not descend. */
    add(key: string, value: Value, version: number): void {
      const entry = { key, value, version }
      latest.set(key, entry)
      if (entries.push(entry) > 2 * Math.min(sizeMax, latest.size)) compact()
    },
    /** The changes after a version, oldest first; `undefined` if the log does not reach back that far. */
    since(version: number): readonly Value[] | undefined {
      if (version < knownAfter) return undefined
      const newer = entries.slice(entries.findLastIndex((entry) => entry.version <= version) + 1)
      return newer.filter(isLatest).map(({ value }) => value)
    },
  }
}
