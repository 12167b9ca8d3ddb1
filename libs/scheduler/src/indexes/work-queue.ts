/**
 * A set of units that the planner must check again, visited in order. Checking only these gives the same plan as
 * checking all units, because no change has affected the others.
 */
import { compareByName, type UnitEntry } from './entries.ts'
import { createEntryHeap, type EntryHeap } from './entry-heap.ts'

export function createWorkQueue(compare = compareByName) {
  const members = new Set<UnitEntry>()
  /** Units that were added during the current visit. */
  const late: UnitEntry[] = []
  let isVisiting = false
  return {
    members,
    add: (entry: UnitEntry): void => {
      if (isVisiting && !members.has(entry)) late.push(entry)
      members.add(entry)
    },
    delete: (entry: UnitEntry): void => void members.delete(entry),
    clear: (): void => members.clear(),
    /**
     * Visits the members in order. A unit that is added meanwhile is visited too, unless the pass is already past
     * it. Visiting does not remove a member.
     */
    inOrder(visit: (entry: UnitEntry) => void): void {
      if (members.size === 0) return
      const sorted = [...members].sort(compare)
      /** Created on demand, because most passes add no unit. */
      let additions: EntryHeap<undefined> | undefined
      let index = 0
      let addition: ReturnType<EntryHeap<undefined>['pop']>
      const isPassed = (entry: UnitEntry, cursor: UnitEntry): boolean => compare(entry, cursor) <= 0
      for (;;) {
        const regular = sorted[index]
        const isRegular = regular !== undefined && (addition === undefined || compare(regular, addition.entry) <= 0)
        const entry = isRegular ? regular : addition?.entry
        if (entry === undefined) return
        if (isRegular) index++
        else addition = additions?.pop()
        if (!members.has(entry)) continue
        isVisiting = true
        visit(entry)
        isVisiting = false
        if (late.length === 0) continue
        additions ??= createEntryHeap(compare)
        for (const each of late) if (!isPassed(each, entry)) additions.push(each, undefined)
        late.length = 0
        if (addition !== undefined) additions.push(addition.entry, undefined)
        addition = additions.pop()
      }
    },
  }
}
