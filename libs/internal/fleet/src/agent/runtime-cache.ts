/**
 * Caches systemd's list of unit states for the agent and the publisher. systemd is queried again only after a possible
 * change, so that an idle machine uses almost no CPU.
 */

import type { Clock } from '@cluster/prelude'
import type { UnitManager, UnitRuntimeState } from '@cluster/unit-manager'

export type SystemdStateCache = ReturnType<typeof createSystemdStateCache>

/** @param maxAgeMs the cache expires after this time even without `invalidate` */
export function createSystemdStateCache(units: Pick<UnitManager, 'list'>, clock: Clock, maxAgeMs: number) {
  /** The latest query, which may still be in flight. */
  let cached: { readonly atMs: number; readonly runtimes: ReturnType<UnitManager['list']> } | undefined

  return {
    /**
     * The unit states, never older than the last call of `invalidate`. Returns the same map while the cache is valid.
     *
     * @throws SystemdError as `UnitManager.list`
     */
    async list(): Promise<ReadonlyMap<string, UnitRuntimeState>> {
      const nowMs = clock.monotonicMs()
      if (cached === undefined || nowMs - cached.atMs >= maxAgeMs) cached = { atMs: nowMs, runtimes: units.list() }
      const query = cached
      return await query.runtimes.catch((error: unknown) => {
        if (cached === query) cached = undefined
        throw error
      })
    },
    /** Call this after every request to systemd and every signal from it. A query in flight may miss the change. */
    invalidate(): void {
      cached = undefined
    },
  }
}
