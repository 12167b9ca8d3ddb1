/**
 * Caches systemd's list of unit states for the agent and the publisher. systemd is queried again only after a possible
 * change, so that an idle machine uses almost no CPU.
 */
import type { Clock } from '@cluster/prelude'
import type { UnitManager, UnitRuntime } from '@cluster/unit-manager'

export type RuntimeCache = {
  /**
   * The unit states, never older than the last call of `invalidate`. Returns the same map while the cache is valid.
   * @throws SystemdError as `UnitManager.list`
   */
  readonly list: () => Promise<ReadonlyMap<string, UnitRuntime>>
  /** Call this after every request to systemd and every signal from it. */
  readonly invalidate: () => void
}

/** @param maxAgeMs the cache expires after this time even without `invalidate` */
export function createRuntimeCache(units: Pick<UnitManager, 'list'>, clock: Clock, maxAgeMs: number): RuntimeCache {
  let changes = 0
  let cached: { readonly changes: number; readonly atMs: number; readonly runtimes: ReadonlyMap<string, UnitRuntime> } =
    {
      changes: -1,
      atMs: 0,
      runtimes: new Map(),
    }
  let inFlight: { readonly changes: number; readonly answer: Promise<ReadonlyMap<string, UnitRuntime>> } | undefined

  const refetch = async (): Promise<ReadonlyMap<string, UnitRuntime>> => {
    const asOf = changes
    const atMs = clock.monotonicMs()
    const runtimes = await units.list()
    if (asOf > cached.changes || atMs > cached.atMs) cached = { changes: asOf, atMs, runtimes }
    return runtimes
  }

  return {
    async list() {
      if (cached.changes === changes && clock.monotonicMs() - cached.atMs < maxAgeMs) return cached.runtimes
      // A query that began before the last invalidation may miss the change, so it is not shared.
      if (inFlight?.changes !== changes) inFlight = { changes, answer: refetch() }
      const mine = inFlight
      try {
        return await mine.answer
      } finally {
        if (inFlight === mine) inFlight = undefined
      }
    },
    invalidate() {
      changes += 1
    },
  }
}
