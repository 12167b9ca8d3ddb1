/**
 * Watchers. A change is queued for each watcher of its key. A watcher whose queue is full, or that starts in the past, is
 * slow: it holds only a revision, and reads the history from there until it has caught up. Changes do not look at slow
 * watchers, so one revision costs a bounded time for each watcher, however many keys it changes.
 */
import type { ByteString } from '@cluster/prelude'
import { SetMultimap } from '@cluster/prelude'
import { endOf, prefixRange } from './key-range.ts'
import { keyOf } from './key-value.ts'
import type { State } from './state.ts'
import type { MvccStats, MvccWatcher, WatchBatch, WatchEvent, WatchRequest } from './store-port.ts'
import type { Version } from './version-table.ts'

type Watch = {
  readonly request: WatchRequest
  readonly end: ByteString
  readonly wake: () => void
  readonly compactRevisionAtStart: number
  /** No event before this revision is still to be queued or read. */
  nextRevision: number
  isSlow: boolean
  queue: WatchEvent[]
  queuedBytes: number
  /** How many changes of `missedRevision` were offered to it, and did not match. */
  misses: number
  missedRevision: number
}

const batchBytesMax = 2 ** 20
/** The events in all queues together. With thousands of watchers, each queue is shorter. */
const queuedEventsMax = 4_000_000

export class WatcherHub {
  readonly #changes = { puts: 0, deletes: 0 }
  readonly #all = new Set<Watch>()
  readonly #slow = new Set<Watch>()
  readonly #byKey = new SetMultimap<ByteString, Watch>()
  /** The watchers of ranges, by a prefix that all their keys have. A change looks up one prefix of each length in use. */
  readonly #byPrefix = new SetMultimap<ByteString, Watch>()
  readonly #prefixLengths = new Map<number, number>()
  #state: State

  constructor(state: State) {
    this.#state = state
    state.onChange = this.#onChange
  }

  get counts(): Pick<MvccStats, 'watchers' | 'slowWatchers' | 'puts' | 'deletes'> {
    return { watchers: this.#all.size, slowWatchers: this.#slow.size, ...this.#changes }
  }

  watch(request: WatchRequest, wake: () => void): MvccWatcher {
    const { revision, compactRevision } = this.#state
    const nextRevision = request.startRevision || revision + 1
    const watch: Watch = {
      request,
      end: endOf(request),
      wake,
      compactRevisionAtStart: compactRevision,
      nextRevision,
      isSlow: nextRevision <= revision,
      queue: [],
      queuedBytes: 0,
      misses: 0,
      missedRevision: 0,
    }
    this.#all.add(watch)
    if (watch.isSlow) this.#slow.add(watch)
    else this.#subscribe(watch)
    return {
      get isSynced() {
        return isSynced(watch)
      },
      take: () => this.#take(watch),
      close: () => this.#close(watch),
      [Symbol.dispose]: () => this.#close(watch),
    }
  }

  /** Continues all watchers on a later state. */
  skipTo(state: State): void {
    const nextRevision = this.#state.revision + 1
    this.#state = state
    state.onChange = this.#onChange
    for (const watch of this.#all)
      if (!watch.isSlow) this.#fallBehind(watch, Math.max(watch.nextRevision, nextRevision))
  }

  /** Drops the queues that have events before a revision, because those keep compacted memory from being freed. */
  dropQueuesBefore(revision: number): void {
    for (const watch of this.#all)
      if ((watch.queue[0]?.revision ?? revision) < revision) this.#fallBehind(watch, revision)
  }

  /** Makes a watcher read from the history: from its first queued event, or else from `revision`. */
  #fallBehind(watch: Watch, revision: number): void {
    const wasSynced = isSynced(watch)
    watch.nextRevision = watch.queue[0]?.revision ?? revision
    watch.isSlow = true
    watch.queue = []
    watch.queuedBytes = 0
    this.#unsubscribe(watch)
    this.#slow.add(watch)
    if (wasSynced) watch.wake()
  }

  #subscribe(watch: Watch): void {
    if (!watch.request.rangeEnd) this.#byKey.add(watch.request.key, watch)
    else {
      const prefix = prefixOf(watch)
      this.#byPrefix.add(prefix, watch)
      this.#prefixLengths.set(prefix.length, (this.#prefixLengths.get(prefix.length) ?? 0) + 1)
    }
  }

  #close(watch: Watch): void {
    if (!this.#all.delete(watch)) return
    watch.queue = []
    if (!this.#slow.delete(watch)) this.#unsubscribe(watch)
  }

  #unsubscribe(watch: Watch): void {
    if (!watch.request.rangeEnd) this.#byKey.delete(watch.request.key, watch)
    else {
      const prefix = prefixOf(watch)
      const left = (this.#prefixLengths.get(prefix.length) ?? 0) - 1
      this.#byPrefix.delete(prefix, watch)
      if (left > 0) this.#prefixLengths.set(prefix.length, left)
      else this.#prefixLengths.delete(prefix.length)
    }
  }

  readonly #onChange = (key: ByteString, version: Version): void => {
    const { table, revision, options } = this.#state
    const isDeletion = table.isDeletion(version)
    if (isDeletion) this.#changes.deletes += 1
    else this.#changes.puts += 1
    if (this.#all.size === 0) return
    const changesMax = Math.min(options.sliceChangesMax, queuedEventsMax / this.#all.size)
    // Made at most once without the previous value, and once with it.
    const events: (WatchEvent | undefined)[] = [undefined, undefined]
    const offer = (watch: Watch): void => {
      if (revision < watch.nextRevision || !matches(watch, key, isDeletion)) {
        watch.misses = watch.missedRevision === revision ? watch.misses + 1 : 1
        watch.missedRevision = revision
        if (watch.misses > changesMax) this.#fallBehind(watch, Math.max(watch.nextRevision, revision))
        return
      }
      if (watch.queue.length >= changesMax || watch.queuedBytes >= batchBytesMax) {
        this.#fallBehind(watch, revision)
        return
      }
      const variant = watch.request.prevKv ? 1 : 0
      const event = events[variant] ?? this.#eventOf(version, watch)
      events[variant] = event
      watch.queuedBytes += sizeOf(event)
      if (watch.queue.push(event) === 1) watch.wake()
    }
    for (const watch of this.#byKey.get(key)) offer(watch)
    for (const length of this.#prefixLengths.keys())
      if (length <= key.length) for (const watch of this.#byPrefix.get(key.slice(0, length))) offer(watch)
  }

  #take(watch: Watch): WatchBatch {
    if (watch.isSlow) return this.#readHistory(watch)
    const events = watch.queue
    watch.queue = []
    watch.queuedBytes = 0
    return { kind: 'events', events, revision: this.#state.revision }
  }

  #readHistory(watch: Watch): WatchBatch {
    const state = this.#state
    const { table, compactRevision, options } = state
    // Changes at the compacted revision have lost their previous values. Only a watcher that chose to start there gets them.
    const needsPrevious = watch.request.prevKv === true && compactRevision > watch.compactRevisionAtStart
    if (watch.nextRevision < compactRevision + Number(needsPrevious)) {
      this.#close(watch)
      return { kind: 'compacted', compactRevision }
    }
    const events: WatchEvent[] = []
    const start = state.positionOf(watch.nextRevision)
    let [revision, bytes] = [0, 0]
    for (let position = start; position < state.historyEnd; position++) {
      const version = state.changeAt(position)
      const isFull = position - start >= options.sliceChangesMax || bytes >= batchBytesMax
      if (isFull && table.revisionOf(version) > revision) {
        watch.nextRevision = revision + 1
        return { kind: 'events', events, revision }
      }
      revision = table.revisionOf(version)
      if (!matches(watch, keyOf(table.encodedOf(version), options.codec), table.isDeletion(version))) continue
      const event = this.#eventOf(version, watch)
      events.push(event)
      bytes += sizeOf(event)
    }
    watch.isSlow = false
    if (this.#slow.delete(watch)) this.#subscribe(watch)
    return { kind: 'events', events, revision: state.revision }
  }

  #eventOf(version: Version, { request }: Watch): WatchEvent {
    const { table, compactRevision } = this.#state
    const revision = table.revisionOf(version)
    // As in etcd, a put that creates its key has no previous value, even if the same transaction deleted one.
    const hasPrevious =
      request.prevKv && revision > compactRevision && this.#state.fieldsOf(version).createRevision !== revision
    const previous = hasPrevious ? table.visibleAt(version, revision - 1) : 0
    return {
      type: table.isDeletion(version) ? 'delete' : 'put',
      revision,
      kv: table.encodedOf(version),
      prevKv: previous === 0 ? undefined : table.encodedOf(previous),
    }
  }
}

const isSynced = (watch: Watch): boolean => !watch.isSlow && watch.queue.length === 0

const matches = ({ request, end }: Watch, key: ByteString, isDeletion: boolean): boolean =>
  !(isDeletion ? request.noDelete : request.noPut) && request.key <= key && key < end

const sizeOf = ({ kv, prevKv }: WatchEvent): number => kv.length + (prevKv?.length ?? 0)

/** Limited in length, so that watchers cannot make a change look up thousands of prefixes. */
function prefixOf({ request: { key, rangeEnd }, end }: Watch): ByteString {
  let length = 0
  if (rangeEnd === prefixRange(key).rangeEnd) length = key.length
  else while (length < key.length && key[length] === end[length]) length++
  return key.slice(0, Math.min(length, 128))
}
