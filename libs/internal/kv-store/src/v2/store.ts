/**
 * The etcd v2 store: applies commands and produces results, events and snapshots. The order of each operation's checks,
 * and its effect on the stats, follow docs/rules/etcd-v2.md §1.6, §1.7, §2 and §3.2.
 */
import type { ByteString, Latin1Codec } from '@cluster/prelude'
import { assert, portableLatin1Codec } from '@cluster/prelude'
import { toClientKeyPath } from './client-path.ts'
import type {
  CompareCondition,
  DeadlineMs,
  StoreCommand,
  StoreErrorCode,
  StoreErrorResult,
  StorePath,
} from './command.ts'
import { isDirectoryRemoval, type StoreEvent, type StoreNode } from './event.ts'
import { type KeyLease, leaseSecondsOf } from './lease.ts'
import { storeLimits } from './limits.ts'
import { startNodeListing, valueChunkBytes } from './listing.ts'
import type { NodeSlot } from './slot-table.ts'
import { encodeContentForHash, encodeSnapshot } from './snapshot.ts'
import { createCounters, type StoreCounters } from './stats.ts'
import type {
  CommandIndexAndTime,
  ReadOptions,
  ReadResult,
  Redaction,
  SnapshotChunkIterator,
  Store,
  StoreCommandResult,
  StoreStats,
  Watcher,
  WatchOptions,
  WatchResult,
} from './store-port.ts'
import type { StoreState } from './store-state.ts'
import { latestMvccEpoch, readNodeFromSlot, Tree } from './tree.ts'
import { WatchHistory } from './watch-history.ts'
import { QueuedWatcher, WatcherHub } from './watcher-hub.ts'

/** About what a node takes besides its name and value: its slot, and its place in the index of names. */
const nodeOverheadBytes = 80

/** The options of `createStore`. All are optional. */
export type StoreOptions = {
  /** A native Latin-1 codec such as `Buffer`'s, which is faster than the pure JavaScript default. */
  readonly codec?: Latin1Codec
  /** A secret seed for the name hash, to prevent hash flooding. It does not affect any response. */
  readonly hashSeed?: number
  /**
   * The size limit of the event history (default 64 MiB). Beyond it the oldest events are dropped, even if there are
   * fewer than 1,000. Must be the same on all members.
   */
  readonly historyBytesMax?: number
  /** How many nodes a directory listing visits before it yields (default 2,000, about three milliseconds). */
  readonly sliceNodesMax?: number
  /**
   * How many deleted nodes are freed per applied command (default 8; an expiry `sync` frees 512 times as many). This
   * spreads the cost of a large delete over later commands.
   */
  readonly reclaimSteps?: number
  /** The size of a snapshot part: 512 to 262,144 bytes (the default). */
  readonly partBytesMax?: number
}

/** Creates an empty store at index 0, with only the built-in directories `/0` and `/1`. */
export const createStore = (options: StoreOptions = {}): Store => new TreeStore(createStoreState(options))

/** A node imported from another etcd v2 store. */
export type ImportedNode = {
  readonly path: StorePath
  /** Undefined for a directory. */
  readonly value: ByteString | undefined
  readonly createdIndex: number
  readonly modifiedIndex: number
  readonly deadlineMs: DeadlineMs
}

/**
 * Creates a store from the nodes and the index of another etcd v2 store, without its history and stats.
 *
 * @param nodes each directory must come before its children
 */
export function createStoreFromNodes(index: number, nodes: Iterable<ImportedNode>, options: StoreOptions = {}): Store {
  const state = createStoreState(options)
  const { tree } = state
  for (const { path, value, createdIndex, modifiedIndex, deadlineMs } of nodes) {
    const found = tree.walk(path)
    assert(found !== 0 || tree.stop.code === 100, 'what is in a directory comes after it')
    const slot = found === 0 ? tree.addAtStop(path, value === undefined, createdIndex) : found
    if (value !== undefined) tree.write(slot, value, createdIndex, modifiedIndex)
    tree.setDeadline(slot, deadlineMs)
  }
  state.index = index
  return new TreeStore(state)
}

/** The state of an empty store. */
export function createStoreState({
  codec = portableLatin1Codec,
  hashSeed = 0,
  historyBytesMax = storeLimits.historyBytesMax,
  sliceNodesMax = 2000,
  partBytesMax = 2 ** 18,
  reclaimSteps = 8,
}: StoreOptions): StoreState {
  assert(partBytesMax >= 512 && partBytesMax <= 2 ** 18, 'a part of a snapshot has 512 to 262,144 bytes')
  assert(sliceNodesMax >= 1, 'a slice has at least one node')
  const tree = new Tree({ codec, hashSeed })
  for (const path of ['/0', '/1']) {
    tree.walk(path)
    tree.addAtStop(path, true, 0)
  }
  const history = new WatchHistory(historyBytesMax)
  return { tree, history, counters: createCounters(), sliceNodesMax, partBytesMax, reclaimSteps, index: 0 }
}

/** Slots 1 to 3 hold the built-in directories `/`, `/0` and `/1`, which cannot be changed or removed. */
const lastReadOnlySlot: NodeSlot = 3

/** Expiry (`sync`) commands are rare, so each can afford to free more deleted nodes. */
const reclaimFactorOfSync = 512

export class TreeStore implements Store {
  #state: StoreState
  #tree: Tree
  #counters: StoreCounters
  #history: WatchHistory
  readonly #hub = new WatcherHub()

  constructor(state: StoreState) {
    this.#state = state
    this.#tree = state.tree
    this.#counters = state.counters
    this.#history = state.history
  }

  get index(): number {
    return this.#state.index
  }

  get sizeInUseBytes(): number {
    return this.#tree.slabs.usedBytes + this.nodeCount * nodeOverheadBytes
  }

  get nodeCount(): number {
    return this.#tree.nodeCount
  }

  get nextDeadlineMs(): number | undefined {
    const slot = this.#tree.nextToExpire()
    return slot === 0 ? undefined : this.#tree.deadlineOf(slot)
  }

  get stats(): StoreStats {
    return { ...this.#counters, watchers: this.#hub.size }
  }

  countRead(isFound: boolean): void {
    if (isFound) this.#counters.getsSuccess++
    else this.#counters.getsFail++
  }

  apply(command: StoreCommand, at: CommandIndexAndTime): StoreCommandResult {
    if (this.#tree.hasGarbage) {
      const steps = this.#state.reclaimSteps
      this.#tree.reclaim(command.kind === 'sync' ? steps * reclaimFactorOfSync : steps)
    }
    switch (command.kind) {
      case 'set':
        return this.#set(command, at.timeMs)
      case 'create':
        return this.#create(command.path, command.value, command.isDirectory, command.deadlineMs, at.timeMs)
      case 'create-in-order': {
        const name = `${this.index + 1}`.padStart(20, '0')
        const path = command.path === '/' ? `/${name}` : `${command.path}/${name}`
        return this.#create(path, command.value, command.isDirectory, command.deadlineMs, at.timeMs)
      }
      case 'update':
        return this.#update(command, at.timeMs)
      case 'compare-and-swap':
        return this.#compareAndSwap(command, at.timeMs)
      case 'delete':
        return this.#delete(command, at.timeMs)
      case 'compare-and-delete':
        return this.#compareAndDelete(command, at.timeMs)
      case 'get':
        return this.read(command.path, command)
      case 'sync':
        return this.#sync(command.timeMs, at.timeMs)
      default:
        return command satisfies never
    }
  }

  read(path: StorePath, options: ReadOptions): ReadResult {
    const tree = this.#tree
    const slot = tree.walk(path)
    if (slot === 0) {
      this.#counters.getsFail++
      return this.#refuseAtStop(path)
    }
    this.#counters.getsSuccess++
    if (tree.isDirectory(slot) || tree.valueLengthOf(slot) > valueChunkBytes) {
      return startNodeListing(tree, slot, path, this.index, options, this.#state.sliceNodesMax)
    }
    return { kind: 'file', index: this.index, node: readNodeFromSlot(tree, slot) }
  }

  valueOf(path: StorePath): ByteString | undefined {
    const slot = this.#tree.walk(path)
    return slot === 0 || this.#tree.isDirectory(slot) ? undefined : this.#tree.valueOf(slot)
  }

  deadlineOf(path: StorePath): DeadlineMs {
    const slot = this.#tree.walk(path)
    return slot === 0 ? undefined : this.#tree.deadlineOf(slot)
  }

  leaseOf(path: StorePath): KeyLease | undefined {
    const slot = this.#tree.walk(path)
    return slot === 0 ? undefined : this.#leaseAt(slot)
  }

  leasedKeys(): readonly (readonly [StorePath, KeyLease])[] {
    return this.#tree.nodesWithDeadline().flatMap((slot) => {
      const lease = this.#leaseAt(slot)
      return lease === undefined ? [] : [[this.#tree.pathOf(slot), lease] as const]
    })
  }

  #leaseAt(slot: NodeSlot): KeyLease | undefined {
    const ttlSeconds = leaseSecondsOf(this.#tree.deadlineOf(slot))
    return ttlSeconds === undefined ? undefined : { modifiedIndex: this.#tree.modifiedOf(slot), ttlSeconds }
  }

  childrenOf(path: StorePath): readonly ByteString[] | undefined {
    const tree = this.#tree
    const slot = tree.walk(path)
    if (slot === 0 || !tree.isDirectory(slot)) return undefined
    const names: ByteString[] = []
    for (
      let child = tree.firstChild(slot, latestMvccEpoch);
      child !== 0;
      child = tree.nextSibling(child, latestMvccEpoch)
    ) {
      names.push(tree.nameOf(child))
    }
    return names.sort()
  }

  watch(path: StorePath, options: WatchOptions, wake: (watcher: Watcher) => void): WatchResult {
    const fromIndex = options.fromIndex === 0 ? this.index + 1 : options.fromIndex
    const scan = this.#history.scan(path, options.isRecursive, fromIndex)
    if (scan.kind === 'cleared') {
      const cause = `the requested history has been cleared [${scan.oldestIndex}/${fromIndex}]`
      return { kind: 'refused', code: 401, cause, index: this.index }
    }
    const watcher = new QueuedWatcher(this.#hub, path, { ...options, fromIndex }, this.index, wake)
    // As in etcd, a streaming watch answered from the history gets no further events (docs/rules/etcd-v2.md §2.5).
    if (scan.kind === 'found') watcher.push(scan.event)
    else this.#hub.add(watcher)
    return { kind: 'watching', watcher }
  }

  snapshot(redaction?: Redaction): SnapshotChunkIterator {
    return this.#openParts((state, epoch) => encodeSnapshot(state, epoch, redaction))
  }

  content(): SnapshotChunkIterator {
    return this.#openParts(encodeContentForHash)
  }

  #openParts(encode: typeof encodeSnapshot): SnapshotChunkIterator {
    const tree = this.#tree
    const epoch = tree.openView()
    const parts = encode(this.#state, epoch)
    let isOpen = true
    const close = (): void => {
      if (isOpen) tree.closeView(epoch)
      isOpen = false
    }
    const next = (): Uint8Array | undefined => {
      if (!isOpen) return undefined
      const part = parts.next()
      if (part.done !== true) return part.value
      close()
      return undefined
    }
    return { next, close, [Symbol.dispose]: close }
  }

  skipTo(later: Store): void {
    assert(later instanceof TreeStore, 'a snapshot becomes a store of the same kind')
    this.#state = later.#state
    this.#tree = later.#tree
    this.#counters = later.#counters
    this.#history = later.#history
    this.#hub.endAll()
  }

  #set(command: Extract<StoreCommand, { kind: 'set' }>, timeMs: number): StoreCommandResult {
    const { path, isRefresh, deadlineMs } = command
    const tree = this.#tree
    let slot = tree.walk(path)
    if (slot === 0) {
      if (tree.stop.code === 104 || isRefresh) {
        this.#counters.setsFail++
        return this.#refuseAtStop(path)
      }
      this.#counters.setsSuccess++
      return this.#add('set', command.value, path, command.isDirectory, deadlineMs, timeMs)
    }
    if (slot <= lastReadOnlySlot || tree.isDirectory(slot)) {
      this.#counters.setsFail++
      return slot <= lastReadOnlySlot ? this.#refuse(107, '/') : this.#refuse(102, path)
    }
    this.#counters.setsSuccess++
    const previous = readNodeFromSlot(tree, slot)
    const index = ++this.#state.index
    if (command.isDirectory) {
      tree.remove(slot)
      tree.walk(path)
      slot = tree.addAtStop(path, true, index)
    } else if (isRefresh) {
      tree.touch(slot, index, index)
    } else {
      tree.write(slot, command.value, index, index)
    }
    tree.setDeadline(slot, deadlineMs)
    const node = this.#written(slot, isRefresh ? previous.value : command.value, index, index)
    return this.#publish({ action: 'set', index, path, node, previous, timeMs, isRefresh })
  }

  #create(
    path: StorePath,
    value: ByteString,
    isDirectory: boolean,
    deadlineMs: DeadlineMs,
    timeMs: number,
  ): StoreCommandResult {
    const tree = this.#tree
    const slot = tree.walk(path)
    if (slot === 0 && tree.stop.code === 100) {
      this.#counters.createSuccess++
      return this.#add('create', value, path, isDirectory, deadlineMs, timeMs)
    }
    this.#counters.createFail++
    if (slot === 0) {
      // etcd counts a create below a file as a failed set too: tools/vectors/sets/etcd-v2/stats-store.json.
      this.#counters.setsFail++
      return this.#refuseAtStop(path)
    }
    return slot <= lastReadOnlySlot ? this.#refuse(107, '/') : this.#refuse(105, path)
  }

  /** Adds the node that the preceding path lookup (`walk`) did not find. */
  #add(
    action: 'set' | 'create',
    value: ByteString,
    path: StorePath,
    isDirectory: boolean,
    deadlineMs: DeadlineMs,
    timeMs: number,
  ): StoreCommandResult {
    const tree = this.#tree
    const index = ++this.#state.index
    const slot = tree.addAtStop(path, isDirectory, index)
    if (!isDirectory) tree.write(slot, value, index, index)
    tree.setDeadline(slot, deadlineMs)
    const node = this.#written(slot, value, index, index)
    return this.#publish({ action, index, path, node, previous: undefined, timeMs, isRefresh: false })
  }

  #update(command: Extract<StoreCommand, { kind: 'update' }>, timeMs: number): StoreCommandResult {
    const { path, isRefresh } = command
    const tree = this.#tree
    const slot = tree.walk(path)
    if (slot === 0) {
      this.#counters.updateFail++
      return this.#refuseAtStop(path)
    }
    // As in etcd, the stats count even a refused update of an existing node as a success (docs/rules/etcd-v2.md §3.2).
    this.#counters.updateSuccess++
    if (slot <= lastReadOnlySlot) return this.#refuse(107, '/')
    const isDirectory = tree.isDirectory(slot)
    if (isDirectory && command.value !== '') return this.#refuse(102, path)
    return this.#change('update', slot, command, timeMs, isRefresh)
  }

  #compareAndSwap(command: Extract<StoreCommand, { kind: 'compare-and-swap' }>, timeMs: number): StoreCommandResult {
    const { path, isRefresh, compare } = command
    const tree = this.#tree
    const slot = tree.walk(path)
    if (slot !== 0 && slot <= lastReadOnlySlot) {
      this.#counters.compareAndSwapSuccess++
      return this.#refuse(107, '/')
    }
    const refusal =
      slot === 0
        ? this.#refuseAtStop(path)
        : tree.isDirectory(slot)
          ? this.#refuse(102, path)
          : this.#refuseOnMismatch(slot, compare)
    if (refusal !== undefined) {
      this.#counters.compareAndSwapFail++
      return refusal
    }
    this.#counters.compareAndSwapSuccess++
    return this.#change('compareAndSwap', slot, command, timeMs, isRefresh)
  }

  /** The write step of update and compare-and-swap, after their checks have passed. */
  #change(
    action: 'update' | 'compareAndSwap',
    slot: NodeSlot,
    {
      path,
      value,
      deadlineMs,
    }: { readonly path: StorePath; readonly value: ByteString; readonly deadlineMs: DeadlineMs },
    timeMs: number,
    isRefresh: boolean,
  ): StoreCommandResult {
    const tree = this.#tree
    const previous = readNodeFromSlot(tree, slot)
    const created = previous.createdIndex
    const index = ++this.#state.index
    // As in etcd, a directory keeps its stored modifiedIndex, although the response shows the new one
    // (tools/vectors/sets/etcd-v2/keys-update-dir.json).
    if (!tree.isDirectory(slot)) {
      if (isRefresh) tree.touch(slot, created, index)
      else tree.write(slot, value, created, index)
    }
    tree.setDeadline(slot, deadlineMs)
    const node = this.#written(slot, isRefresh ? previous.value : value, index, created)
    return this.#publish({ action, index, path, node, previous, timeMs, isRefresh })
  }

  #delete(command: Extract<StoreCommand, { kind: 'delete' }>, timeMs: number): StoreCommandResult {
    const { path, isRecursive } = command
    const tree = this.#tree
    const slot = tree.walk(path)
    if (slot !== 0 && slot <= lastReadOnlySlot) {
      this.#counters.deleteSuccess++
      return this.#refuse(107, '/')
    }
    if (slot === 0) {
      this.#counters.deleteFail++
      return this.#refuseAtStop(path)
    }
    if (tree.isDirectory(slot) && !isRecursive) {
      const isKept = !command.isDirectory || tree.childCountOf(slot) > 0
      if (isKept) {
        this.#counters.deleteFail++
        return this.#refuse(command.isDirectory ? 108 : 102, path)
      }
    }
    this.#counters.deleteSuccess++
    return this.#remove('delete', slot, path, timeMs)
  }

  #compareAndDelete(
    { path, compare }: Extract<StoreCommand, { kind: 'compare-and-delete' }>,
    timeMs: number,
  ): StoreCommandResult {
    const tree = this.#tree
    const slot = tree.walk(path)
    if (slot === 0) {
      this.#counters.compareAndDeleteFail++
      return this.#refuseAtStop(path)
    }
    this.#counters.compareAndDeleteSuccess++
    if (tree.isDirectory(slot)) return this.#refuse(102, path)
    return this.#refuseOnMismatch(slot, compare) ?? this.#remove('compareAndDelete', slot, path, timeMs)
  }

  #sync(untilMs: number, timeMs: number): StoreCommandResult {
    const tree = this.#tree
    for (let left = storeLimits.expiriesPerSync; left > 0; left--) {
      const slot = tree.nextToExpire()
      const deadlineMs = slot === 0 ? undefined : tree.deadlineOf(slot)
      if (deadlineMs === undefined || deadlineMs > untilMs) break
      this.#counters.expireCount++
      this.#remove('expire', slot, tree.pathOf(slot), timeMs)
    }
    return { kind: 'synced', index: this.index }
  }

  #remove(
    action: 'delete' | 'compareAndDelete' | 'expire',
    slot: NodeSlot,
    path: StorePath,
    timeMs: number,
  ): StoreCommandResult {
    const tree = this.#tree
    const previous = readNodeFromSlot(tree, slot)
    const index = ++this.#state.index
    const event: StoreEvent = { action, index, path, node: undefined, previous, timeMs, isRefresh: false }
    if (this.#hub.size > 0) {
      if (isDirectoryRemoval(event)) {
        for (const below of this.#hub.pathsBelow(path)) {
          if (tree.walk(below) !== 0) this.#hub.notifyRemoved(event, below)
        }
      }
      // As in etcd, a streaming watch on the removed node gets the event twice: here and in `#publish`
      // (tools/vectors/sets/etcd-v2/watch-stream-twice.json).
      this.#hub.notifyRemoved(event, path)
    }
    tree.remove(slot)
    return this.#publish(event)
  }

  #publish(event: StoreEvent): StoreCommandResult {
    this.#history.add(event)
    if (!event.isRefresh) this.#hub.notify(event)
    return { kind: 'changed', event }
  }

  /** Describes a node that was just written. It reuses the caller's value, because reading it back would copy it. */
  #written(slot: NodeSlot, value: ByteString | undefined, modifiedIndex: number, createdIndex: number): StoreNode {
    const tree = this.#tree
    return {
      value: tree.isDirectory(slot) ? undefined : value,
      isPlain: tree.isValuePlain(slot),
      createdIndex,
      modifiedIndex,
      deadlineMs: tree.deadlineOf(slot),
    }
  }

  #refuse(code: StoreErrorCode, cause: ByteString): StoreErrorResult {
    return { kind: 'refused', code, cause: toClientKeyPath(cause), index: this.index }
  }

  /** The error for a failed path lookup: key not found, or not a directory. */
  #refuseAtStop(path: StorePath): StoreErrorResult {
    return this.#refuse(this.#tree.stop.code, path.slice(0, this.#tree.stop.end))
  }

  #refuseOnMismatch(slot: NodeSlot, { value, index }: CompareCondition): StoreErrorResult | undefined {
    const tree = this.#tree
    const causes: ByteString[] = []
    if (value !== undefined && value !== '') {
      const stored = tree.valueOf(slot)
      if (stored !== value) causes.push(`[${value} != ${stored}]`)
    }
    if (index !== undefined && index !== 0 && index !== 0n) {
      const stored = tree.modifiedOf(slot)
      if (stored !== index) causes.push(`[${index} != ${stored}]`)
    }
    return causes.length === 0 ? undefined : this.#refuse(101, causes.join(' '))
  }
}
