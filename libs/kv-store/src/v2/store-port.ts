/**
 * The store as its users see it. Made by `createStore` (empty) or `restoreStore` (from a snapshot). Synchronous; what
 * could take longer than a few milliseconds is handed out in slices that the caller spreads over turns.
 */
import type { ByteString } from '@cluster/prelude'
import type { Command, DeadlineMs, StorePath, StoreRefusal } from './command.ts'
import type { StoreEvent, StoreNode } from './event.ts'

/** Where in the log a command stands, and when it was proposed. */
export type AppliedAt = { readonly index: number; readonly timeMs: number }

export type ReadOptions = { readonly isRecursive: boolean; readonly isSorted: boolean }

/** A node of a listing. Siblings come one after the other, what is in a directory right after it. */
export type ListedNode = StoreNode & {
  /** Empty for the node that was asked for, which comes first. */
  readonly name: ByteString
  /** As `isPlain` of the value. */
  readonly isNamePlain: boolean
  /** 0: the node that was asked for. */
  readonly depth: number
  /** Bytes of its value that are still to come, as `ListedPart`: all of a long one. */
  readonly bytesLeft: number
}

/** The next piece of the value of the node before it. */
export type ListedPart = { readonly more: ByteString; readonly bytesLeft: number }

/**
 * What there is to say of a directory or of a file with a long value, as of the index of the read whatever is applied
 * meanwhile.
 */
export interface Listing {
  readonly kind: 'listing'
  readonly index: number
  readonly isDirectory: boolean
  /** True: `next` has given everything. */
  readonly isComplete: boolean
  /**
   * A few milliseconds of work; may be empty: it was sorting. The first call belongs into the turn of the read. Go on until
   * `isComplete`, or give it up with `close`.
   */
  next(): readonly (ListedNode | ListedPart)[]
  close(): void
}

/** What was found by a read. */
export type Reading =
  | { readonly kind: 'file'; readonly index: number; readonly node: StoreNode }
  | Listing
  | StoreRefusal

/** What came of a command: `get` gives a reading, `sync` the index after it, everything else its event. */
export type Outcome =
  | { readonly kind: 'changed'; readonly event: StoreEvent }
  | { readonly kind: 'synced'; readonly index: number }
  | Reading

export type WatchOptions = {
  readonly isRecursive: boolean
  /** Stay after the first event. */
  readonly isStream: boolean
  /** waitIndex; 0: from now on. */
  readonly fromIndex: number
}

/**
 * A registered watcher. The store fills its queue while it applies; the owner empties it. `wake` is called at most once
 * until the queue has been taken.
 */
export interface Watcher {
  /** X-Etcd-Index of the answer: the index when the watch began. */
  readonly startIndex: number
  /** Events not yet taken, oldest first; the queue is then empty. */
  take(): readonly StoreEvent[]
  /** True once no further event will come: a single event was delivered, or the reader fell 100 events behind. */
  readonly isOver: boolean
  /** Whether it is over because the reader fell too far behind. */
  readonly isOverrun: boolean
  close(): void
}

export type Watching = { readonly kind: 'watching'; readonly watcher: Watcher } | StoreRefusal

export interface Store {
  /** The store index: X-Etcd-Index. */
  readonly index: number
  /** How many nodes there are, directories included. */
  readonly nodeCount: number
  apply(command: Command, at: AppliedAt): Outcome
  read(path: StorePath, options: ReadOptions): Reading
  /** For the server's own use (auth, membership): the value of a file, undefined when there is none. Not counted in the stats. */
  valueOf(path: StorePath): ByteString | undefined
  /** When the node ends; undefined: never, or it is not there. Not counted. */
  deadlineOf(path: StorePath): DeadlineMs
  /** For the server's own use: names of the children (hidden ones too) in byte order, undefined when it is no directory. Not counted. */
  childrenOf(path: StorePath): readonly ByteString[] | undefined
  /** `wake` may be called before `watch` returns only for a hit in the history. */
  watch(path: StorePath, options: WatchOptions, wake: (watcher: Watcher) => void): Watching
  /**
   * The earliest deadline there is; undefined: nothing has one. The owner proposes a `sync` when it has passed, and looks
   * again after it: one sync ends 1,000 nodes at most.
   */
  readonly nextDeadlineMs: number | undefined
  readonly stats: StoreStats
  /** Adds to a counter of the stats for reads that bypass `read` (the auth flag, docs/rules/etcd-v2.md §3.2). */
  countRead(isFound: boolean): void
  /**
   * Everything there is, as of this moment, in parts that are made while the store goes on: each call does a few
   * milliseconds of work. Format: docs/formats/keyspace.md.
   */
  snapshot(): SnapshotParts
  /** As `snapshot`, to be hashed: stores of one `snapshotVersion` that have applied the same commands give the same bytes. */
  content(): SnapshotParts
  /**
   * Goes on as `later`, a state of the same tree that was restored from a snapshot; `later` must not be used any more.
   * Open watches have missed what is between: they end as overrun.
   */
  skipTo(later: Store): void
}

export interface SnapshotParts {
  /**
   * The next part, at most 256 KiB; `undefined`: that was all. All parts lie in the same memory: one is gone when the
   * next is asked for.
   */
  next(): Uint8Array | undefined
  close(): void
}

/** The counters of `/v2/stats/store`, by their names there. */
export type StoreStats = {
  readonly getsSuccess: number
  readonly getsFail: number
  readonly setsSuccess: number
  readonly setsFail: number
  readonly deleteSuccess: number
  readonly deleteFail: number
  readonly updateSuccess: number
  readonly updateFail: number
  readonly createSuccess: number
  readonly createFail: number
  readonly compareAndSwapSuccess: number
  readonly compareAndSwapFail: number
  readonly compareAndDeleteSuccess: number
  readonly compareAndDeleteFail: number
  readonly expireCount: number
  readonly watchers: number
}
