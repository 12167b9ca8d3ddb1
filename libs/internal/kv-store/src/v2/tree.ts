/**
 * The key tree: lookup, insertion, update and removal of nodes, with point-in-time views (MVCC).
 *
 * Opening a view starts a new epoch. While views are open, a removed node stays linked among its siblings and a changed
 * node keeps its old version, both stamped with the epoch. Such garbage, and the contents of removed directories, wait
 * in the reclaim queue until no view can see them, and are then freed incrementally. So neither a snapshot nor deleting
 * a million keys causes a pause.
 */
import { needsNoJsonEscaping } from '@cluster/go-text'
import type { ByteString, Latin1Codec } from '@cluster/prelude'
import { assert } from '@cluster/prelude'
import { SlabAllocator } from './byte-slabs.ts'
import type { StoreNode } from './event.ts'
import { ChildNameHashTable, finalizeHash, hashCharacter } from './name-index.ts'
import { type NodeSlot, NodeSlotTable, nameLengthMask, slotFieldOffset, slotFlag } from './slot-table.ts'
import { TtlQueue } from './ttl-queue.ts'

/** The slot of the tree's root, the parent of `/0` (members), `/1` (keys) and `/2` (auth). */
export const rootNodeSlot: NodeSlot = 1

/** The MVCC version number that selects the current tree instead of a point-in-time view. */
export const latestMvccEpoch = Number.POSITIVE_INFINITY

const slash = 47
const nameBytesMax = nameLengthMask

/** Where and why a path lookup failed. */
export type LookupFailure = {
  /** The etcd error code: 100 (key not found) or 104 (not a directory). */
  code: 100 | 104
  /** The deepest directory of the path that exists. */
  directory: NodeSlot
  /** The element in the path at which the walk ended: `path[start]` to `path[end - 1]`. */
  start: number
  end: number
}

export type TreeOptions = { readonly codec: Latin1Codec; readonly hashSeed: number }

/** Copies a node, or an old MVCC version of one, from the typed arrays into a `StoreNode` object. */
export const readNodeFromSlot = (
  tree: Tree,
  version: NodeSlot,
  value = tree.isDirectory(version) ? undefined : tree.valueOf(version),
): StoreNode => ({
  value,
  isPlain: tree.isValuePlain(version),
  createdIndex: tree.createdOf(version),
  modifiedIndex: tree.modifiedOf(version),
  deadlineMs: tree.deadlineOf(version),
})

export class Tree {
  readonly slots = new NodeSlotTable()
  readonly slabs: SlabAllocator
  readonly ttl = new TtlQueue(this.slots)
  /** Where and why the last path lookup (`walk`) failed. */
  readonly stop: LookupFailure = { code: 100, directory: 0, start: 0, end: 0 }
  readonly #names: ChildNameHashTable
  readonly #openEpochs: number[] = []
  /** Deadlines of removed nodes that have left the TTL heap, but that a running snapshot or listing may still read. */
  readonly #lateDeadlines = new Map<NodeSlot, number | undefined>()
  #epoch = 0
  #reclaimHead: NodeSlot = 0
  #reclaimTail: NodeSlot = 0
  /** Where the incremental freeing of a deleted subtree resumes: one of its nodes, or 0 for its root. */
  #reclaiming: NodeSlot = 0

  constructor({ codec, hashSeed }: TreeOptions) {
    this.slabs = new SlabAllocator(codec)
    this.#names = new ChildNameHashTable(this.slots, this.slabs, hashSeed)
    const root = this.slots.allocate()
    assert(root === rootNodeSlot, 'the root is the first node')
    this.slots.set(root, slotFieldOffset.nameLengthAndFlags, slotFlag.isDirectory | slotFlag.isNamePlain)
  }

  /** The number of nodes, without the root. */
  get nodeCount(): number {
    return this.slots.get(rootNodeSlot, slotFieldOffset.descendantCount)
  }

  get sizeBytes(): number {
    return this.slots.sizeBytes + this.slabs.sizeBytes + this.#names.sizeBytes
  }

  /** Pre-sizes the name index for a bulk load. */
  expect(nodeCount: number): void {
    this.#names.expect(nodeCount)
  }

  /** Looks up a path. Returns 0 if it does not exist, and stores the reason in `stop`. */
  walk(path: ByteString): NodeSlot {
    let slot = rootNodeSlot
    let start = 1
    const length = path.length
    while (start < length) {
      // Find the end of the path element and hash it in one pass.
      let end = start
      let hash = this.#names.startHash(slot)
      for (; end < length; end++) {
        const character = path.charCodeAt(end)
        if (character === slash) break
        hash = hashCharacter(hash, character)
      }
      const child = this.#names.find(slot, path, start, end, finalizeHash(hash))
      if (child === 0) {
        const isDirectory = this.isDirectory(slot)
        this.stop.code = isDirectory ? 100 : 104
        this.stop.directory = isDirectory ? slot : 0
        this.stop.start = start
        // For "not a directory", the error names the previous element, which is the file.
        this.stop.end = isDirectory ? end : start - 1
        return 0
      }
      slot = child
      start = end + 1
    }
    return slot
  }

  /** Returns the directory's child with that name, or 0 if there is none. */
  childOf(directory: NodeSlot, name: ByteString): NodeSlot {
    return this.#names.find(directory, name, 0, name.length, this.#names.hash(directory, name, 0, name.length))
  }

  /**
   * Adds the node that the last lookup (`walk`) of this path did not find, and any missing parents. That lookup must
   * have failed with code 100 (key not found).
   */
  addAtStop(path: ByteString, isDirectory: boolean, index: number): NodeSlot {
    const existing = this.stop.directory
    let parent = existing
    let start = this.stop.start
    let added = 0
    for (;;) {
      let end = start
      while (end < path.length && path.charCodeAt(end) !== slash) end++
      const isLast = end >= path.length
      parent = this.#addUncounted(parent, path, start, end, !isLast || isDirectory, index)
      added++
      if (isLast) break
      start = end + 1
    }
    // Update the descendant counts once, not per node: a path may have hundreds of thousands of elements.
    let below = 0
    for (
      let at = this.slots.get(parent, slotFieldOffset.parent);
      at !== existing;
      at = this.slots.get(at, slotFieldOffset.parent)
    ) {
      this.slots.set(at, slotFieldOffset.descendantCount, ++below)
    }
    this.#count(existing, added)
    return parent
  }

  /** Adds a node named `path[start]` to `path[end - 1]`. An added file has no value. */
  add(parent: NodeSlot, path: ByteString, start: number, end: number, isDirectory: boolean, index: number): NodeSlot {
    const slot = this.#addUncounted(parent, path, start, end, isDirectory, index)
    this.#count(parent, 1)
    return slot
  }

  #addUncounted(
    parent: NodeSlot,
    path: ByteString,
    start: number,
    end: number,
    isDirectory: boolean,
    index: number,
  ): NodeSlot {
    const slots = this.slots
    const name = path.slice(start, end)
    assert(name.length <= nameBytesMax, 'a name is shorter than 16 MiB')
    const slot = slots.allocate()
    let flags = 0
    if (isDirectory) flags |= slotFlag.isDirectory
    else flags |= slotFlag.isValuePlain
    if (path.charCodeAt(start) === 95) flags |= slotFlag.isHidden
    if (needsNoJsonEscaping(name)) flags |= slotFlag.isNamePlain
    const nameRef = this.slabs.allocate(name.length)
    this.slabs.write(nameRef, name)
    slots.set(slot, slotFieldOffset.nameRef, nameRef)
    slots.set(slot, slotFieldOffset.nameLengthAndFlags, name.length | flags)
    slots.set(slot, slotFieldOffset.parent, parent)
    slots.set(slot, slotFieldOffset.hash, this.#names.hash(parent, path, start, end))
    slots.set(slot, slotFieldOffset.createdEpoch, this.#epoch)
    slots.set(slot, slotFieldOffset.createdLow, index >>> 0)
    const high = Math.floor(index / 2 ** 32)
    slots.set(slot, slotFieldOffset.indexHigh, ((high << 16) | high) >>> 0)
    if (!isDirectory) slots.set(slot, slotFieldOffset.modifiedLow, index >>> 0)
    this.#names.add(slot)
    const last = slots.get(parent, slotFieldOffset.lastChild)
    if (last === 0) {
      slots.set(parent, slotFieldOffset.firstChild, slot)
    } else {
      slots.set(last, slotFieldOffset.next, slot)
      slots.set(slot, slotFieldOffset.previous, last)
    }
    slots.set(parent, slotFieldOffset.lastChild, slot)
    slots.set(parent, slotFieldOffset.childCount, slots.get(parent, slotFieldOffset.childCount) + 1)
    return slot
  }

  /** Sets the value and the indexes of a file. */
  write(slot: NodeSlot, value: ByteString, created: number, modified: number): void {
    const slots = this.slots
    const isPreserved = this.#preserve(slot)
    const oldLength = slots.get(slot, slotFieldOffset.valueLength)
    const oldRef = slots.get(slot, slotFieldOffset.valueRef)
    let ref = oldRef
    if (isPreserved || !this.slabs.isSameCell(oldLength, value.length)) {
      if (!isPreserved) this.slabs.free(oldRef, oldLength)
      ref = this.slabs.allocate(value.length)
      slots.set(slot, slotFieldOffset.valueRef, ref)
    }
    this.slabs.write(ref, value)
    slots.set(slot, slotFieldOffset.valueLength, value.length)
    const word = slots.get(slot, slotFieldOffset.nameLengthAndFlags)
    const isValuePlain = this.slabs.isPlain(ref, value.length)
    slots.set(
      slot,
      slotFieldOffset.nameLengthAndFlags,
      isValuePlain ? word | slotFlag.isValuePlain : word & ~slotFlag.isValuePlain,
    )
    this.#setIndexes(slot, created, modified)
  }

  /** Updates the indexes of a file and keeps its value. */
  touch(slot: NodeSlot, created: number, modified: number): void {
    if (this.#preserve(slot)) {
      // The old MVCC version now owns the value's bytes, so the current node needs its own copy.
      const length = this.slots.get(slot, slotFieldOffset.valueLength)
      const value = this.slabs.read(this.slots.get(slot, slotFieldOffset.valueRef), length)
      const ref = this.slabs.allocate(length)
      this.slabs.write(ref, value)
      this.slots.set(slot, slotFieldOffset.valueRef, ref)
    }
    this.#setIndexes(slot, created, modified)
  }

  /** Sets or (with undefined) clears the time at which a node expires. */
  setDeadline(slot: NodeSlot, deadlineMs: number | undefined): void {
    if (deadlineMs === undefined && this.slots.get(slot, slotFieldOffset.ttlPosition) === 0) return
    if (this.isDirectory(slot)) this.#preserve(slot)
    this.ttl.put(slot, deadlineMs)
  }

  /** Removes a node and its descendants. */
  remove(slot: NodeSlot): void {
    const slots = this.slots
    const parent = slots.get(slot, slotFieldOffset.parent)
    this.#names.remove(slot)
    slots.set(
      slot,
      slotFieldOffset.nameLengthAndFlags,
      slots.get(slot, slotFieldOffset.nameLengthAndFlags) | slotFlag.isRemoved,
    )
    slots.set(parent, slotFieldOffset.childCount, slots.get(parent, slotFieldOffset.childCount) - 1)
    const below = this.isDirectory(slot) ? slots.get(slot, slotFieldOffset.descendantCount) : 0
    this.#count(parent, -1 - below)
    if (this.#openEpochs.length === 0) {
      if (slots.get(slot, slotFieldOffset.ttlPosition) !== 0) this.ttl.put(slot, undefined)
      this.#unlink(slot)
      const hasNothingBelow = !this.isDirectory(slot) || slots.get(slot, slotFieldOffset.firstChild) === 0
      // Old MVCC versions of the node refer to its slot, so the slot can be freed only if there are none.
      if (hasNothingBelow && slots.get(slot, slotFieldOffset.version) === 0) {
        this.#release(slot)
        return
      }
      // Clear the parent, whose slot may be freed and reused before this node is reclaimed.
      slots.set(slot, slotFieldOffset.parent, 0)
    }
    slots.set(slot, slotFieldOffset.hash, this.#epoch)
    this.#enqueueGarbage(slot)
  }

  /** The node with the earliest deadline, or 0. Drops removed nodes from the TTL heap on the way. */
  nextToExpire(): NodeSlot {
    for (;;) {
      const slot = this.ttl.first
      if (slot === 0 || this.#isInTree(slot)) return slot
      if (this.#openEpochs.length > 0) this.#lateDeadlines.set(slot, this.ttl.deadlineOf(slot))
      this.ttl.put(slot, undefined)
    }
  }

  nodesWithDeadline(): readonly NodeSlot[] {
    return this.ttl.nodes().filter((slot) => this.#isInTree(slot))
  }

  isDirectory(slot: NodeSlot): boolean {
    return (this.slots.get(slot, slotFieldOffset.nameLengthAndFlags) & slotFlag.isDirectory) !== 0
  }

  isHidden(slot: NodeSlot): boolean {
    return (this.slots.get(slot, slotFieldOffset.nameLengthAndFlags) & slotFlag.isHidden) !== 0
  }

  isNamePlain(slot: NodeSlot): boolean {
    return (this.slots.get(slot, slotFieldOffset.nameLengthAndFlags) & slotFlag.isNamePlain) !== 0
  }

  isValuePlain(version: NodeSlot): boolean {
    return (this.slots.get(version, slotFieldOffset.nameLengthAndFlags) & slotFlag.isValuePlain) !== 0
  }

  nameOf(slot: NodeSlot): ByteString {
    const length = this.slots.get(slot, slotFieldOffset.nameLengthAndFlags) & nameLengthMask
    return this.slabs.read(this.slots.get(slot, slotFieldOffset.nameRef), length)
  }

  /** The value of a file, or of one of its old MVCC versions. */
  valueOf(version: NodeSlot): ByteString {
    return this.slabs.read(
      this.slots.get(version, slotFieldOffset.valueRef),
      this.slots.get(version, slotFieldOffset.valueLength),
    )
  }

  /** The length of a file's value; 0 for a directory. */
  valueLengthOf(version: NodeSlot): number {
    return this.isDirectory(version) ? 0 : this.slots.get(version, slotFieldOffset.valueLength)
  }

  /** Bytes `from` to `to` of a value, or to its end. */
  valuePart(version: NodeSlot, from: number, to: number): ByteString {
    const length = this.slots.get(version, slotFieldOffset.valueLength)
    return this.slabs.readPart(this.slots.get(version, slotFieldOffset.valueRef), length, from, Math.min(to, length))
  }

  createdOf(version: NodeSlot): number {
    return (
      (this.slots.get(version, slotFieldOffset.indexHigh) >>> 16) * 2 ** 32 +
      this.slots.get(version, slotFieldOffset.createdLow)
    )
  }

  modifiedOf(version: NodeSlot): number {
    if (this.isDirectory(version)) return this.createdOf(version)
    return (
      (this.slots.get(version, slotFieldOffset.indexHigh) & 0xffff) * 2 ** 32 +
      this.slots.get(version, slotFieldOffset.modifiedLow)
    )
  }

  deadlineOf(version: NodeSlot): number | undefined {
    if ((this.slots.get(version, slotFieldOffset.nameLengthAndFlags) & slotFlag.isVersion) === 0) {
      return this.ttl.deadlineOf(version) ?? this.#lateDeadlines.get(version)
    }
    const deadlineMs = this.slots.getFloat(version, slotFieldOffset.hash)
    return Number.isNaN(deadlineMs) ? undefined : deadlineMs
  }

  childCountOf(slot: NodeSlot): number {
    return this.slots.get(slot, slotFieldOffset.childCount)
  }

  /** The full path of a node. */
  pathOf(slot: NodeSlot): ByteString {
    let path = ''
    for (let at = slot; at !== rootNodeSlot; at = this.slots.get(at, slotFieldOffset.parent))
      path = `/${this.nameOf(at)}${path}`
    return path === '' ? '/' : path
  }

  /** Opens a point-in-time view of the tree and returns its epoch. Release it with `closeView`. */
  openView(): number {
    this.#epoch++
    this.#openEpochs.push(this.#epoch)
    return this.#epoch
  }

  closeView(epoch: number): void {
    const at = this.#openEpochs.indexOf(epoch)
    if (at >= 0) this.#openEpochs.splice(at, 1)
  }

  /** The first child that exists at MVCC version `epoch`; 0 if there is none. */
  firstChild(directory: NodeSlot, epoch: number): NodeSlot {
    return this.#visible(this.slots.get(directory, slotFieldOffset.firstChild), epoch)
  }

  /** The next sibling that exists at MVCC version `epoch`; 0 if there is none. */
  nextSibling(slot: NodeSlot, epoch: number): NodeSlot {
    return this.#visible(this.slots.get(slot, slotFieldOffset.next), epoch)
  }

  /** The slot that holds the node's content as of MVCC version `epoch`. */
  versionAt(slot: NodeSlot, epoch: number): NodeSlot {
    let best = slot
    let version = this.slots.get(slot, slotFieldOffset.version)
    while (version !== 0 && this.slots.get(version, slotFieldOffset.createdEpoch) >= epoch) {
      best = version
      version = this.slots.get(version, slotFieldOffset.version)
    }
    return best
  }

  /** Whether deleted nodes or old versions are waiting to be freed. */
  get hasGarbage(): boolean {
    return this.#reclaimHead !== 0
  }

  /**
   * Frees deleted nodes and old versions that no running snapshot or listing needs. Does at most `stepsMax` steps; a
   * step descends one level or frees one slot.
   */
  reclaim(stepsMax: number): void {
    const slots = this.slots
    for (let left = stepsMax; left > 0 && this.#reclaimHead !== 0; left--) {
      const head = this.#reclaimHead
      const slot = this.#reclaiming === 0 ? head : this.#reclaiming
      if (slot === head && !this.#isUnseen(head)) return
      const word = slots.get(slot, slotFieldOffset.nameLengthAndFlags)
      const child =
        (word & (slotFlag.isVersion | slotFlag.isDirectory)) === slotFlag.isDirectory
          ? slots.get(slot, slotFieldOffset.firstChild)
          : 0
      if (child !== 0) {
        this.#reclaiming = child
        continue
      }
      // Continue with the parent: a removed directory is freed after its contents.
      this.#reclaiming = slot === head ? 0 : slots.get(slot, slotFieldOffset.parent)
      if (slot === head) this.#dequeueGarbage(head)
      else this.#names.remove(slot)
      this.#unlink(slot)
      this.#release(slot)
    }
  }

  #isUnseen(garbage: NodeSlot): boolean {
    const isVersion = (this.slots.get(garbage, slotFieldOffset.nameLengthAndFlags) & slotFlag.isVersion) !== 0
    const stamp = this.slots.get(garbage, isVersion ? slotFieldOffset.createdEpoch : slotFieldOffset.hash)
    return stamp < (this.#openEpochs[0] ?? latestMvccEpoch)
  }

  #enqueueGarbage(slot: NodeSlot): void {
    this.slots.set(slot, slotFieldOffset.hashNext, 0)
    if (this.#reclaimTail === 0) this.#reclaimHead = slot
    else this.slots.set(this.#reclaimTail, slotFieldOffset.hashNext, slot)
    this.#reclaimTail = slot
  }

  #dequeueGarbage(head: NodeSlot): void {
    this.#reclaimHead = this.slots.get(head, slotFieldOffset.hashNext)
    if (this.#reclaimHead === 0) this.#reclaimTail = 0
  }

  /**
   * Copy-on-write: saves the node's current version, with its value's bytes, for running snapshots and listings.
   * Returns false if none needs it.
   */
  #preserve(slot: NodeSlot): boolean {
    if (this.#openEpochs.length === 0) return false
    const slots = this.slots
    const newest = slots.get(slot, slotFieldOffset.version)
    if (slots.get(slot, slotFieldOffset.createdEpoch) === this.#epoch) return false
    if (newest !== 0 && slots.get(newest, slotFieldOffset.createdEpoch) === this.#epoch) return false
    const version = slots.allocate()
    slots.set(version, slotFieldOffset.parent, slot)
    slots.set(
      version,
      slotFieldOffset.nameLengthAndFlags,
      slots.get(slot, slotFieldOffset.nameLengthAndFlags) | slotFlag.isVersion,
    )
    slots.set(version, slotFieldOffset.createdLow, slots.get(slot, slotFieldOffset.createdLow))
    slots.set(version, slotFieldOffset.indexHigh, slots.get(slot, slotFieldOffset.indexHigh))
    if (!this.isDirectory(slot)) {
      slots.set(version, slotFieldOffset.valueRef, slots.get(slot, slotFieldOffset.valueRef))
      slots.set(version, slotFieldOffset.valueLength, slots.get(slot, slotFieldOffset.valueLength))
      slots.set(version, slotFieldOffset.modifiedLow, slots.get(slot, slotFieldOffset.modifiedLow))
    }
    slots.setFloat(version, slotFieldOffset.hash, this.ttl.deadlineOf(slot) ?? Number.NaN)
    slots.set(version, slotFieldOffset.createdEpoch, this.#epoch)
    slots.set(version, slotFieldOffset.version, newest)
    slots.set(slot, slotFieldOffset.version, version)
    this.#enqueueGarbage(version)
    return true
  }

  #visible(start: NodeSlot, epoch: number): NodeSlot {
    const slots = this.slots
    let slot = start
    while (slot !== 0) {
      const isRemoved = (slots.get(slot, slotFieldOffset.nameLengthAndFlags) & slotFlag.isRemoved) !== 0
      if (
        slots.get(slot, slotFieldOffset.createdEpoch) < epoch &&
        (!isRemoved || slots.get(slot, slotFieldOffset.hash) >= epoch)
      )
        return slot
      slot = slots.get(slot, slotFieldOffset.next)
    }
    return 0
  }

  #isInTree(slot: NodeSlot): boolean {
    for (let at = slot; at !== rootNodeSlot; at = this.slots.get(at, slotFieldOffset.parent)) {
      if ((this.slots.get(at, slotFieldOffset.nameLengthAndFlags) & slotFlag.isRemoved) !== 0) return false
    }
    return true
  }

  #setIndexes(slot: NodeSlot, created: number, modified: number): void {
    const slots = this.slots
    slots.set(slot, slotFieldOffset.createdLow, created >>> 0)
    slots.set(slot, slotFieldOffset.modifiedLow, modified >>> 0)
    const high = ((Math.floor(created / 2 ** 32) << 16) | Math.floor(modified / 2 ** 32)) >>> 0
    slots.set(slot, slotFieldOffset.indexHigh, high)
  }

  #count(directory: NodeSlot, by: number): void {
    const slots = this.slots
    for (let at = directory; at !== 0; at = slots.get(at, slotFieldOffset.parent)) {
      slots.set(at, slotFieldOffset.descendantCount, slots.get(at, slotFieldOffset.descendantCount) + by)
    }
  }

  /** Unlinks a node from its sibling list, or an old MVCC version from its node's version list. */
  #unlink(slot: NodeSlot): void {
    const slots = this.slots
    const parent = slots.get(slot, slotFieldOffset.parent)
    if ((slots.get(slot, slotFieldOffset.nameLengthAndFlags) & slotFlag.isVersion) !== 0) {
      let newer = parent
      while (slots.get(newer, slotFieldOffset.version) !== slot) newer = slots.get(newer, slotFieldOffset.version)
      slots.set(newer, slotFieldOffset.version, slots.get(slot, slotFieldOffset.version))
      return
    }
    const next = slots.get(slot, slotFieldOffset.next)
    const previous = slots.get(slot, slotFieldOffset.previous)
    if (previous !== 0) slots.set(previous, slotFieldOffset.next, next)
    else if (slots.get(parent, slotFieldOffset.firstChild) === slot) slots.set(parent, slotFieldOffset.firstChild, next)
    if (next !== 0) slots.set(next, slotFieldOffset.previous, previous)
    else if (slots.get(parent, slotFieldOffset.lastChild) === slot)
      slots.set(parent, slotFieldOffset.lastChild, previous)
    slots.set(slot, slotFieldOffset.next, 0)
    slots.set(slot, slotFieldOffset.previous, 0)
  }

  #release(slot: NodeSlot): void {
    const slots = this.slots
    const word = slots.get(slot, slotFieldOffset.nameLengthAndFlags)
    if ((word & slotFlag.isVersion) === 0) {
      if (slots.get(slot, slotFieldOffset.ttlPosition) !== 0) this.ttl.put(slot, undefined)
      if (this.#lateDeadlines.size > 0) this.#lateDeadlines.delete(slot)
      this.slabs.free(slots.get(slot, slotFieldOffset.nameRef), word & nameLengthMask)
    }
    if ((word & slotFlag.isDirectory) === 0) {
      this.slabs.free(slots.get(slot, slotFieldOffset.valueRef), slots.get(slot, slotFieldOffset.valueLength))
    }
    slots.release(slot)
  }
}
