/** A binary min-heap of items, ordered by the unit that each item belongs to. */
import type { UnitEntry, UnitOrder } from './entries.ts'

export type EntryHeap<T> = ReturnType<typeof createEntryHeap<T>>

/** An empty heap; each call takes O(log n). */
export function createEntryHeap<T>(compare: UnitOrder) {
  type Node = { readonly entry: UnitEntry; readonly item: T }
  const nodes: Node[] = []
  /** Replaces the root with the node and sifts it down. */
  const sink = (node: Node): void => {
    let at = 0
    for (;;) {
      let below = 2 * at + 1
      let child = nodes[below]
      const right = nodes[below + 1]
      if (child !== undefined && right !== undefined && compare(right.entry, child.entry) < 0) {
        child = right
        below++
      }
      if (child === undefined || compare(node.entry, child.entry) <= 0) break
      nodes[at] = child
      at = below
    }
    nodes[at] = node
  }
  return {
    push(entry: UnitEntry, item: T): void {
      const node = { entry, item }
      let at = nodes.push(node) - 1
      while (at > 0) {
        const above = (at - 1) >>> 1
        const parent = nodes[above]
        if (parent === undefined || compare(parent.entry, entry) <= 0) break
        nodes[at] = parent
        at = above
      }
      nodes[at] = node
    },
    peek: (): UnitEntry | undefined => nodes[0]?.entry,
    pop() {
      const top = nodes[0]
      const last = nodes.pop()
      if (last !== undefined && nodes.length > 0) sink(last)
      return top
    },
    /** A push followed by a pop. It takes O(1) if the pushed item is the smallest. */
    pushAndPop(entry: UnitEntry, item: T): Node {
      const top = nodes[0]
      const node = { entry, item }
      if (top === undefined || compare(entry, top.entry) <= 0) return node
      sink(node)
      return top
    },
  }
}
