/**
 * The loop that everything which acts on the store runs on: read a prefix, watch it from there, read again when
 * history is gone, wait and say so while the store cannot be reached. Never hands out an empty view for want of data.
 */
import { type Backoff, type Clock, jitteredBackoffMs, type Logger, type Random, silentLogger } from '@cluster/prelude'
import { systemClock, systemRandom } from '@cluster/prelude/system'
import { isKvError, type KvError } from './errors.ts'
import type { Key, Kv, KvEntry, KvEvent, Revision, WatchOptions } from './kv.ts'
import { createMirror, type Mirror } from './mirror.ts'

/** What stands below the prefix now, and how it differs from the view before. */
export type FollowView = {
  readonly kind: 'view'
  readonly revision: Revision
  /** The follower's own map, whole at every moment; it moves when the next update is asked for. Copy it to keep it. */
  readonly entries: ReadonlyMap<Key, KvEntry>
  /** Keys that appeared, vanished or got another value since the last view; empty when only TTLs were refreshed. */
  readonly changedKeys: ReadonlySet<Key>
  /** Keys whose expiry was seen as it happened. Always empty in a view that was read anew. */
  readonly expiredKeys: ReadonlySet<Key>
  /**
   * The view was read anew, not built from events: it is the first, or comes after an outage or lost history. What
   * vanished may have expired long ago or just now, and things may have come and gone unseen.
   */
  readonly resync: boolean
}

export type FollowUpdate =
  | FollowView
  /** The store cannot be reached since then. Said once per outage; the next update is a view with `resync: true`. */
  | { readonly kind: 'unavailable'; readonly sinceMonotonicMs: number; readonly error: KvError }

export type FollowOptions = WatchOptions & {
  /** Default: none; it then ends when you leave the loop. */
  readonly signal?: AbortSignal | undefined
  /** Default: those of this computer. */
  readonly clock?: Clock | undefined
  readonly random?: Random | undefined
  readonly log?: Logger | undefined
  /** First and longest wait between two attempts while the store is away; each is jittered down to its half. */
  readonly backoff?: Backoff
}

/**
 * Views of everything below `prefix`, one per batch of events, until the signal fires (then it returns). Closing the
 * store is an outage like any other: end this first, or it keeps the process alive.
 *
 * @throws KvError `kv/invalid-key` for a prefix that is none; every other failure is an update and tried again
 */
export async function* follow(
  kv: Kv,
  prefix: Key,
  {
    signal = new AbortController().signal,
    clock = systemClock,
    random = systemRandom,
    log = silentLogger,
    backoff = { initialMs: 100, maxMs: 2000 },
    needsExpiry,
  }: FollowOptions = {},
): AsyncGenerator<FollowUpdate, void, undefined> {
  let mirror: Mirror | undefined
  let outageSinceMs: number | undefined
  let failures = 0
  /** It may forget what happens sooner than everything is read, so from then on it is watched meanwhile. */
  let isForgetful = false

  while (!signal.aborted) {
    let watchingSinceMs: number | undefined
    const attempt = new AbortController()
    try {
      const early = isForgetful
        ? await watchFromNow(kv, prefix, AbortSignal.any([signal, attempt.signal]), { needsExpiry })
        : undefined
      const snapshot = await kv.range(prefix, signal)
      mirror ??= createMirror(prefix, { revision: snapshot.revision, entries: [] })
      const change = mirror.applySnapshot(snapshot)
      outageSinceMs = undefined
      yield { ...viewOf(mirror, change), resync: true }
      watchingSinceMs = clock.monotonicMs()
      for await (const events of early ?? kv.watch(prefix, mirror.revision(), signal, { needsExpiry })) {
        failures = 0
        const next = mirror.applyEvents(events)
        if (next.kind === 'must-read') {
          log.warn('events were missed, reading again', { prefix, reason: next.reason })
          break
        }
        yield { ...viewOf(mirror, next), resync: false }
      }
    } catch (error) {
      if (signal.aborted) return
      if (!isKvError(error) || error.code === 'kv/invalid-key') throw error
      if (error.code === 'kv/compacted') {
        const say = isForgetful ? log.debug : log.info
        say('the store has forgotten what was not read yet; reading everything again', {
          prefix,
          reason: error.message,
        })
        isForgetful = true
      } else if (outageSinceMs === undefined) {
        outageSinceMs = clock.monotonicMs()
        yield { kind: 'unavailable', sinceMonotonicMs: outageSinceMs, error }
      }
    } finally {
      attempt.abort()
    }
    if (watchingSinceMs !== undefined && clock.monotonicMs() - watchingSinceMs > backoff.maxMs) failures = 0
    // The first re-read after lost history is at once; whatever goes wrong again without an event in between, waits.
    if (outageSinceMs !== undefined || failures > 0) {
      await clock.sleep(jitteredBackoffMs(backoff, failures, random), signal)
    }
    failures += 1
  }
}

/**
 * Events from now on, also while nobody asks for them. etcd's v2 API knows the last thousand writes of the whole store,
 * refreshes included: a thousand machines make these in about a second.
 */
async function watchFromNow(
  kv: Kv,
  prefix: Key,
  signal: AbortSignal,
  options: WatchOptions,
): Promise<AsyncIterable<readonly KvEvent[]>> {
  // A read of nothing tells the revision as well.
  const { revision } = await kv.range(prefix === '/' ? '/-' : `${prefix}/-`, signal)
  const events = kv.watch(prefix, revision, signal, options)[Symbol.asyncIterator]()
  // The first question begins the watch. If it fails, whoever reads the events is told.
  const first = events.next()
  first.catch(() => undefined)
  return (async function* () {
    for (let next = await first; next.done !== true; next = await events.next()) yield next.value
  })()
}

const viewOf = (
  mirror: Mirror,
  change: {
    readonly revision: Revision
    readonly changedKeys: ReadonlySet<Key>
    readonly expiredKeys: ReadonlySet<Key>
  },
): Omit<FollowView, 'resync'> => ({
  kind: 'view',
  revision: change.revision,
  entries: mirror.entries,
  changedKeys: change.changedKeys,
  expiredKeys: change.expiredKeys,
})
