/**
 * The key tree: lookup, insertion, update and removal of nodes, with point-in-time views (MVCC).
 *
 * Opening a view starts a new epoch. While views are open, a removed node stays linked among its siblings and a changed
 * node keeps its old version, both stamped with the epoch. Such garbage, and the contents of removed directories, wait
 * in the reclaim queue until no view can see them, and are then freed incrementally. So neither a snapshot nor deleting
 * a million keys causes a pause.
 */
import { isPlainGoJson } from '@cluster/go-text'
import { assert, type ByteString, type Latin1Codec } from '@cluster/prelude'
import { ByteSlabs } from './byte-slabs.ts'
import type { StoreNode } from './event.ts'
import { finalizeHash, hashCharacter, NameIndex } from './name-index.ts'
import { nameLengthMask, type Slot, SlotTable, slotField, slotFlag } from './slot-table.ts'
import { TtlQueue } from './ttl-queue.ts'

/** The node at the top, above `/0`, `/1` and `/2`. */
export const rootSlot: Slot = 1

/** The MVCC version number that selects the current tree instead of a point-in-time view. */
export const liveEpoch = Number.POSITIVE_INFINITY

const slash = 47
const nameBytesMax = nameLengthMask

/** Where and why a path lookup failed. */
export type LookupFailure = {
  /** The etcd error code: 100 (key not found) or 104 (not a directory). */
  code: 100 | 104
  /** The deepest directory of the path that exists. */
  directory: Slot
  /** The element in the path at which the walk ended: `path[start]` to `path[end - 1]`. */
  start: number
  end: number
}

export type TreeOptions = { readonly codec: Latin1Codec; readonly hashSeed: number }

/** Copies a node, or an old MVCC version of one, from the typed arrays into a `StoreNode` object. */
export const nodeAt = (
  tree: Tree,
  version: Slot,
  value = tree.isDirectory(version) ? undefined : tree.valueOf(version),
): StoreNode => ({
  value,
  isPlain: tree.isValuePlain(version),
  createdIndex: tree.createdOf(version),
  modifiedIndex: tree.modifiedOf(version),
  deadlineMs: tree.deadlineOf(version),
})

export class Tree {
  readonly slots = new SlotTable()
  readonly slabs: ByteSlabs
  readonly ttl = new TtlQueue(this.slots)
  /** Where and why the last path lookup (`walk`) failed. */
  readonly stop: LookupFailure = { code: 100, directory: 0, start: 0, end: 0 }
  readonly #names: NameIndex
  readonly #openEpochs: number[] = []
  /** Deadlines of removed nodes that have left the TTL heap, but that a running snapshot or listing may still read. */
  readonly #lateDeadlines = new Map<Slot, number | undefined>()
  #epoch = 0
  #reclaimHead: Slot = 0
  #reclaimTail: Slot = 0
  /**
   * Where `reclaim` resumes freeing a deleted subtree: a descendant of the first queued node, or 0 for that node
   * itself.
   */
  #reclaiming: Slot = 0

  constructor({ codec, hashSeed }: TreeOptions) {
    this.slabs = new ByteSlabs(codec)
    this.#names = new NameIndex(this.slots, this.slabs, hashSeed)
    const root = this.slots.allocate()
    assert(root === rootSlot, 'the root is the first node')
    this.slots.set(root, slotField.nameLengthAndFlags, slotFlag.isDirectory | slotFlag.isNamePlain)
  }

  /** The number of nodes, without the root. */
  get nodeCount(): number {
    return this.slots.get(rootSlot, slotField.descendantCount)
  }

  get sizeBytes(): number {
    return this.slots.sizeBytes + this.slabs.sizeBytes + this.#names.sizeBytes
  }

  /** Pre-sizes the name index for a bulk load. */
  expect(nodeCount: number): void {
    this.#names.expect(nodeCount)
  }

  /** Looks up a path. Returns 0 if it does not exist, and stores the reason in `stop`. */
  walk(path: ByteString): Slot {
    let slot = rootSlot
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
  childOf(directory: Slot, name: ByteString): Slot {
    return this.#names.find(directory, name, 0, name.length, this.#names.hash(directory, name, 0, name.length))
  }

  /**
   * Adds the node that the last lookup (`walk`) of this path did not find, and any missing parents. That lookup must
   * have failed with code 100 (key not found).
   */
  addAtStop(path: ByteString, isDirectory: boolean, index: number): Slot {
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
      let at = this.slots.get(parent, slotField.parent);
      at !== existing;
      at = this.slots.get(at, slotField.parent)
    ) {
      this.slots.set(at, slotField.descendantCount, ++below)
    }
    this.#count(existing, added)
    return parent
  }

  /** Adds a node named `path[start]` to `path[end - 1]`. An added file has no value. */
  add(parent: Slot, path: ByteString, start: number, end: number, isDirectory: boolean, index: number): Slot {
    const slot = this.#addUncounted(parent, path, start, end, isDirectory, index)
    this.#count(parent, 1)
    return slot
  }

  #addUncounted(parent: Slot, path: ByteString, start: number, end: number, isDirectory: boolean, index: number): Slot {
    const slots = this.slots
    const name = path.slice(start, end)
    assert(name.length <= nameBytesMax, 'a name is shorter than 16 MiB')
    const slot = slots.allocate()
    let flags = 0
    if (isDirectory) flags |= slotFlag.isDirectory
    else flags |= slotFlag.isValuePlain
    if (path.charCodeAt(start) === 95) flags |= slotFlag.isHidden
    if (isPlainGoJson(name)) flags |= slotFlag.isNamePlain
    const nameRef = this.slabs.allocate(name.length)
    this.slabs.write(nameRef, name)
    slots.set(slot, slotField.nameRef, nameRef)
    slots.set(slot, slotField.nameLengthAndFlags, name.length | flags)
    slots.set(slot, slotField.parent, parent)
    slots.set(slot, slotField.hash, this.#names.hash(parent, path, start, end))
    slots.set(slot, slotField.createdEpoch, this.#epoch)
    slots.set(slot, slotField.createdLow, index >>> 0)
    const high = Math.floor(index / 2 ** 32)
    slots.set(slot, slotField.indexHigh, ((high << 16) | high) >>> 0)
    if (!isDirectory) slots.set(slot, slotField.modifiedLow, index >>> 0)
    this.#names.add(slot)
    const last = slots.get(parent, slotField.lastChild)
    if (last === 0) {
      slots.set(parent, slotField.firstChild, slot)
    } else {
      slots.set(last, slotField.next, slot)
      slots.set(slot, slotField.previous, last)
    }
    slots.set(parent, slotField.lastChild, slot)
    slots.set(parent, slotField.childCount, slots.get(parent, slotField.childCount) + 1)
    return slot
  }

  /** Sets the value and the indexes of a file. */
  write(slot: Slot, value: ByteString, created: number, modified: number): void {
    const slots = this.slots
    const isPreserved = this.#preserve(slot)
    const oldLength = slots.get(slot, slotField.valueLength)
    const oldRef = slots.get(slot, slotField.valueRef)
    let ref = oldRef
    if (isPreserved || !this.slabs.isSameCell(oldLength, value.length)) {
      if (!isPreserved) this.slabs.free(oldRef, oldLength)
      ref = this.slabs.allocate(value.length)
      slots.set(slot, slotField.valueRef, ref)
    }
    this.slabs.write(ref, value)
    slots.set(slot, slotField.valueLength, value.length)
    const word = slots.get(slot, slotField.nameLengthAndFlags)
    const isValuePlain = this.slabs.isPlain(ref, value.length)
    slots.set(
      slot,
      slotField.nameLengthAndFlags,
      isValuePlain ? word | slotFlag.isValuePlain : word & ~slotFlag.isValuePlain,
    )
    this.#setIndexes(slot, created, modified)
  }

  /** Updates the indexes of a file and keeps its value. */
  touch(slot: Slot, created: number, modified: number): void {
    if (this.#preserve(slot)) {
      // The old MVCC version now owns the value's bytes, so the current node needs its own copy.
      const length = this.slots.get(slot, slotField.valueLength)
      const value = this.slabs.read(this.slots.get(slot, slotField.valueRef), length)
      const ref = this.slabs.allocate(length)
      this.slabs.write(ref, value)
      this.slots.set(slot, slotField.valueRef, ref)
    }
    this.#setIndexes(slot, created, modified)
  }

  /** Sets or (with undefined) clears the time at which a node expires. */
  setDeadline(slot: Slot, deadlineMs: number | undefined): void {
    if (deadlineMs === undefined && this.slots.get(slot, slotField.ttlPosition) === 0) return
    if (this.isDirectory(slot)) this.#preserve(slot)
    this.ttl.put(slot, deadlineMs)
  }

  /** Removes a node and its descendants. */
  remove(slot: Slot): void {
    const slots = this.slots
    const parent = slots.get(slot, slotField.parent)
    this.#names.remove(slot)
    slots.set(slot, slotField.nameLengthAndFlags, slots.get(slot, slotField.nameLengthAndFlags) | slotFlag.isRemoved)
    slots.set(parent, slotField.childCount, slots.get(parent, slotField.childCount) - 1)
    const below = this.isDirectory(slot) ? slots.get(slot, slotField.descendantCount) : 0
    this.#count(parent, -1 - below)
    if (this.#openEpochs.length === 0) {
      if (slots.get(slot, slotField.ttlPosition) !== 0) this.ttl.put(slot, undefined)
      this.#unlink(slot)
      const hasNothingBelow = !this.isDirectory(slot) || slots.get(slot, slotField.firstChild) === 0
      // Old MVCC versions of the node refer to its slot, so the slot can be freed only if there are none.
      if (hasNothingBelow && slots.get(slot, slotField.version) === 0) {
        this.#release(slot)
        return
      }
      // Clear the parent, whose slot may be freed and reused before this node is reclaimed.
      slots.set(slot, slotField.parent, 0)
    }
    slots.set(slot, slotField.hash, this.#epoch)
    this.#enqueueGarbage(slot)
  }

  /** The node with the earliest deadline, or 0. Drops removed nodes from the TTL heap on the way. */
  nextToExpire(): Slot {
    for (;;) {
      const slot = this.ttl.first
      if (slot === 0 || this.#isInTree(slot)) return slot
      if (this.#openEpochs.length > 0) this.#lateDeadlines.set(slot, this.ttl.deadlineOf(slot))
      this.ttl.put(slot, undefined)
    }
  }

  isDirectory(slot: Slot): boolean {
    return (this.slots.get(slot, slotField.nameLengthAndFlags) & slotFlag.isDirectory) !== 0
  }

  isHidden(slot: Slot): boolean {
    return (this.slots.get(slot, slotField.nameLengthAndFlags) & slotFlag.isHidden) !== 0
  }

  isNamePlain(slot: Slot): boolean {
    return (this.slots.get(slot, slotField.nameLengthAndFlags) & slotFlag.isNamePlain) !== 0
  }

  isValuePlain(version: Slot): boolean {
    return (this.slots.get(version, slotField.nameLengthAndFlags) & slotFlag.isValuePlain) !== 0
  }

  nameOf(slot: Slot): ByteString {
    const length = this.slots.get(slot, slotField.nameLengthAndFlags) & nameLengthMask
    return this.slabs.read(this.slots.get(slot, slotField.nameRef), length)
  }

  /** The value of a file, or of one of its old MVCC versions. */
  valueOf(version: Slot): ByteString {
    return this.slabs.read(this.slots.get(version, slotField.valueRef), this.slots.get(version, slotField.valueLength))
  }

  /** The length of a file's value; 0 for a directory. */
  valueLengthOf(version: Slot): number {
    return this.isDirectory(version) ? 0 : this.slots.get(version, slotField.valueLength)
  }

  /** Bytes `from` to `to` of a value, or to its end. */
  valuePart(version: Slot, from: number, to: number): ByteString {
    const length = this.slots.get(version, slotField.valueLength)
    return this.slabs.readPart(this.slots.get(version, slotField.valueRef), length, from, Math.min(to, length))
  }

  createdOf(version: Slot): number {
    return (
      (this.slots.get(version, slotField.indexHigh) >>> 16) * 2 ** 32 + this.slots.get(version, slotField.createdLow)
    )
  }

  modifiedOf(version: Slot): number {
    if (this.isDirectory(version)) return this.createdOf(version)
    return (
      (this.slots.get(version, slotField.indexHigh) & 0xffff) * 2 ** 32 + this.slots.get(version, slotField.modifiedLow)
    )
  }

  deadlineOf(version: Slot): number | undefined {
    if ((this.slots.get(version, slotField.nameLengthAndFlags) & slotFlag.isVersion) === 0) {
      return this.ttl.deadlineOf(version) ?? this.#lateDeadlines.get(version)
    }
    const deadlineMs = this.slots.getFloat(version, slotField.hash)
    return Number.isNaN(deadlineMs) ? undefined : deadlineMs
  }

  childCountOf(slot: Slot): number {
    return this.slots.get(slot, slotField.childCount)
  }

  /** The full path of a node. */
  pathOf(slot: Slot): ByteString {
    let path = ''
    for (let at = slot; at !== rootSlot; at = this.slots.get(at, slotField.parent)) path = `/${this.nameOf(at)}${path}`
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
  firstChild(directory: Slot, epoch: number): Slot {
    return this.#visible(this.slots.get(directory, slotField.firstChild), epoch)
  }

  /** The next sibling that exists at MVCC version `epoch`; 0 if there is none. */
  nextSibling(slot: Slot, epoch: number): Slot {
    return this.#visible(this.slots.get(slot, slotField.next), epoch)
  }

  /** The slot that holds the node's content as of MVCC version `epoch`. */
  versionAt(slot: Slot, epoch: number): Slot {
    let best = slot
    let version = this.slots.get(slot, slotField.version)
    while (version !== 0 && this.slots.get(version, slotField.createdEpoch) >= epoch) {
      best = version
      version = this.slots.get(version, slotField.version)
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
      const word = slots.get(slot, slotField.nameLengthAndFlags)
      const child =
        (word & (slotFlag.isVersion | slotFlag.isDirectory)) === slotFlag.isDirectory
          ? slots.get(slot, slotField.firstChild)
          : 0
      if (child !== 0) {
        this.#reclaiming = child
        continue
      }
      // Continue with the parent: a removed directory is freed after its contents.
      this.#reclaiming = slot === head ? 0 : slots.get(slot, slotField.parent)
      if (slot === head) this.#dequeueGarbage(head)
      else this.#names.remove(slot)
      this.#unlink(slot)
      this.#release(slot)
    }
  }

  #isUnseen(garbage: Slot): boolean {
    const isVersion = (this.slots.get(garbage, slotField.nameLengthAndFlags) & slotFlag.isVersion) !== 0
    const stamp = this.slots.get(garbage, isVersion ? slotField.createdEpoch : slotField.hash)
    return stamp < (this.#openEpochs[0] ?? liveEpoch)
  }

  #enqueueGarbage(slot: Slot): void {
    this.slots.set(slot, slotField.hashNext, 0)
    if (this.#reclaimTail === 0) this.#reclaimHead = slot
    else this.slots.set(this.#reclaimTail, slotField.hashNext, slot)
    this.#reclaimTail = slot
  }

  #dequeueGarbage(head: Slot): void {
    this.#reclaimHead = this.slots.get(head, slotField.hashNext)
    if (this.#reclaimHead === 0) this.#reclaimTail = 0
  }

  /**
   * Copy-on-write: saves the node's current version, with its value's bytes, for running snapshots and listings.
   * Returns false if none needs it.
   */
  #preserve(slot: Slot): boolean {
    if (this.#openEpochs.length === 0) return false
    const slots = this.slots
    const newest = slots.get(slot, slotField.version)
    if (slots.get(slot, slotField.createdEpoch) === this.#epoch) return false
    if (newest !== 0 && slots.get(newest, slotField.createdEpoch) === this.#epoch) return false
    const version = slots.allocate()
    slots.set(version, slotField.parent, slot)
    slots.set(version, slotField.nameLengthAndFlags, slots.get(slot, slotField.nameLengthAndFlags) | slotFlag.isVersion)
    slots.set(version, slotField.createdLow, slots.get(slot, slotField.createdLow))
    slots.set(version, slotField.indexHigh, slots.get(slot, slotField.indexHigh))
    if (!this.isDirectory(slot)) {
      slots.set(version, slotField.valueRef, slots.get(slot, slotField.valueRef))
      slots.set(version, slotField.valueLength, slots.get(slot, slotField.valueLength))
      slots.set(version, slotField.modifiedLow, slots.get(slot, slotField.modifiedLow))
    }
    slots.setFloat(version, slotField.hash, this.ttl.deadlineOf(slot) ?? Number.NaN)
    slots.set(version, slotField.createdEpoch, this.#epoch)
    slots.set(version, slotField.version, newest)
    slots.set(slot, slotField.version, version)
    this.#enqueueGarbage(version)
    return true
  }

  #visible(start: Slot, epoch: number): Slot {
    const slots = this.slots
    let slot = start
    while (slot !== 0) {
      const isRemoved = (slots.get(slot, slotField.nameLengthAndFlags) & slotFlag.isRemoved) !== 0
      if (slots.get(slot, slotField.createdEpoch) < epoch && (!isRemoved || slots.get(slot, slotField.hash) >= epoch))
        return slot
      slot = slots.get(slot, slotField.next)
    }
    return 0
  }

  #isInTree(slot: Slot): boolean {
    for (let at = slot; at !== rootSlot; at = this.slots.get(at, slotField.parent)) {
      if ((this.slots.get(at, slotField.nameLengthAndFlags) & slotFlag.isRemoved) !== 0) return false
    }
    return true
  }

  #setIndexes(slot: Slot, created: number, modified: number): void {
    const slots = this.slots
    slots.set(slot, slotField.createdLow, created >>> 0)
    slots.set(slot, slotField.modifiedLow, modified >>> 0)
    const high = ((Math.floor(created / 2 ** 32) << 16) | Math.floor(modified / 2 ** 32)) >>> 0
    slots.set(slot, slotField.indexHigh, high)
  }

  #count(directory: Slot, by: number): void {
    const slots = this.slots
    for (let at = directory; at !== 0; at = slots.get(at, slotField.parent)) {
      slots.set(at, slotField.descendantCount, slots.get(at, slotField.descendantCount) + by)
    }
  }

  /** Unlinks a node from its sibling list, or an old MVCC version from its node's version list. */
  #unlink(slot: Slot): void {
    const slots = this.slots
    const parent = slots.get(slot, slotField.parent)
    if ((slots.get(slot, slotField.nameLengthAndFlags) & slotFlag.isVersion) !== 0) {
      let newer = parent
      while (slots.get(newer, slotField.version) !== slot) newer = slots.get(newer, slotField.version)
      slots.set(newer, slotField.version, slots.get(slot, slotField.version))
      return
    }
    const next = slots.get(slot, slotField.next)
    const previous = slots.get(slot, slotField.previous)
    if (previous !== 0) slots.set(previous, slotField.next, next)
    else if (slots.get(parent, slotField.firstChild) === slot) slots.set(parent, slotField.firstChild, next)
    if (next !== 0) slots.set(next, slotField.previous, previous)
    else if (slots.get(parent, slotField.lastChild) === slot) slots.set(parent, slotField.lastChild, previous)
    slots.set(slot, slotField.next, 0)
    slots.set(slot, slotField.previous, 0)
  }

  #release(slot: Slot): void {
    const slots = this.slots
    const word = slots.get(slot, slotField.nameLengthAndFlags)
    if ((word & slotFlag.isVersion) === 0) {
      if (slots.get(slot, slotField.ttlPosition) !== 0) this.ttl.put(slot, undefined)
      if (this.#lateDeadlines.size > 0) this.#lateDeadlines.delete(slot)
      this.slabs.free(slots.get(slot, slotField.nameRef), word & nameLengthMask)
    }
    if ((word & slotFlag.isDirectory) === 0) {
      this.slabs.free(slots.get(slot, slotField.valueRef), slots.get(slot, slotField.valueLength))
    }
    slots.release(slot)
  }
}
