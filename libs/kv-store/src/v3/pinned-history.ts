/** Reads all versions in the order of their revisions, as etcd's files have them, while commands are applied. */
import { afterAllKeys } from './key-range.ts'
import type { State } from './state.ts'
import type { PinnedHistory } from './store-port.ts'
import type { Version } from './version-table.ts'

export function pinHistory(state: State): PinnedHistory {
  const { table, revision, compactRevision } = state
  const reader = { compactRevision }
  state.readers.add(reader)
  const sorting = sortCompacted(state, compactRevision)
  let compacted: readonly Version[] | undefined
  const prepare = (): 'done' | 'more' => {
    if (compacted !== undefined) return 'done'
    const step = sorting.next()
    if (step.done === true) compacted = step.value
    return 'more'
  }
  return {
    revision,
    compactRevision,
    prepare,
    *versions() {
      while (compacted === undefined) prepare()
      for (const version of compacted) yield table.encodedOf(version)
      const end = state.positionOf(revision + 1)
      for (let at = state.positionOf(compactRevision); at < end; at++) yield table.encodedOf(state.changeAt(at))
    },
    close: () => void state.readers.delete(reader),
  }
}

/** The versions before `compactRevision` that are still current there. Only the index has them, by key: a merge sort. */
function* sortCompacted({ table, index, options }: State, compactRevision: number): Generator<void, Version[]> {
  const runs: Version[][] = []
  for (let from = compactRevision > 1 ? '' : afterAllKeys; from !== afterAllKeys; ) {
    const [start, run]: [string, Version[]] = [from, []]
    let visited = 0
    from = afterAllKeys
    index.walk(start, afterAllKeys, compactRevision, (key, version) => {
      if (visited++ === options.sliceChangesMax) from = key
      else if (table.revisionOf(version) < compactRevision) run.push(version)
      return from === afterAllKeys
    })
    runs.push(run.sort((one, other) => table.revisionOf(one) - table.revisionOf(other)))
    yield
  }
  while (runs.length > 1) {
    const [left = [], right = []] = runs.splice(0, 2)
    const merged: Version[] = []
    for (let [atLeft, atRight] = [0, 0]; merged.length < left.length + right.length; ) {
      const [one, other] = [left[atLeft] ?? 0, right[atRight] ?? 0]
      const isLeft = other === 0 || (one !== 0 && table.revisionOf(one) <= table.revisionOf(other))
      if (isLeft) atLeft += 1
      else atRight += 1
      if (merged.push(isLeft ? one : other) % (mergedPerChange * options.sliceChangesMax) === 0) yield
    }
    runs.push(merged)
  }
  return runs[0] ?? []
}

/** Merging a version costs a fraction of what a change does. */
const mergedPerChange = 16
