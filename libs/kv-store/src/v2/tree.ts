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
import { field, nameLengthMask, type Slot, SlotTable, slotFlag } from './slot-table.ts'
import { TtlQueue } from './ttl-queue.ts'

/** The node at the top, above `/0`, `/1` and `/2`. */
export const rootSlot: Slot = 1

/** The pseudo-epoch that selects the current tree instead of a view. */
export const liveEpoch = Number.POSITIVE_INFINITY

const slash = 47
const nameBytesMax = nameLengthMask

/** Where a failed `walk` stopped. */
export type WalkStop = {
  /** The etcd error code: 100 (key not found) or 104 (not a directory). */
  code: 100 | 104
  /** The deepest directory of the path that exists. */
  directory: Slot
  /** The element in the path at which the walk ended: `path[start]` to `path[end - 1]`. */
  start: number
  end: number
}

export type TreeOptions = { readonly codec: Latin1Codec; readonly hashSeed: number }

/** Copies a node, or a saved version of one, into a `StoreNode`. */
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
  /** Why the last `walk` returned 0. */
  readonly stop: WalkStop = { code: 100, directory: 0, start: 0, end: 0 }
  readonly #names: NameIndex
  readonly #openEpochs: number[] = []
  /** Deadlines of removed nodes that have left the TTL heap but may still be visible in an open view. */
  readonly #lateDeadlines = new Map<Slot, number | undefined>()
  #epoch = 0
  #reclaimHead: Slot = 0
  #reclaimTail: Slot = 0
  /** The descendant of the reclaim queue's head at which `reclaim` resumes; 0 for the head itself. */
  #reclaiming: Slot = 0

  constructor({ codec, hashSeed }: TreeOptions) {
    this.slabs = new ByteSlabs(codec)
    this.#names = new NameIndex(this.slots, this.slabs, hashSeed)
    const root = this.slots.allocate()
    assert(root === rootSlot, 'the root is the first node')
    this.slots.set(root, field.nameLengthAndFlags, slotFlag.isDirectory | slotFlag.isNamePlain)
  }

  /** The number of nodes, without the root. */
  get nodeCount(): number {
    return this.slots.get(rootSlot, field.descendantCount)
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
   * Adds the node that the last `walk` of this path did not find, and any missing parents. That walk must have stopped
   * with code 100.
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
    for (let at = this.slots.get(parent, field.parent); at !== existing; at = this.slots.get(at, field.parent)) {
      this.slots.set(at, field.descendantCount, ++below)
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
    slots.set(slot, field.nameRef, nameRef)
    slots.set(slot, field.nameLengthAndFlags, name.length | flags)
    slots.set(slot, field.parent, parent)
    slots.set(slot, field.hash, this.#names.hash(parent, path, start, end))
    slots.set(slot, field.createdEpoch, this.#epoch)
    slots.set(slot, field.createdLow, index >>> 0)
    const high = Math.floor(index / 2 ** 32)
    slots.set(slot, field.indexHigh, ((high << 16) | high) >>> 0)
    if (!isDirectory) slots.set(slot, field.modifiedLow, index >>> 0)
    this.#names.add(slot)
    const last = slots.get(parent, field.lastChild)
    if (last === 0) {
      slots.set(parent, field.firstChild, slot)
    } else {
      slots.set(last, field.next, slot)
      slots.set(slot, field.previous, last)
    }
    slots.set(parent, field.lastChild, slot)
    slots.set(parent, field.childCount, slots.get(parent, field.childCount) + 1)
    return slot
  }

  /** Sets the value and the indexes of a file. */
  write(slot: Slot, value: ByteString, created: number, modified: number): void {
    const slots = this.slots
    const isPreserved = this.#preserve(slot)
    const oldLength = slots.get(slot, field.valueLength)
    const oldRef = slots.get(slot, field.valueRef)
    let ref = oldRef
    if (isPreserved || !this.slabs.isSameCell(oldLength, value.length)) {
      if (!isPreserved) this.slabs.free(oldRef, oldLength)
      ref = this.slabs.allocate(value.length)
      slots.set(slot, field.valueRef, ref)
    }
    this.slabs.write(ref, value)
    slots.set(slot, field.valueLength, value.length)
    const word = slots.get(slot, field.nameLengthAndFlags)
    const isValuePlain = this.slabs.isPlain(ref, value.length)
    slots.set(
      slot,
      field.nameLengthAndFlags,
      isValuePlain ? word | slotFlag.isValuePlain : word & ~slotFlag.isValuePlain,
    )
    this.#setIndexes(slot, created, modified)
  }

  /** Updates the indexes of a file and keeps its value. */
  touch(slot: Slot, created: number, modified: number): void {
    if (this.#preserve(slot)) {
      // The saved version now owns the value's bytes, so the node needs its own copy.
      const length = this.slots.get(slot, field.valueLength)
      const value = this.slabs.read(this.slots.get(slot, field.valueRef), length)
      const ref = this.slabs.allocate(length)
      this.slabs.write(ref, value)
      this.slots.set(slot, field.valueRef, ref)
    }
    this.#setIndexes(slot, created, modified)
  }

  /** Sets or (with undefined) clears the time at which a node expires. */
  setDeadline(slot: Slot, deadlineMs: number | undefined): void {
    if (deadlineMs === undefined && this.slots.get(slot, field.ttlPosition) === 0) return
    if (this.isDirectory(slot)) this.#preserve(slot)
    this.ttl.put(slot, deadlineMs)
  }

  /** Removes a node and its descendants. */
  remove(slot: Slot): void {
    const slots = this.slots
    const parent = slots.get(slot, field.parent)
    this.#names.remove(slot)
    slots.set(slot, field.nameLengthAndFlags, slots.get(slot, field.nameLengthAndFlags) | slotFlag.isRemoved)
    slots.set(parent, field.childCount, slots.get(parent, field.childCount) - 1)
    const below = this.isDirectory(slot) ? slots.get(slot, field.descendantCount) : 0
    this.#count(parent, -1 - below)
    if (this.#openEpochs.length === 0) {
      if (slots.get(slot, field.ttlPosition) !== 0) this.ttl.put(slot, undefined)
      this.#unlink(slot)
      const hasNothingBelow = !this.isDirectory(slot) || slots.get(slot, field.firstChild) === 0
      // Saved versions that are not reclaimed yet refer to this slot, so it can be freed only if there are none.
      if (hasNothingBelow && slots.get(slot, field.version) === 0) {
        this.#release(slot)
        return
      }
      // Clear the parent, whose slot may be freed and reused before this node is reclaimed.
      slots.set(slot, field.parent, 0)
    }
    slots.set(slot, field.hash, this.#epoch)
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
    return (this.slots.get(slot, field.nameLengthAndFlags) & slotFlag.isDirectory) !== 0
  }

  isHidden(slot: Slot): boolean {
    return (this.slots.get(slot, field.nameLengthAndFlags) & slotFlag.isHidden) !== 0
  }

  isNamePlain(slot: Slot): boolean {
    return (this.slots.get(slot, field.nameLengthAndFlags) & slotFlag.isNamePlain) !== 0
  }

  isValuePlain(version: Slot): boolean {
    return (this.slots.get(version, field.nameLengthAndFlags) & slotFlag.isValuePlain) !== 0
  }

  nameOf(slot: Slot): ByteString {
    const length = this.slots.get(slot, field.nameLengthAndFlags) & nameLengthMask
    return this.slabs.read(this.slots.get(slot, field.nameRef), length)
  }

  /** The value of a file, or of one of its saved versions. */
  valueOf(version: Slot): ByteString {
    return this.slabs.read(this.slots.get(version, field.valueRef), this.slots.get(version, field.valueLength))
  }

  /** The length of a file's value; 0 for a directory. */
  valueLengthOf(version: Slot): number {
    return this.isDirectory(version) ? 0 : this.slots.get(version, field.valueLength)
  }

  /** Bytes `from` to `to` of a value, or to its end. */
  valuePart(version: Slot, from: number, to: number): ByteString {
    const length = this.slots.get(version, field.valueLength)
    return this.slabs.readPart(this.slots.get(version, field.valueRef), length, from, Math.min(to, length))
  }

  createdOf(version: Slot): number {
    return (this.slots.get(version, field.indexHigh) >>> 16) * 2 ** 32 + this.slots.get(version, field.createdLow)
  }

  modifiedOf(version: Slot): number {
    if (this.isDirectory(version)) return this.createdOf(version)
    return (this.slots.get(version, field.indexHigh) & 0xffff) * 2 ** 32 + this.slots.get(version, field.modifiedLow)
  }

  deadlineOf(version: Slot): number | undefined {
    if ((this.slots.get(version, field.nameLengthAndFlags) & slotFlag.isVersion) === 0) {
      return this.ttl.deadlineOf(version) ?? this.#lateDeadlines.get(version)
    }
    const deadlineMs = this.slots.getFloat(version, field.hash)
    return Number.isNaN(deadlineMs) ? undefined : deadlineMs
  }

  childCountOf(slot: Slot): number {
    return this.slots.get(slot, field.childCount)
  }

  /** The full path of a node. */
  pathOf(slot: Slot): ByteString {
    let path = ''
    for (let at = slot; at !== rootSlot; at = this.slots.get(at, field.parent)) path = `/${this.nameOf(at)}${path}`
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

  /** The first child that is visible in an epoch; 0 if there is none. */
  firstChild(directory: Slot, epoch: number): Slot {
    return this.#visible(this.slots.get(directory, field.firstChild), epoch)
  }

  /** The next sibling that is visible in an epoch; 0 if there is none. */
  nextSibling(slot: Slot, epoch: number): Slot {
    return this.#visible(this.slots.get(slot, field.next), epoch)
  }

  /** The version of a node that is visible in an epoch. */
  versionAt(slot: Slot, epoch: number): Slot {
    let best = slot
    let version = this.slots.get(slot, field.version)
    while (version !== 0 && this.slots.get(version, field.createdEpoch) >= epoch) {
      best = version
      version = this.slots.get(version, field.version)
    }
    return best
  }

  /** Whether the reclaim queue has entries. */
  get hasGarbage(): boolean {
    return this.#reclaimHead !== 0
  }

  /**
   * Frees nodes and versions that no view can see. Does at most `stepsMax` steps; a step descends one level or frees
   * one slot.
   */
  reclaim(stepsMax: number): void {
    const slots = this.slots
    for (let left = stepsMax; left > 0 && this.#reclaimHead !== 0; left--) {
      const head = this.#reclaimHead
      const slot = this.#reclaiming === 0 ? head : this.#reclaiming
      if (slot === head && !this.#isUnseen(head)) return
      const word = slots.get(slot, field.nameLengthAndFlags)
      const child =
        (word & (slotFlag.isVersion | slotFlag.isDirectory)) === slotFlag.isDirectory
          ? slots.get(slot, field.firstChild)
          : 0
      if (child !== 0) {
        this.#reclaiming = child
        continue
      }
      // Continue with the parent: a removed directory is freed after its contents.
      this.#reclaiming = slot === head ? 0 : slots.get(slot, field.parent)
      if (slot === head) this.#dequeueGarbage(head)
      else this.#names.remove(slot)
      this.#unlink(slot)
      this.#release(slot)
    }
  }

  #isUnseen(garbage: Slot): boolean {
    const isVersion = (this.slots.get(garbage, field.nameLengthAndFlags) & slotFlag.isVersion) !== 0
    const stamp = this.slots.get(garbage, isVersion ? field.createdEpoch : field.hash)
    return stamp < (this.#openEpochs[0] ?? liveEpoch)
  }

  #enqueueGarbage(slot: Slot): void {
    this.slots.set(slot, field.hashNext, 0)
    if (this.#reclaimTail === 0) this.#reclaimHead = slot
    else this.slots.set(this.#reclaimTail, field.hashNext, slot)
    this.#reclaimTail = slot
  }

  #dequeueGarbage(head: Slot): void {
    this.#reclaimHead = this.slots.get(head, field.hashNext)
    if (this.#reclaimHead === 0) this.#reclaimTail = 0
  }

  /**
   * Saves the node's current version for open views; the version takes over the value's bytes. Returns false if no view
   * needs it.
   */
  #preserve(slot: Slot): boolean {
    if (this.#openEpochs.length === 0) return false
    const slots = this.slots
    const newest = slots.get(slot, field.version)
    if (slots.get(slot, field.createdEpoch) === this.#epoch) return false
    if (newest !== 0 && slots.get(newest, field.createdEpoch) === this.#epoch) return false
    const version = slots.allocate()
    slots.set(version, field.parent, slot)
    slots.set(version, field.nameLengthAndFlags, slots.get(slot, field.nameLengthAndFlags) | slotFlag.isVersion)
    slots.set(version, field.createdLow, slots.get(slot, field.createdLow))
    slots.set(version, field.indexHigh, slots.get(slot, field.indexHigh))
    if (!this.isDirectory(slot)) {
      slots.set(version, field.valueRef, slots.get(slot, field.valueRef))
      slots.set(version, field.valueLength, slots.get(slot, field.valueLength))
      slots.set(version, field.modifiedLow, slots.get(slot, field.modifiedLow))
    }
    slots.setFloat(version, field.hash, this.ttl.deadlineOf(slot) ?? Number.NaN)
    slots.set(version, field.createdEpoch, this.#epoch)
    slots.set(version, field.version, newest)
    slots.set(slot, field.version, version)
    this.#enqueueGarbage(version)
    return true
  }

  #visible(start: Slot, epoch: number): Slot {
    const slots = this.slots
    let slot = start
    while (slot !== 0) {
      const isRemoved = (slots.get(slot, field.nameLengthAndFlags) & slotFlag.isRemoved) !== 0
      if (slots.get(slot, field.createdEpoch) < epoch && (!isRemoved || slots.get(slot, field.hash) >= epoch))
        return slot
      slot = slots.get(slot, field.next)
    }
    return 0
  }

  #isInTree(slot: Slot): boolean {
    for (let at = slot; at !== rootSlot; at = this.slots.get(at, field.parent)) {
      if ((this.slots.get(at, field.nameLengthAndFlags) & slotFlag.isRemoved) !== 0) return false
    }
    return true
  }

  #setIndexes(slot: Slot, created: number, modified: number): void {
    const slots = this.slots
    slots.set(slot, field.createdLow, created >>> 0)
    slots.set(slot, field.modifiedLow, modified >>> 0)
    const high = ((Math.floor(created / 2 ** 32) << 16) | Math.floor(modified / 2 ** 32)) >>> 0
    slots.set(slot, field.indexHigh, high)
  }

  #count(directory: Slot, by: number): void {
    const slots = this.slots
    for (let at = directory; at !== 0; at = slots.get(at, field.parent)) {
      slots.set(at, field.descendantCount, slots.get(at, field.descendantCount) + by)
    }
  }

  /** Unlinks a node from its sibling list, or a saved version from its node's version list. */
  #unlink(slot: Slot): void {
    const slots = this.slots
    const parent = slots.get(slot, field.parent)
    if ((slots.get(slot, field.nameLengthAndFlags) & slotFlag.isVersion) !== 0) {
      let newer = parent
      while (slots.get(newer, field.version) !== slot) newer = slots.get(newer, field.version)
      slots.set(newer, field.version, slots.get(slot, field.version))
      return
    }
    const next = slots.get(slot, field.next)
    const previous = slots.get(slot, field.previous)
    if (previous !== 0) slots.set(previous, field.next, next)
    else if (slots.get(parent, field.firstChild) === slot) slots.set(parent, field.firstChild, next)
    if (next !== 0) slots.set(next, field.previous, previous)
    else if (slots.get(parent, field.lastChild) === slot) slots.set(parent, field.lastChild, previous)
    slots.set(slot, field.next, 0)
    slots.set(slot, field.previous, 0)
  }

  #release(slot: Slot): void {
    const slots = this.slots
    const word = slots.get(slot, field.nameLengthAndFlags)
    if ((word & slotFlag.isVersion) === 0) {
      if (slots.get(slot, field.ttlPosition) !== 0) this.ttl.put(slot, undefined)
      if (this.#lateDeadlines.size > 0) this.#lateDeadlines.delete(slot)
      this.slabs.free(slots.get(slot, field.nameRef), word & nameLengthMask)
    }
    if ((word & slotFlag.isDirectory) === 0) {
      this.slabs.free(slots.get(slot, field.valueRef), slots.get(slot, field.valueLength))
    }
    slots.release(slot)
  }
}
