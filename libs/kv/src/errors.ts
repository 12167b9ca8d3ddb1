import { ClusterError, isClusterError } from '@cluster/prelude'

/** The errors of a `Kv`. For a write, the code also says whether it may have been applied. */
export type KvErrorCode =
  /** No endpoint was reachable and able to serve. Nothing was written. */
  | 'kv/unavailable'
  /** The store or client was closed, or has failed for good, so a retry cannot succeed. Nothing was written. */
  | 'kv/closed'
  /** The request was sent, but it timed out or the connection was lost. A write may or may not have happened. */
  | 'kv/timeout'
  /** The response is not valid for this kind of store. A write may or may not have happened. */
  | 'kv/invalid-answer'
  /** The store rejected the request: permissions, quota, size, or a read-only member. Nothing was written. */
  | 'kv/refused'
  /** The key is not a valid path, is a directory, or has a value as an ancestor. Nothing was written. */
  | 'kv/invalid-key'
  /** An argument has the wrong type or is out of range; the message names it. No request was sent. */
  | 'kv/invalid-argument'
  /** The store no longer has the history from the requested revision. */
  | 'kv/compacted'
  /** The caller's signal cancelled a request or a wait, or a lock was released. A write may or may not have happened. */
  | 'kv/aborted'
  /** Another client held the lock until `waitMs` had passed. The work was not started. */
  | 'kv/locked'
  /** A lock or a leadership ended before its holder released it. Another client may hold it now. */
  | 'kv/lock-lost'

/** An error of any `Kv` adapter. Recognise it with `isKvError` and by its `code`; `hint` says what to do. */
export class KvError extends ClusterError<KvErrorCode> {
  override readonly name = 'KvError'

  /** Each package that throws this error has its own copy of the class, so `instanceof` goes by the code. */
  static override [Symbol.hasInstance](error: unknown): boolean {
    return isKvError(error)
  }
}

/** Whether `error` is a `KvError`, from whichever store. Never throws. */
export const isKvError = (error: unknown): error is KvError => isClusterError(error) && error.code.startsWith('kv/')

/** Marks a `kv/refused` whose cause is that the whole store is full, and not the request or a quota of its caller. */
export const asStoreFull = (error: KvError): KvError => Object.assign(error, { isStoreFull: true })

/** Whether a write was refused because the store is full. Such a store still renews leases and deletes keys. */
export const isStoreFullError = (error: unknown): boolean => isKvError(error) && 'isStoreFull' in error

/** The error of a `Kv` call whose signal fired. */
export const abortedError = (cause?: unknown): KvError =>
  new KvError('kv/aborted', 'the caller gave up the request', { cause })

/** The error of a `Kv` call after `close`. */
export const closedError = (): KvError =>
  new KvError('kv/closed', 'the store has been closed', { hint: 'close it after its last use, or open it again' })

/** The error for a put below a key that is a value and not a directory, such as `/a/b` when `/a` has a value. */
export const ancestorIsValueError = (key: string, ancestor: string): KvError =>
  new KvError('kv/invalid-key', `key ${key} leads through the value ${ancestor}`, {
    hint: 'choose another key, or remove that value',
  })

/** The error for a put of a key that has keys below it. */
export const keyIsDirectoryError = (key: string): KvError =>
  new KvError('kv/invalid-key', `key ${key} names a directory`, { hint: 'choose another key, or remove the directory' })
