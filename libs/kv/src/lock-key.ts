/** The key of a lock or an election: its options, the format of its value, and the watch on it. */
import {
  type Clock,
  jitteredBackoffMs,
  type Logger,
  type Random,
  silentLogger,
  systemClock,
  systemRandom,
} from '@cluster/prelude'
import { argumentChecker, parsePutOptions, portRules, refuseUnknownOptions, validateKv } from './arguments.ts'
import { isKvError, KvError } from './errors.ts'
import { ancestorKeys, isKeyUnderPrefix } from './key.ts'
import type { Key, Kv } from './kv.ts'
import { forwardAbort } from './polling-signal.ts'

/** The settings that locks and elections share. */
export type LockSettings = {
  /**
   * Whole seconds, at least 1, after which the key of a dead holder expires. Default 10. A holder renews it after a
   * quarter of this time, and its signal fires after 80 % without a renewal.
   */
  readonly ttlSeconds?: number | undefined
  /** Default: the system clock. Only its monotonic time is used. */
  readonly clock?: Clock | undefined
  /** The jitter of retry delays. Default: the system's random source. */
  readonly random?: Random | undefined
  /** Gets a warning for each outage of the store, and for a release that fails. */
  readonly log?: Logger | undefined
}

export type LockKey = {
  readonly kv: Kv
  readonly key: Key
  readonly ttlSeconds: number
  readonly clock: Clock
  readonly random: Random
  readonly log: Logger
}

/** @throws KvError `kv/invalid-key`, `kv/invalid-argument` */
export function parseLockKey(kv: Kv, key: Key, settings: LockSettings, otherOptions: readonly string[]): LockKey {
  validateKv(kv)
  refuseUnknownOptions(settings, ['ttlSeconds', ...otherOptions, 'clock', 'random', 'log'])
  argumentChecker.members('options', settings, portRules)
  const { ttlSeconds = 10, clock = systemClock, random = systemRandom, log = silentLogger } = settings
  parsePutOptions(key, '', { ttlSeconds })
  if (/\/_[^/]*$/.test(key)) {
    throw new KvError('kv/invalid-key', `key ${key} ends in a name with a leading _, which etcd hides from watches`, {
      hint: 'choose another name',
    })
  }
  return { kv, key, ttlSeconds, clock, random, log }
}

/** `id` is unique to one attempt to acquire the key; `value` is the caller's. */
type Claim = { readonly value: string; readonly id: string }

export const encodeClaim = ({ value, id }: Claim): string => JSON.stringify({ value, id })

/** A value that another program wrote is returned as it is, with an empty `id`. */
export function decodeClaim(stored: string): Claim {
  try {
    const { value, id } = JSON.parse(stored)
    if (typeof value === 'string' && typeof id === 'string') return { value, id }
  } catch {
    // Not JSON, or `null`.
  }
  return { value: stored, id: '' }
}

/** Whether the same request may succeed later. A refusal needs an operator. */
export const isTransient = (error: unknown): error is KvError =>
  isKvError(error) && ['kv/unavailable', 'kv/timeout', 'kv/invalid-answer', 'kv/compacted'].includes(error.code)

/** The delay before a retry. It is short enough for several retries before a holder's deadline. */
export const retryDelayMs = ({ ttlSeconds, random }: LockKey, retry: number): number =>
  jitteredBackoffMs({ initialMs: 50, maxMs: Math.min(ttlSeconds * 100, 2000) }, retry, random)

/**
 * Waits until the key no longer has the value `seen`, and returns the new one; `undefined` is an absent key. Returns
 * `seen` when `signal` fires or `timeoutMs` has passed.
 * @throws KvError of the store
 */
export async function waitForChange(
  { kv, key, clock }: LockKey,
  seen: string | undefined,
  signal: AbortSignal | undefined,
  timeoutMs = Number.POSITIVE_INFINITY,
): Promise<string | undefined> {
  const stop = new AbortController()
  const unlink = forwardAbort(signal, stop)
  if (Number.isFinite(timeoutMs)) void clock.sleep(timeoutMs, stop.signal).then(() => stop.abort())
  try {
    // A watch covers a directory. The empty range below the key gives a revision without listing the key's siblings.
    const { revision } = await kv.range(key, stop.signal)
    const current = (await kv.get(key, stop.signal))?.value
    if (current !== seen) return current
    const directory = ancestorKeys(key).at(-1) ?? '/'
    for await (const events of kv.watch(directory, revision, stop.signal, { needsExpiry: () => false })) {
      const last = events.findLast(
        (event) => event.key === key || (event.type === 'delete-prefix' && isKeyUnderPrefix(event.key, key)),
      )
      const value = last?.type === 'put' ? last.value : undefined
      if (last !== undefined && value !== seen) return value
    }
    if (!stop.signal.aborted) throw new KvError('kv/unavailable', `the store has ended the watch on ${key}`)
  } catch (error) {
    if (!stop.signal.aborted) throw error
  } finally {
    unlink()
    stop.abort()
  }
  return seen
}
