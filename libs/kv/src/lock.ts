/** A distributed lock on any `Kv`. */
import { isClusterError } from '@cluster/prelude'
import { acquireLock } from './acquire-lock.ts'
import { invalidArgument, validateAbortSignal } from './arguments.ts'
import type { Key, Kv, Revision } from './kv.ts'
import { type LockSettings, parseLockKey } from './lock-key.ts'
import { createPollingAbortController, forwardAbort } from './polling-signal.ts'

/** The options of {@link withLock}. */
export type LockOptions = LockSettings & {
  /** Names the holder in the store and in `kv/locked`, for example by its host. Need not be unique. */
  readonly holder?: string | undefined
  /** How long to wait for another holder or for the store, in milliseconds. 0 tries once. Default: without limit. */
  readonly waitMs?: number | undefined
  /** Ends the wait. Once the work runs, it fires the work's signal; the lock is kept until the work has returned. */
  readonly signal?: AbortSignal | undefined
}

/** What the holder of a lock, or a leader, works with. */
export type HeldLock = {
  /**
   * The fencing token, which is above that of every earlier holder. Send it with each write to the protected resource,
   * and refuse a token there that is below the highest one seen.
   */
  readonly token: Revision
  /**
   * Fires before the key can expire, with a `kv/lock-lost` error as its reason, and at the release. `aborted` and
   * `throwIfAborted` check the clock, so they are right even before any timer has run after a pause of the process.
   */
  readonly signal: AbortSignal
}

/**
 * Waits for the lock at `key`, runs `work` while it renews the lock, and releases it when `work` has settled. It waits
 * through outages of the store. The lock is not reentrant, and waiters are not served in order.
 *
 * @returns the result of `work`, if the lock was held until then
 * @throws KvError `kv/lock-lost` if the lock ended before `work` did; `kv/locked` or the store's error after `waitMs`;
 * `kv/aborted`, `kv/closed`, `kv/refused`, `kv/invalid-key`, `kv/invalid-argument`. Any error of `work`, other than its abort.
 */
export async function withLock<Result>(
  kv: Kv,
  key: Key,
  options: LockOptions,
  work: (lock: HeldLock) => Result | Promise<Result>,
): Promise<Result> {
  const usage = 'call withLock(kv, key, options, work); options may be {}'
  if (typeof options === 'function') throw invalidArgument('options', options, 'an object before the work', usage)
  if (typeof work !== 'function') throw invalidArgument('work', work, 'a function', usage)
  const lockKey = parseLockKey(kv, key, options, ['holder', 'waitMs', 'signal'])
  const { holder = '', waitMs = Number.POSITIVE_INFINITY, signal } = options
  if (typeof holder !== 'string') throw invalidArgument('holder', holder, 'text')
  if (typeof waitMs !== 'number' || !(waitMs >= 0)) throw invalidArgument('waitMs', waitMs, 'milliseconds from 0 on')
  validateAbortSignal(signal)

  const lock = await acquireLock(lockKey, { value: holder, signal, waitMs })
  const working = createPollingAbortController(() => lock.signal.reason)
  forwardAbort(lock.signal, working)
  const unlink = forwardAbort(signal, working)
  try {
    lock.signal.throwIfAborted()
    const result = await work({ token: lock.token, signal: working.signal })
    lock.signal.throwIfAborted()
    return result
  } catch (error) {
    throw lock.signal.aborted && isAbortError(error) ? lock.signal.reason : error
  } finally {
    unlink()
    await lock.release()
  }
}

const isAbortError = (error: unknown): boolean =>
  error instanceof Error && (error.name === 'AbortError' || (isClusterError(error) && error.code.endsWith('/aborted')))
