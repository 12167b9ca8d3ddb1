/**
 * The public interfaces of the log and its snapshots. The log is synchronous and meant for a dedicated thread.
 * Snapshots are asynchronous, so that writing a large one never delays a flush.
 */
import type { SyncHandle } from '@cluster/prelude'

/** One entry of the replicated log. `data` is opaque to this library. */
export type LogEntry = {
  readonly index: number
  readonly term: number
  /** A type tag from 0 to 255, defined by the caller. */
  readonly kind: number
  readonly data: Uint8Array
}

/** The Raft state that must survive a restart: the current term, the vote in that term, and the commit index. */
export type HardState = { readonly term: number; readonly votedFor: string | undefined; readonly commit: number }

/** The cluster and member that own a log, fixed at creation: hex IDs, and caller-defined data in `extra`. */
export type LogIdentity = { readonly clusterId: string; readonly memberId: string; readonly extra: string }

/** The state that `openLog` recovered. A new log has no entries, no snapshot and term 0. */
export type RecoveredLogState = {
  readonly identity: LogIdentity
  readonly isFresh: boolean
  readonly hardState: HardState
  /** The newest snapshot that verifies, undefined for none. Its content is read through `openSnapshots`. */
  readonly snapshot: { readonly index: number; readonly term: number } | undefined
  /** Entries after the snapshot, in order, read while iterating. Can be iterated once, before the first append. */
  readonly entries: Iterable<LogEntry>
  /** A message for each repair, such as a torn tail that was set aside or a damaged snapshot that was renamed. */
  readonly warnings: readonly string[]
}

/** An open write-ahead log, from `openLog`. Its methods block, so call them from a dedicated thread. */
export interface Log extends SyncHandle {
  readonly lastIndex: number
  /**
   * Writes entries and a changed hard state as one batch, which is durable after `sync`. The entries continue the log
   * or overwrite its tail; `data` may be reused after the call. An invalid entry or hard state throws `InvariantError`;
   * nothing is written then, and the log stays usable.
   *
   * @throws WalError `wal/no-space` before anything is written (`hasRoom` tells when to retry). Every other failure is
   *   `wal/broken` and permanent: the process must exit.
   */
  append(batch: { readonly entries: readonly LogEntry[]; readonly hardState?: HardState }): void
  /**
   * Calls fdatasync if anything was appended since the last call. Throws like `append`, and `wal/broken` from one second
   * after the current segment's file was deleted or replaced.
   */
  sync(): void
  /**
   * Whether there is room for client writes (free space ≥ 2 segments + one snapshot's size). Cheap; asks the disk at most
   * once a second, and then throws `wal/broken` if the current segment's file was deleted or replaced.
   */
  hasRoom(): boolean
  /**
   * Records that a snapshot is durable, and recycles the segments that only hold entries up to `keepAfterIndex` (at
   * most the snapshot's index).
   */
  release(snapshot: { readonly index: number; readonly term: number }, keepAfterIndex: number): void
  /**
   * Idle-time maintenance: preallocates part of the next segment, and writes a record that marks all earlier ones as
   * synced. Returns true if work remains.
   */
  maintain(): boolean
  /** Writes the clean-shutdown record, syncs the log and releases the directory lock. */
  close(): void
}

/** A snapshot that is being written. It is invisible until `commit`; finish it with `commit` or `abort`. */
export interface SnapshotWriter {
  /** Appends one part. `Snapshots.read` yields the parts in the same order. */
  write(part: Uint8Array): Promise<void>
  /** Makes the snapshot durable (fsync, rename, directory fsync), then deletes old ones beyond the retention count. */
  commit(): Promise<void>
  /** Deletes the unfinished file. */
  abort(): Promise<void>
}

/** The snapshot files of a data directory, from `openSnapshots`. Failures are thrown as `WalError`. */
export interface Snapshots {
  /** Begins the snapshot of the state as of this log entry. */
  create(at: { readonly index: number; readonly term: number }): Promise<SnapshotWriter>
  /**
   * Reads the parts of a snapshot. `first` (the default) verifies the whole file before yielding anything. `along`
   * verifies each part as it is read and the total at the end; use it if the caller discards everything on an error, as
   * at startup, where `openLog` has already verified the file.
   */
  read(
    at: { readonly index: number; readonly term: number },
    options?: { readonly verify?: 'first' | 'along' },
  ): AsyncIterable<Uint8Array>
  /** Lists the stored snapshots, newest first. */
  list(): Promise<readonly { readonly index: number; readonly term: number; readonly sizeBytes: number }[]>
}
