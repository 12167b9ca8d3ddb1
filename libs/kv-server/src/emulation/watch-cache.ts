/** One watch of a whole store, shared among any number of watchers, as in the watch cache of Kubernetes. */
import { type FollowOptions, follow, type Key, type Kv, type KvEntry, type KvEvent, type Revision } from '@cluster/kv'
import { ancestorKeys, isKeyUnderPrefix } from '@cluster/kv/internal'
import { getOrCreate, SetMultimap } from '@cluster/prelude'

/** Receives the next events of one revision or more. It gets none if the cache has lost its watch. */
type Watcher = (events: readonly KvEvent[]) => void

export type WatchCache = ReturnType<typeof createWatchCache>

/** The history keeps this many events, and this many characters of their values. A watcher that is older reads again. */
const historyLimits = { eventsMax: 10_000, lengthMax: 32 * 2 ** 20 }

const lengthOf = (event: KvEvent): number => (event.type === 'put' ? event.value.length : 0)

/** The key and its ancestors, with the root. */
const pathsTo = (key: Key): readonly Key[] => ['/', ...ancestorKeys(key), key]

/** Creates an empty cache. `run` fills it. */
export function createWatchCache(kv: Kv) {
  let entries: ReadonlyMap<Key, KvEntry> = new Map()
  /** The revision of the content; `undefined` while the store is not being watched. */
  let revision: Revision | undefined
  /** The history has every event after this revision. */
  let compacted = 0
  let [history, historyLength] = [[] as KvEvent[], 0]
  const watchers = new SetMultimap<Key, Watcher>()
  const waiting = new Set<Watcher>()
  /** The names in each directory. */
  const directories = new Map<Key, Set<string>>()
  const listeners = new Set<(events: readonly KvEvent[]) => void>()

  function index(key: Key): void {
    const paths = pathsTo(key)
    for (let depth = paths.length - 1; depth > 0; depth--) {
      const [parent = '/', path = ''] = [paths[depth - 1], paths[depth]]
      const [names, name] = [getOrCreate(directories, parent, () => new Set()), path.slice(path.lastIndexOf('/') + 1)]
      if (entries.has(path) || directories.has(path)) names.add(name)
      else names.delete(name)
      if (names.size === 0) directories.delete(parent)
    }
  }

  function reset(next: Revision | undefined): void {
    ;[revision, compacted, history, historyLength] = [next, next ?? 0, [], 0]
    for (const watcher of [...waiting]) watcher([])
  }

  function trimHistory(): void {
    const { eventsMax, lengthMax } = historyLimits
    if (history.length <= 2 * eventsMax && historyLength <= 2 * lengthMax) return
    let count = 0
    for (const event of history) {
      const fits = history.length - count <= eventsMax && historyLength <= lengthMax
      // A revision stays or goes as a whole.
      if (fits && event.revision > compacted) break
      ;[compacted, historyLength, count] = [event.revision, historyLength - lengthOf(event), count + 1]
    }
    history = history.slice(count)
  }

  function publish(events: readonly KvEvent[]): void {
    const woken = new Map<Watcher, KvEvent[]>()
    for (const event of events) {
      history.push(event)
      historyLength += lengthOf(event)
      for (const path of pathsTo(event.key))
        for (const watcher of watchers.get(path)) getOrCreate(woken, watcher, () => []).push(event)
    }
    trimHistory()
    for (const [watcher, own] of woken) watcher(own)
  }

  return {
    /** The revision of the content; `undefined` while the store is not being watched. */
    revision: () => revision,
    /** The last known entry of a key. It stays during an outage. */
    entryAt: (key: Key): KvEntry | undefined => entries.get(key),
    /** The names in a directory; `undefined` if no key is below it. */
    childrenAt(key: Key): readonly string[] | undefined {
      const names = directories.get(key)
      return names && [...names]
    },
    isDirectory: (key: Key): boolean => directories.has(key),
    /** The events of a key and of those below it, after a revision; `undefined` if the history begins later. */
    eventsAfter(key: Key, after: Revision): readonly KvEvent[] | undefined {
      if (after < compacted) return undefined
      const later = history.slice(history.findLastIndex((event) => event.revision <= after) + 1)
      return later.filter((event) => event.key === key || isKeyUnderPrefix(key, event.key))
    },
    /** Calls the watcher with each batch of events of a key and of those below it. Returns the function that ends that. */
    subscribe(key: Key, watcher: Watcher): () => void {
      watchers.add(key, watcher)
      waiting.add(watcher)
      return () => {
        watchers.delete(key, watcher)
        waiting.delete(watcher)
      }
    },
    /** Calls the listener after each change of the content, with no events after a full read. */
    onChange: (listener: (events: readonly KvEvent[]) => void): void => void listeners.add(listener),
    /** Follows the store until the signal fires. */
    async run(options: FollowOptions): Promise<void> {
      let batch: readonly KvEvent[] = []
      // `follow` yields a view right after each batch, but not the events themselves.
      const watch: Kv['watch'] = async function* (...watched) {
        for await (batch of kv.watch(...watched)) yield batch
      }
      for await (const update of follow({ ...kv, watch }, '/', options)) {
        if (update.kind === 'unavailable') {
          reset(undefined)
          continue
        }
        const events = update.resync ? [] : batch.filter((event) => event.revision > (revision ?? 0))
        entries = update.entries
        for (const key of update.changedKeys) index(key)
        if (update.resync) reset(update.revision)
        revision = update.revision
        publish(events)
        for (const listener of listeners) listener(events)
      }
      reset(undefined)
    },
  }
}
