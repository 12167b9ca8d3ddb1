/** The client URLs of the members, in the order in which a proxy tries them. Rules: docs/rules/etcd-v2.md §5.3. */
import type { Clock, Random } from '@cluster/prelude'

export type ProxyEndpointPool = ReturnType<typeof createProxyEndpointPool>

export function createProxyEndpointPool(failureWaitMs: number, clock: Pick<Clock, 'monotonicMs'>, random: Random) {
  /** For each URL, the time from which it may be tried. URLs are tried in the order of the map. */
  let fromMs = new Map<string, number>()
  const moveBack = (url: string, timeMs: number): void => {
    if (fromMs.delete(url)) fromMs.set(url, timeMs)
  }
  return {
    /** The URLs that have not failed recently. */
    available: () => [...fromMs].filter(([, timeMs]) => timeMs <= clock.monotonicMs()).map(([url]) => url),
    /** Replaces the URLs and returns whether they changed. If so, shuffles them to spread proxies over the members. */
    replace: (urls: readonly string[]): boolean => {
      if (new Set(urls).size === fromMs.size && urls.every((url) => fromMs.has(url))) return false
      const drawn = urls.map((url) => ({ url, lot: random.next() })).sort((left, right) => left.lot - right.lot)
      fromMs = new Map(drawn.map(({ url }) => [url, fromMs.get(url) ?? 0]))
      return true
    },
    /** Moves a member that was slow, or dropped a request, to the end of the list. */
    postpone: (url: string) => moveBack(url, fromMs.get(url) ?? 0),
    /** Skips a member that refuses connections for a while, and moves it to the end of the list. */
    suspend: (url: string) => moveBack(url, clock.monotonicMs() + failureWaitMs),
  }
}
