/**
 * A mutable map with cheap immutable snapshots. A snapshot is a shared base map plus an overlay of recent changes. The
 * overlay is merged when it reaches about the square root of the map's size.
 */

/** The overlay is never merged below this size. */
const changesMin = 64

/** Creates an empty map. Its values are never `undefined`. */
export function createSnapshotMap<K, V>() {
  /** The base map. It is modified in place until a snapshot shares it; later changes go into the overlay. */
  let base = new Map<K, V>()
  /** `undefined` is the tombstone of a deleted key. */
  let overlay = new Map<K, V | undefined>()
  let size = 0
  let isBaseShared = false
  let snapshot: ReadonlyMap<K, V> | undefined

  const get = (key: K): V | undefined => (overlay.has(key) ? overlay.get(key) : base.get(key))

  /** Sets a key, or deletes it for `undefined`. */
  const set = (key: K, value: V | undefined): void => {
    const wasPresent = get(key) !== undefined
    if (value === undefined && !wasPresent) return
    size += Number(value !== undefined) - Number(wasPresent)
    if (!isBaseShared) {
      setOrDelete(base, key, value)
      return
    }
    if (snapshot !== undefined) overlay = new Map(overlay)
    snapshot = undefined
    overlay.set(key, value)
    if (overlay.size < changesMin || overlay.size * overlay.size < base.size) return
    base = new Map(base)
    for (const [each, changed] of overlay) setOrDelete(base, each, changed)
    overlay = new Map()
    isBaseShared = false
  }

  return {
    get,
    set,
    delete: (key: K): void => set(key, undefined),
    /** An immutable snapshot of the current contents. */
    snapshot(): ReadonlyMap<K, V> {
      isBaseShared = true
      snapshot ??= overlay.size === 0 ? base : layered(base, overlay, size)
      return snapshot
    },
  }
}

/** Sets a key of a map, or deletes it for `undefined`. */
export function setOrDelete<K, V>(map: Map<K, V>, key: K, value: V | undefined): void {
  if (value === undefined) map.delete(key)
  else map.set(key, value)
}

/** The entries of a map in the order of their keys. */
export const sortedByKey = <Value>(entries: Iterable<readonly [string, Value]>) =>
  [...entries].sort(([one], [other]) => (one < other ? -1 : 1))

/** A read-only map of a base and an overlay, both immutable. */
function layered<K, V>(base: ReadonlyMap<K, V>, overlay: ReadonlyMap<K, V | undefined>, size: number) {
  const get = (key: K): V | undefined => (overlay.has(key) ? overlay.get(key) : base.get(key))
  function* entries(): Generator<[K, V], undefined> {
    for (const [key, before] of base) {
      const value = overlay.has(key) ? overlay.get(key) : before
      if (value !== undefined) yield [key, value]
    }
    for (const [key, value] of overlay) if (value !== undefined && !base.has(key)) yield [key, value]
  }
  function* keys(): Generator<K, undefined> {
    for (const [key] of entries()) yield key
  }
  function* values(): Generator<V, undefined> {
    for (const [, value] of entries()) yield value
  }
  const map: ReadonlyMap<K, V> = {
    size,
    get,
    has: (key) => get(key) !== undefined,
    entries,
    keys,
    values,
    [Symbol.iterator]: entries,
    forEach(callback) {
      for (const [key, value] of entries()) callback(value, key, map)
    },
  }
  return map
}
