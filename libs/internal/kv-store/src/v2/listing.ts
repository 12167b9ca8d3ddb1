/** Reads directories and large values in chunks, so that a million nodes or 10 MB do not block the event loop. */
import type { ByteString } from '@cluster/prelude'
import type { StorePath } from './command.ts'
import type { NodeSlot } from './slot-table.ts'
import type { ListedNode, ListedValueChunk, Listing, ReadOptions } from './store-port.ts'
import { latestMvccEpoch, readNodeFromSlot, type Tree } from './tree.ts'

/** The tree's MVCC version that a listing reads: the latest at first, then a pinned one if it needs several chunks. */
type ReadView = { epoch: number }

type Slice = readonly (ListedNode | ListedValueChunk)[]

/** The size limit for the values and paths in one listing chunk. Full paths count, because responses contain them. */
const bytesPerSlice = 262_144
const comparisonsPerSlice = 8192
/** Larger values are returned in pieces of this size, which take about 4 ms to escape in the worst case. */
export const valueChunkBytes = 131_072

const nothing: readonly never[] = []

/** Starts a listing of a node. No work is done until `next` is called. */
export function startNodeListing(
  tree: Tree,
  slot: NodeSlot,
  path: StorePath,
  index: number,
  options: ReadOptions,
  nodesPerSlice: number,
): Listing {
  const view: ReadView = { epoch: latestMvccEpoch }
  const slices = walk(tree, slot, path.length, options, view, nodesPerSlice)
  let isComplete = false
  const close = (): void => {
    if (view.epoch !== latestMvccEpoch && !isComplete) tree.closeView(view.epoch)
    isComplete = true
  }
  return {
    kind: 'listing',
    index,
    isDirectory: tree.isDirectory(slot),
    get isComplete() {
      return isComplete
    },
    next: () => {
      if (isComplete) return nothing
      const slice = slices.next()
      if (slice.done === true) close()
      // The remaining chunks are read after other commands, so pin the current version of the tree to stay consistent.
      else if (view.epoch === latestMvccEpoch) view.epoch = tree.openView()
      return slice.value
    },
    close,
    [Symbol.dispose]: close,
  }
}

/** A directory that is being listed. */
type Frame = {
  readonly pathLength: number
  /** For a sorted listing: the children in order; `position` is the next one. */
  readonly sorted: readonly NodeSlot[] | undefined
  position: number
  next: NodeSlot
}

/** Walks the subtree depth-first. Yields each full batch of nodes, and returns the last batch. */
function* walk(
  tree: Tree,
  top: NodeSlot,
  topPathLength: number,
  { isRecursive, isSorted }: ReadOptions,
  view: ReadView,
  nodesPerSlice: number,
): Generator<Slice, Slice, void> {
  let slice: (ListedNode | ListedValueChunk)[] = []
  let bytes = 0
  let seen = 0
  const stack: Frame[] = []

  const enter = function* (slot: NodeSlot, pathLength: number): Generator<Slice, void, void> {
    const sorted = isSorted ? yield* sortedChildren(tree, slot, view, nodesPerSlice) : undefined
    stack.push({ pathLength, sorted, position: 0, next: isSorted ? 0 : tree.firstChild(slot, view.epoch) })
  }
  const take = (): Slice => {
    const taken = slice
    slice = []
    bytes = 0
    seen = 0
    return taken
  }
  const list = function* (
    slot: NodeSlot,
    name: ByteString,
    pathLength: number,
    depth: number,
  ): Generator<Slice, void, void> {
    const version = tree.versionAt(slot, view.epoch)
    const length = tree.valueLengthOf(version)
    const isNamePlain = tree.isNamePlain(slot)
    bytes += pathLength + Math.min(length, valueChunkBytes)
    if (length <= valueChunkBytes) {
      slice.push({ ...readNodeFromSlot(tree, version), name, isNamePlain, depth, bytesLeft: 0 })
      return
    }
    slice.push({ ...readNodeFromSlot(tree, version, ''), name, isNamePlain, depth, bytesLeft: length })
    // Yield the node before its value, so that little work is wasted if the client has disconnected.
    for (let at = 0; at < length; at += valueChunkBytes) {
      yield take()
      // The value may have been overwritten since the last chunk, so look up its pinned MVCC version for each piece.
      const more = tree.valuePart(tree.versionAt(slot, view.epoch), at, at + valueChunkBytes)
      slice.push({ more, bytesLeft: length - at - more.length })
      bytes += more.length
    }
  }

  yield* list(top, '', topPathLength, 0)
  if (tree.isDirectory(top)) yield* enter(top, topPathLength)
  for (let frame = stack.at(-1); frame !== undefined; frame = stack.at(-1)) {
    let child: NodeSlot
    if (frame.sorted === undefined) {
      child = frame.next
      if (child !== 0) frame.next = tree.nextSibling(child, view.epoch)
    } else child = frame.sorted[frame.position++] ?? 0
    if (child === 0) {
      stack.pop()
      continue
    }
    seen++
    if (!tree.isHidden(child)) {
      const name = tree.nameOf(child)
      const pathLength = frame.pathLength + 1 + name.length
      yield* list(child, name, pathLength, stack.length)
      if (isRecursive && tree.isDirectory(child)) yield* enter(child, pathLength)
    }
    if (seen >= nodesPerSlice || bytes >= bytesPerSlice) yield take()
  }
  return slice
}

/** Returns the children in byte order of their names. Yields empty batches so that the event loop can run. */
function* sortedChildren(
  tree: Tree,
  directory: NodeSlot,
  view: ReadView,
  nodesPerSlice: number,
): Generator<readonly never[], readonly NodeSlot[], void> {
  const children: { readonly name: ByteString; readonly slot: NodeSlot }[] = []
  let seen = 0
  let slot = tree.firstChild(directory, view.epoch)
  while (slot !== 0) {
    if (!tree.isHidden(slot)) children.push({ name: tree.nameOf(slot), slot })
    slot = tree.nextSibling(slot, view.epoch)
    if (++seen % nodesPerSlice === 0) yield nothing
  }
  const sorted = yield* sortSliced(children, nodesPerSlice)
  return sorted.map((child) => child.slot)
}

const byName = (a: { readonly name: ByteString }, b: { readonly name: ByteString }): number =>
  a.name < b.name ? -1 : a.name > b.name ? 1 : 0

/** A merge sort that yields between steps: it sorts short runs, then merges neighbouring runs. */
function* sortSliced<T extends { readonly name: ByteString }>(
  items: readonly T[],
  nodesPerSlice: number,
): Generator<readonly never[], readonly T[], void> {
  if (items.length <= nodesPerSlice) return [...items].sort(byName)
  let runs: (readonly T[])[] = []
  for (let at = 0; at < items.length; at += nodesPerSlice) {
    runs.push(items.slice(at, at + nodesPerSlice).sort(byName))
    yield nothing
  }
  let comparisons = 0
  while (runs.length > 1) {
    const merged: (readonly T[])[] = []
    for (let i = 0; i < runs.length; i += 2) {
      const left = runs[i] ?? []
      const right = runs[i + 1]
      if (right === undefined) {
        merged.push(left)
        continue
      }
      const both: T[] = []
      let l = 0
      let r = 0
      for (;;) {
        const a = left[l]
        const b = right[r]
        if (a === undefined && b === undefined) break
        if (b === undefined || (a !== undefined && a.name <= b.name)) {
          if (a !== undefined) both.push(a)
          l++
        } else {
          both.push(b)
          r++
        }
        if (++comparisons % comparisonsPerSlice === 0) yield nothing
      }
      merged.push(both)
    }
    runs = merged
  }
  return runs[0] ?? []
}
