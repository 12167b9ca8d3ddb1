/** Delivers live events to the registered watchers (docs/rules/etcd-v2.md §2.3 to §2.6). */
import type { StorePath } from './command.ts'
import { eventSizeBytes, type StoreEvent } from './event.ts'
import { storeLimits } from './limits.ts'
import type { Watcher, WatchOptions } from './store-port.ts'

const noEvents: readonly StoreEvent[] = []

export class QueuedWatcher implements Watcher {
  readonly startIndex: number
  readonly isRecursive: boolean
  readonly isStream: boolean
  /** Events before this index are not delivered. */
  readonly fromIndex: number
  readonly path: StorePath
  isOver = false
  isOverrun = false
  readonly #hub: WatcherHub
  readonly #wake: (watcher: Watcher) => void
  #queue: StoreEvent[] | undefined
  #queuedBytes = 0

  constructor(
    hub: WatcherHub,
    path: StorePath,
    { isRecursive, isStream, fromIndex }: WatchOptions,
    startIndex: number,
    wake: (watcher: Watcher) => void,
  ) {
    this.#hub = hub
    this.path = path
    this.isRecursive = isRecursive
    this.isStream = isStream
    this.fromIndex = fromIndex
    this.startIndex = startIndex
    this.#wake = wake
  }

  take(): readonly StoreEvent[] {
    const events = this.#queue ?? noEvents
    this.#queue = undefined
    return events
  }

  close(): void {
    this.#hub.remove(this)
  }

  [Symbol.dispose](): void {
    this.close()
  }

  /** Closes the watcher, and marks it as having missed events. */
  end(): void {
    this.isOver = true
    this.isOverrun = true
    this.#wake(this)
  }

  /** Queues an event. Returns false if the queue has overflowed, which closes the watcher. */
  push(event: StoreEvent): boolean {
    if (this.#queue === undefined) {
      this.#queue = [event]
      this.#queuedBytes = eventSizeBytes(event)
      if (!this.isStream) this.isOver = true
      this.#wake(this)
      return true
    }
    this.#queuedBytes += eventSizeBytes(event)
    if (this.#queue.length >= storeLimits.eventsBehindMax || this.#queuedBytes > storeLimits.bytesBehindMax) {
      this.isOver = true
      this.isOverrun = true
      return false
    }
    this.#queue.push(event)
    return true
  }
}

export class WatcherHub {
  readonly #watchers = new Map<StorePath, Set<QueuedWatcher>>()
  /** Counts watched paths by length, so that `notify` can skip the lookup for most ancestors of an event's path. */
  readonly #lengths = new Map<number, number>()
  #size = 0

  /** How many watchers wait for events. */
  get size(): number {
    return this.#size
  }

  add(watcher: QueuedWatcher): void {
    const others = this.#watchers.get(watcher.path)
    if (others === undefined) {
      this.#watchers.set(watcher.path, new Set([watcher]))
      this.#countLength(watcher.path.length, 1)
    } else {
      others.add(watcher)
    }
    this.#size++
  }

  remove(watcher: QueuedWatcher): void {
    const others = this.#watchers.get(watcher.path)
    if (others?.delete(watcher) !== true) return
    this.#size--
    if (others.size > 0) return
    this.#watchers.delete(watcher.path)
    this.#countLength(watcher.path.length, -1)
  }

  /** Closes all watchers, and marks them as having missed events. */
  endAll(): void {
    const watchers = [...this.#watchers.values()].flatMap((of) => [...of])
    for (const watcher of watchers) {
      this.remove(watcher)
      watcher.end()
    }
  }

  /** Watched paths below a directory. */
  pathsBelow(directory: StorePath): readonly StorePath[] {
    const prefix = `${directory}/`
    const paths: StorePath[] = []
    for (const path of this.#watchers.keys()) if (path.startsWith(prefix)) paths.push(path)
    return paths
  }

  /** Notifies the watchers of the event's path and of its ancestors. */
  notify(event: StoreEvent): void {
    if (this.#size === 0) return
    const path = event.path
    this.#deliver(event, '/', false)
    let end = path.indexOf('/', 1)
    while (end !== -1) {
      if (this.#lengths.has(end)) this.#deliver(event, path.slice(0, end), false)
      end = path.indexOf('/', end + 1)
    }
    if (path !== '/') this.#deliver(event, path, false)
  }

  /** Notifies the watchers of `path`, which is the removed node or one of its descendants. */
  notifyRemoved(event: StoreEvent, path: StorePath): void {
    if (this.#size > 0) this.#deliver(event, path, true)
  }

  #countLength(length: number, by: number): void {
    const count = (this.#lengths.get(length) ?? 0) + by
    if (count === 0) this.#lengths.delete(length)
    else this.#lengths.set(length, count)
  }

  #deliver(event: StoreEvent, watchedPath: StorePath, isRemoved: boolean): void {
    const watchers = this.#watchers.get(watchedPath)
    if (watchers === undefined) return
    const isOwn = event.path === watchedPath
    if (!isOwn && isHiddenBelow(watchedPath, event.path)) return
    for (const watcher of watchers) {
      if (!(watcher.isRecursive || isOwn || isRemoved) || event.index < watcher.fromIndex) continue
      const isQueued = watcher.push(event)
      if (!isQueued || !watcher.isStream) this.remove(watcher)
    }
  }
}

/** Whether a path element below the watched path begins with `_`, which hides the event from that watcher. */
function isHiddenBelow(watchedPath: StorePath, path: StorePath): boolean {
  if (watchedPath.length > path.length) return false
  return path.includes('/_', watchedPath === '/' ? 0 : watchedPath.length)
}
