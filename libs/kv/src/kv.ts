/**
 * The store interface that fleet and flannel use: a tree of text values with snapshot reads, conditional writes and
 * watches. `@cluster/kv-client` implements it for etcd.
 */
import type { Result, Text } from '@cluster/prelude'

/**
 * An absolute path of one or more non-empty parts: `/fleet/job/a.service/target`. No trailing slash.
 * A prefix names the same kind of path and stands for everything below it (and not for the key itself);
 * the prefix `/` is the whole store.
 */
export type Key = Text

/**
 * A position in the store's history. It increases with every write and is a safe integer. It is not branded, because
 * programs store revisions, and pass them between packages that each have a copy of this type.
 */
export type Revision = number

/** A key with its value, as of one read. */
export type KvEntry = {
  readonly key: Key
  readonly value: Text
  /** The revision of the last write to this key. */
  readonly revision: Revision
  /**
   * The revision that created the key; absent if it equals `revision`. In etcd v2 an unconditional write recreates the
   * key. Only reads set this field; watch events do not carry it.
   */
  readonly createdRevision?: Revision
  /** The remaining TTL at the time of the read, or for a leased key an upper bound; absent if the key does not expire. */
  readonly ttlSeconds?: number
}

/**
 * The entries below a prefix at one revision, in byte order of the keys. An empty list means that the prefix is empty,
 * never that a read failed.
 */
export type KvSnapshot = {
  readonly revision: Revision
  readonly entries: readonly KvEntry[]
}

/** A change that a watch reports. `revision` is that of the change; `expired` means that a TTL caused the deletion. */
export type KvEvent =
  | {
      readonly type: 'put'
      readonly key: Key
      readonly value: Text
      readonly revision: Revision
      readonly ttlSeconds?: number
    }
  | { readonly type: 'delete'; readonly key: Key; readonly revision: Revision; readonly expired: boolean }
  /** A subtree was deleted: `key` and everything below it. */
  | { readonly type: 'delete-prefix'; readonly key: Key; readonly revision: Revision; readonly expired: boolean }

/**
 * The condition of a write: the key is absent, is present, has this value, or was last written at this revision. If it
 * does not hold, the write changes nothing and returns a `Conflict`.
 */
export type Precondition =
  | { readonly kind: 'absent' }
  | { readonly kind: 'present' }
  | { readonly kind: 'value'; readonly value: Text }
  | { readonly kind: 'revision'; readonly revision: Revision }

/** The precondition failed, and nothing was written. `found` is the current entry, if the store reports it. */
export type Conflict = { readonly kind: 'conflict'; readonly key: Key; readonly found: KvEntry | undefined }

/** The options of `Kv.put`. Without `onlyIf`, the write is unconditional. */
export type PutOptions = {
  readonly onlyIf?: Precondition | undefined
  /** Whole seconds, at least 1, counted from the last put. Absent: the key does not expire. */
  readonly ttlSeconds?: number | undefined
  /**
   * Only renew the TTL; `onlyIf` must name the current value, or a revision at which the key had it. A store that
   * supports refreshes sends no watch event, so that heartbeats do not wake every watcher.
   */
  readonly isRefresh?: boolean | undefined
  /**
   * The key will be kept alive by refreshes with this TTL. kvd and fleetd's store then renew it in the leader's memory:
   * a refresh writes nothing and keeps the key's revision, and a read shows the full TTL. Default: `isRefresh`.
   */
  readonly isLeased?: boolean | undefined
  readonly signal?: AbortSignal | undefined
}

/** The options of `Kv.delete`. Without `onlyIf`, the deletion is unconditional. */
export type DeleteOptions = {
  readonly onlyIf?: Precondition | undefined
  readonly signal?: AbortSignal | undefined
}

/** The options for reading all keys below a prefix. */
export type RangeOptions = {
  /**
   * If the listing is too large to be read whole, read it with the text `(left out: too large)` in place of each value that
   * takes more than this many bytes as sent.
   * Only for readers that ignore invalid values. A store without a size limit omits nothing,
   * and neither does the client of etcd's v3 API, which reads in pages.
   */
  readonly omitValuesAboveBytes?: number | undefined
}

/** Stands for a value that was left out of a listing: see `RangeOptions`. */
export const omittedValue = '(left out: too large)'

/** The options of `Kv.watch`. */
export type WatchOptions = {
  /**
   * Selects the keys for which a delete event must report `expired` accurately. etcd v3 needs an extra request for each
   * such key, and reports all others as not expired. Default: all keys.
   */
  readonly needsExpiry?: ((key: Key) => boolean) | undefined
}

/**
 * A key-value store. A call with an invalid argument fails with `kv/invalid-argument` or `kv/invalid-key`, and does not
 * affect other calls. Once a store or client is closed, its watches end and its other calls fail with `kv/closed`.
 */
export interface Kv {
  /**
   * Everything below `prefix`, without the key `prefix` itself, as of one revision; a prefix that does not exist is empty.
   * The read is linearizable: it sees every write that was acknowledged before the call.
   *
   * @throws KvError `kv/unavailable`, `kv/timeout`, `kv/invalid-answer`, `kv/refused`, `kv/aborted`, `kv/closed`
   */
  range(prefix: Key, signal?: AbortSignal, options?: RangeOptions): Promise<KvSnapshot>

  /** One entry, as a linearizable read; `undefined` when the key does not exist. Throws the same errors as `range`. */
  get(key: Key, signal?: AbortSignal): Promise<KvEntry | undefined>

  /** Writes one value, creating missing parent directories. Throws as `range`, and `kv/invalid-key`. */
  put(key: Key, value: Text, options?: PutOptions): Promise<Result<Revision, Conflict>>

  /** Deletes one entry. A missing key gives a conflict with `found: undefined`. */
  delete(key: Key, options?: DeleteOptions): Promise<Result<Revision, Conflict>>

  /** Deletes `prefix` and everything below it. A missing prefix is not an error. */
  deletePrefix(prefix: Key, signal?: AbortSignal): Promise<Revision>

  /**
   * Yields the events below `prefix` after the given revision, in order, in batches that never split a revision. It
   * reconnects as long as some endpoint answers, and returns when the signal aborts. The prefix is a directory: writes
   * to the key `prefix` itself are not reported, so to watch one key, watch its parent.
   * Deleting the prefix or one of its ancestors gives a `delete-prefix` event for the prefix. Stores without
   * directories report each key instead.
   * @throws KvError `kv/compacted` if the history is gone: read again, and watch from the new revision
   * @throws KvError as `range` if no endpoint answers: no event was lost, so watch again from the last one
   */
  watch(prefix: Key, after: Revision, signal: AbortSignal, options?: WatchOptions): AsyncIterable<readonly KvEvent[]>
}
