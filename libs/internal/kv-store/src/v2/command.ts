/**
 * The operations on the tree, as stored in the Raft log. They are already validated and carry absolute times, so
 * applying them is deterministic (docs/rules/etcd-v2.md §1.5, §1.6).
 */
import type { ByteString } from '@cluster/prelude'

/**
 * A cleaned absolute path in the whole store: `/0/…` membership, `/1/…` keys, `/2/…` auth. `/1` is what clients call
 * the root. Never a trailing slash, never an empty part, `.` or `..`.
 */
export type StorePath = ByteString

/**
 * When a node expires: Unix time in (fractional) milliseconds, by the clock of the member that received the request.
 * `undefined` means never. `ttlToDeadlineMs` computes it from a request's TTL (docs/rules/etcd-v2.md §1.7).
 */
export type DeadlineMs = number | undefined

/**
 * The `prevValue` and `prevIndex` conditions. Undefined, an empty value and index 0 all mean "no condition". An index
 * above 2⁵³ is a bigint: no node can match it, but the error message quotes it.
 */
export type CompareCondition = { readonly value: ByteString | undefined; readonly index: number | bigint | undefined }

/** A change to the tree, as it is written to the log. Deadlines are absolute, so every member gets the same result. */
export type StoreCommand =
  | {
      readonly kind: 'set'
      readonly path: StorePath
      readonly value: ByteString
      readonly isDirectory: boolean
      readonly deadlineMs: DeadlineMs
      /** `refresh=true`: keeps the value, sets only the new deadline, and does not notify watchers. */
      readonly isRefresh: boolean
    }
  | {
      readonly kind: 'create'
      readonly path: StorePath
      readonly value: ByteString
      readonly isDirectory: boolean
      readonly deadlineMs: DeadlineMs
    }
  | {
      /** POST: creates a child whose name is the index of this change. */
      readonly kind: 'create-in-order'
      readonly path: StorePath
      readonly value: ByteString
      readonly isDirectory: boolean
      readonly deadlineMs: DeadlineMs
    }
  | {
      readonly kind: 'update'
      readonly path: StorePath
      readonly value: ByteString
      readonly deadlineMs: DeadlineMs
      readonly isRefresh: boolean
    }
  | {
      readonly kind: 'compare-and-swap'
      readonly path: StorePath
      readonly value: ByteString
      readonly compare: CompareCondition
      readonly deadlineMs: DeadlineMs
      readonly isRefresh: boolean
    }
  | {
      readonly kind: 'delete'
      readonly path: StorePath
      readonly isDirectory: boolean
      readonly isRecursive: boolean
    }
  | { readonly kind: 'compare-and-delete'; readonly path: StorePath; readonly compare: CompareCondition }
  /** `quorum=true`: a linearizable read. It does not advance the store index. */
  | { readonly kind: 'get'; readonly path: StorePath; readonly isRecursive: boolean; readonly isSorted: boolean }
  /** Expires up to 1,000 nodes that are due at `timeMs`, earliest first. Each expiry advances the store index. */
  | { readonly kind: 'sync'; readonly timeMs: number }

/** An etcd v2 error in response to a command or read, such as "key not found". */
export type StoreErrorResult = {
  readonly kind: 'refused'
  readonly code: StoreErrorCode
  /** etcd's `cause` field, possibly empty. Paths in it have no `/1` prefix. */
  readonly cause: ByteString
  /** The store index at the time of the error (etcd's `index` field). */
  readonly index: number
}

/** The etcd v2 error codes that the store produces (docs/rules/etcd-v2.md §1.10). */
export type StoreErrorCode = 100 | 101 | 102 | 104 | 105 | 107 | 108 | 401
