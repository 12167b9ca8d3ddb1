/**
 * Tells a watch that has stalled from one that has nothing to report, without a write. In an idle store that takes one
 * small read. If the store's revision has moved, a second watch shows whether the changes concern the prefix. A slice
 * watches one key, so `slice-check.ts` compares that key's revision instead, and opens no second watch.
 */
import { isKvError, type Key, type Kv, type Revision } from '@cluster/kv'
import { toRevision } from '@cluster/kv/internal'
import type { Clock } from '@cluster/prelude'
import { withTimeLimit } from './time-limit.ts'

export type WatchVerdict =
  /** Nothing speaks against the watch. That includes a store that does not answer, which the watch reports itself. */
  | { readonly kind: 'current' }
  /** The prefix has an event at this revision, which the watch must deliver. */
  | { readonly kind: 'behind'; readonly revision: Revision }
  /** Only a full read can tell: the store has gone back, or has dropped its history. */
  | { readonly kind: 'unknown' }

export type WatchCheckOptions = {
  readonly kv: Kv
  readonly prefix: Key
  readonly clock: Clock
  /** How long the second watch may take to deliver an event that is in the store's history. */
  readonly waitMs: number
}

/** Other clients of a busy store may overrun its history before every check. That costs one full read in this time. */
const unknownEveryMs = 60_000
const current = { kind: 'current' } as const

/** Returns the check for one watch. It takes the revision that the watch has reached. */
export function createWatchCheck({ kv, prefix, clock, waitMs }: WatchCheckOptions) {
  const beganMs = clock.monotonicMs()
  let checkedTo = 0
  let hasGap = false

  const firstEventAfter = (after: Revision, signal: AbortSignal) =>
    withTimeLimit(clock, waitMs, async (limit) => {
      for await (const [event] of kv.watch(prefix, after, AbortSignal.any([signal, limit]), {
        needsExpiry: () => false,
      }))
        return event?.revision
      return undefined
    }).catch((error: unknown) => {
      if (!isKvError(error) || error.code !== 'kv/compacted') throw error
      hasGap = true
      return undefined
    })

  async function check(followedTo: Revision, signal: AbortSignal): Promise<WatchVerdict> {
    const after = toRevision(Math.max(followedTo, checkedTo))
    // An empty prefix is the cheapest way to the store's revision.
    const { revision } = await kv.range(`${prefix}/-`, signal)
    if (revision < after) return { kind: 'unknown' }
    const missed = revision === after ? undefined : await firstEventAfter(after, signal)
    if (missed !== undefined) return { kind: 'behind', revision: missed }
    checkedTo = revision
    return hasGap && clock.monotonicMs() - beganMs >= unknownEveryMs ? { kind: 'unknown' } : current
  }

  return (followedTo: Revision, signal: AbortSignal): Promise<WatchVerdict> =>
    check(followedTo, signal).catch((error: unknown) => (isKvError(error) ? current : Promise.reject(error)))
}
