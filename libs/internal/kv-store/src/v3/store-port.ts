/** The interface of the MVCC store. All calls are synchronous; long work is done in slices that the caller asks for. */
import type { ByteString, SyncHandle } from '@cluster/prelude'
import type {
  Alarm,
  KeyRange,
  LeaseId,
  MvccCommand,
  MvccOutcome,
  MvccRefusal,
  RangeRequest,
  TxnRequest,
} from './command.ts'
import type { EncodedKeyValue, KeyValue } from './key-value.ts'

/** The cluster time at which a command was proposed. */
export type CommandTime = { readonly timeMs: number }

/** A lease and its keys, in no particular order. Both change as commands are applied. */
export type Lease = {
  readonly id: LeaseId
  readonly ttlSeconds: number
  /** In cluster time. The store ends no lease by itself: the leader proposes `lease-revoke`. */
  readonly deadlineMs: number
  readonly keys: ReadonlySet<ByteString>
}

/** What to watch. */
export type WatchRequest = KeyRange & {
  /** The first revision to report. Absent or 0: the next one. */
  readonly startRevision?: number | undefined
  readonly prevKv?: boolean | undefined
  readonly noPut?: boolean | undefined
  readonly noDelete?: boolean | undefined
}

/** A change of one key. Synced watchers with the same `prevKv` get the same object, so its encoding can be cached. */
export type WatchEvent = {
  readonly type: 'put' | 'delete'
  readonly revision: number
  readonly kv: EncodedKeyValue
  /** Absent if it was not requested, if the key did not exist, or at the compacted revision. */
  readonly prevKv: EncodedKeyValue | undefined
}

/** What a watcher has for its client. */
export type WatchBatch =
  /** Whole revisions in order, possibly none. With them, every event up to `revision` has been returned. */
  | { readonly kind: 'events'; readonly events: readonly WatchEvent[]; readonly revision: number }
  /** The next events are no longer kept. The watcher is closed. */
  | { readonly kind: 'compacted'; readonly compactRevision: number }

/** A watcher queues a bounded number of events. If they are not taken in time, it reads them from the history later. */
export interface MvccWatcher extends SyncHandle {
  /** Whether every event up to the store's revision has been taken. While it is false, call `take` again. */
  readonly isSynced: boolean
  /** Returns the next events: about 1,000 or 1 MiB at most, unless one revision has more. */
  take(): WatchBatch
  /** Unregisters the watcher. */
  close(): void
}

/** Replaces a store's state with that of a snapshot. Both methods throw a `KvStoreError` for invalid input. */
export type MvccRestorer = {
  /** Reads the next part of the snapshot. Add the parts in the order in which they were produced. */
  add(part: Uint8Array): void
  /** The state is unchanged until this call. Open watchers then continue from the new history. */
  finish(): void
}

/** The content of another store, such as an etcd. Its revision is that of its last version, or the compacted one. */
export type MvccContent = {
  /** -1 if the store was never compacted. */
  readonly compactRevision: number
  /** Each gets its full TTL from the first leader. */
  readonly leases: Iterable<Pick<Lease, 'id' | 'ttlSeconds'>>
  /** By ascending `modRevision`. A deletion has the `version` 0. */
  readonly versions: Iterable<KeyValue>
}

/** The history as of one moment. Until `close`, later compactions free no memory. */
export type PinnedHistory = SyncHandle & {
  readonly revision: number
  /** -1 if the store was never compacted. */
  readonly compactRevision: number
  /** Does a slice of the sorting that `versions` and `leases` would otherwise do at once. */
  prepare(): 'done' | 'more'
  /** By ID, read as an unsigned number. Their keys and deadlines are the current ones. */
  leases(): readonly Lease[]
  /** As `MvccStore.versions`. */
  versions(): Iterable<EncodedKeyValue>
  /** Lets `reclaim` free what was compacted since. */
  close(): void
}

/** The numbers behind `Status` and the metrics. They are local: members reclaim memory at different times. */
export type MvccStats = {
  readonly keys: number
  /** The memory allocated for keys, history and leases (etcd's `dbSize`). */
  readonly sizeBytes: number
  /** The part of it that is in use, and counts toward the quota (`dbSizeInUse`). */
  readonly sizeInUseBytes: number
  readonly watchers: number
  /** Watchers that read from the history. */
  readonly slowWatchers: number
  /** The keys that commands have written, and deleted, since this store was created. */
  readonly puts: number
  readonly deletes: number
}

/** The state behind etcd's v3 API: keys with their history, leases and alarms. */
export interface MvccStore {
  /** 1 in a new store. */
  readonly revision: number
  /** The oldest revision that can be read; -1 if the store was never compacted. */
  readonly compactRevision: number
  readonly alarms: readonly Alarm[]
  readonly leases: ReadonlyMap<LeaseId, Lease>
  /** The size that counts toward the quota. */
  readonly sizeInUseBytes: number
  /** Counts the slow watchers, so it is not for every request. */
  readonly stats: MvccStats
  /** Applies a command that `validateCommand` has accepted. Never throws. */
  apply<Command extends MvccCommand>(command: Command, at: CommandTime): MvccOutcome<Command>
  /** Answers a valid request for which `isReadOnly` holds. To read a large range in slices, page it at one `revision`. */
  read<Request extends RangeRequest | TxnRequest>(request: Request): MvccOutcome<Request>
  /**
   * Registers a watcher. `wake` is called when `isSynced` turns false, in the middle of a command: it must only schedule
   * the `take`. A watcher that starts in the past is not synced at first, and is not woken for that.
   */
  watch(request: WatchRequest, wake: () => void): MvccWatcher
  /**
   * Frees a slice of the memory that compaction has made unreachable. Returns `'blocked'` while an older snapshot or hash
   * is being read.
   */
  reclaim(): 'done' | 'more' | 'blocked'
  /**
   * Computes a 32-bit hash of the history up to a revision (0: the current one), a slice for each `next`. Members with the same
   * `compactRevision` get the same value. Call `return` to abandon it.
   */
  hash(
    revision: number,
  ): Generator<void, { readonly kind: 'hash'; readonly hash: number; readonly compactRevision: number } | MvccRefusal>
  /**
   * The state as of the first `next`, in parts of about 256 KiB; commands may be applied meanwhile. Stores that applied the
   * same commands give the same bytes. A store that no command has changed has no parts. Format: docs/formats/mvcc.md.
   */
  snapshot(): Generator<Uint8Array, void>
  /** All versions that are not compacted, deletions too, by revision, as of the first `next`. */
  versions(): Iterable<EncodedKeyValue>
  /** Keeps the history as it is now, so that it can be read several times while commands are applied. */
  pinHistory(): PinnedHistory
  /** Replaces the state. @throws KvStoreError `kv-store/invalid-snapshot`; the state is then unchanged */
  load(content: MvccContent): void
  /**
   * Raises the revision without a change, and compacts there. It is for a store that was restored from a backup and has no
   * watchers yet: clients that have seen later revisions then read all keys again.
   */
  bumpRevision(by: number): void
  /** Begins to replace the state with that of a snapshot. */
  restore(): MvccRestorer
}
