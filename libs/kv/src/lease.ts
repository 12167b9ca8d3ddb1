/**
 * One holder's claim on a key with a TTL: the conditional writes, the fencing token, and the local deadline. It starts
 * no timer and no watch. Locks and elections add those; fleet's engine calls it from its own loop.
 */
import { type Clock, createHandle, type Handle, systemClock } from '@cluster/prelude'
import { KvError } from './errors.ts'
import type { Key, Kv, Precondition, Revision } from './kv.ts'
import { createPollingAbortController } from './polling-signal.ts'

/** The fraction of the TTL for which a holder relies on a write. The rest covers clock drift and the time to stop. */
const validFraction = 0.8

/** The options of {@link tryAcquireLease}. */
export type LeaseOptions = {
  /** Whole seconds, at least 1, for which the store keeps the key after each write. */
  readonly ttlSeconds: number
  /** A longer TTL for the first write only. It does not extend the local deadline. */
  readonly initialTtlSeconds?: number | undefined
  /** Takes the key over if it is still at this revision. Default: the key must be absent. */
  readonly replacing?: Revision | undefined
  /**
   * No other write ever has this value. Renewals then compare the value, and can be repeated after a
   * timeout. Otherwise they compare the revision, and the renewal after one that timed out may lose the lease.
   */
  readonly isValueUnique?: boolean | undefined
  /** Default: the system clock. Only its monotonic time is used. */
  readonly clock?: Clock | undefined
  /** Cancels the first write. */
  readonly signal?: AbortSignal | undefined
}

/**
 * A lease that was acquired. Once its signal has fired, it is never held again. `close` fires the signal, then deletes
 * the key unless it has another holder; it rejects with the store's `KvError`.
 */
export type Lease = Handle<[signal?: AbortSignal]> & {
  /** The fencing token: the revision of the first write, which is above the token of every earlier holder. */
  readonly token: Revision
  /**
   * Fires when the lease is lost (`kv/lock-lost`) or released. Reading `aborted` or `reason`, or calling
   * `throwIfAborted`, checks the deadline first; without such a call, the deadline alone sends no event.
   */
  readonly signal: AbortSignal
  /** The revision of the last confirmed write. */
  readonly revision: () => Revision
  /** Milliseconds since the last confirmed write was sent. */
  readonly ageMs: () => number
  /** Milliseconds until the deadline, which is at 80 % of the TTL; 0 once the signal has fired. */
  readonly remainingMs: () => number
  /**
   * Moves the deadline, unless it has passed. Resolves to false if the key is gone or has another holder.
   * A renewal is a refresh, which sends no watch event; `wakesWatchers` makes it an ordinary write.
   * @throws KvError of the store; the old deadline then still applies
   */
  readonly renew: (signal?: AbortSignal, options?: { readonly wakesWatchers?: boolean }) => Promise<boolean>
}

/**
 * Makes one attempt to acquire `key`, for programs that watch and renew in a loop of their own. Others use `withLock` or
 * `createElection`.
 *
 * @returns `undefined` if the key has another holder. After a slow answer, the lease's signal may have fired already.
 * @throws KvError of the store; after `kv/timeout`, the key may have been written
 */
export async function tryAcquireLease(
  kv: Kv,
  key: Key,
  value: string,
  options: LeaseOptions,
): Promise<Lease | undefined> {
  const { ttlSeconds, initialTtlSeconds = ttlSeconds, replacing, isValueUnique = false, clock = systemClock } = options
  const validMs = validFraction * ttlSeconds * 1000
  // The deadline counts from before the request, because the store cannot have started the TTL earlier.
  let sentMs = clock.monotonicMs()
  const onlyIf: Precondition = replacing === undefined ? { kind: 'absent' } : { kind: 'revision', revision: replacing }
  const first = await kv.put(key, value, {
    onlyIf,
    ttlSeconds: initialTtlSeconds,
    isLeased: true,
    signal: options.signal,
  })
  if (!first.ok) return undefined
  let revision = first.value
  let lastFailure: unknown

  const ageMs = (): number => clock.monotonicMs() - sentMs
  const isOurs = (): Precondition => (isValueUnique ? { kind: 'value', value } : { kind: 'revision', revision })
  const held = createPollingAbortController(() => {
    if (ageMs() < validMs) return undefined
    return new KvError('kv/lock-lost', `the lock ${key} was not renewed within ${validMs} ms, and may expire`, {
      hint: 'check the store; if this process pauses or blocks for that long, raise ttlSeconds',
      cause: lastFailure,
    })
  })

  return {
    token: first.value,
    signal: held.signal,
    revision: () => revision,
    ageMs,
    remainingMs: () => (held.signal.aborted ? 0 : Math.max(0, validMs - ageMs())),
    async renew(signal, { wakesWatchers = false } = {}) {
      const askedMs = clock.monotonicMs()
      const outcome = await kv
        .put(key, value, { onlyIf: isOurs(), ttlSeconds, isRefresh: !wakesWatchers, signal })
        .catch((error: unknown) => {
          lastFailure = error
          throw error
        })
      if (!outcome.ok) {
        const hint = 'another client may hold it now: stop the work that it protects'
        held.abort(new KvError('kv/lock-lost', `the lock ${key} has expired, or was deleted or overwritten`, { hint }))
        return false
      }
      revision = outcome.value
      lastFailure = undefined
      if (!held.signal.aborted) sentMs = Math.max(sentMs, askedMs)
      return true
    },
    ...createHandle(async (signal?: AbortSignal) => {
      // The signal fires first, because the next holder may start before the answer to the delete arrives.
      held.abort(new KvError('kv/aborted', `the lock ${key} was released`))
      await kv.delete(key, { onlyIf: isOurs(), signal })
    }),
  }
}
