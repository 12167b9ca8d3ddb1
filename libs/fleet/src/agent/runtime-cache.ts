/**
 * The states of this machine's units, as systemd reports them. Everybody shares one answer, and systemd is asked again
 * only after something may have changed: each question costs time, most of all on an idle machine.
 */
import type { Clock } from '@cluster/prelude'
import type { UnitManager, UnitRuntime } from '@cluster/unit-manager'

export type RuntimeCache = {
  /**
   * The units as of the last change, never older than the last call of `changed`. The same map as before means that
   * nobody has looked since.
   *
   * @throws SystemdError as `UnitManager.list`
   */
  readonly list: () => Promise<ReadonlyMap<string, UnitRuntime>>
  /** Something was asked of systemd, or it told of a change. */
  readonly invalidate: () => void
}

/** @param maxAgeMs after this time the next look is a new one even if nobody told of a change */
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
      // An answer that was asked for before the change may not show it.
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
