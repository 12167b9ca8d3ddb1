/** The sources of `GET watch`. A machine that sees only its slice follows the whole registry while it has such a client. */
import type { Clock } from '@cluster/prelude'
import type { ObservedCluster } from '../observed-cluster.ts'
import { withTimeLimit } from '../time-limit.ts'
import type { Feeds, OpenFeeds } from './context.ts'

export type OnDemandFeedsOptions = {
  /** Creates a cache of the whole registry that does not run yet. */
  readonly observe: () => ObservedCluster
  readonly createFeeds: (observed: ObservedCluster) => Feeds
  readonly onFailure: (error: unknown) => void
  readonly clock: Clock
}

/** A client that connects again within this time resumes, and causes no read of the registry. */
const lingerMs = 30_000
/** How long a client waits for the first read. After that, it is told that the store is away. */
const firstReadMs = 3000

/** `close` ends the watch of the registry for good. */
export function createOnDemandFeeds({ observe, createFeeds, onFailure, clock }: OnDemandFeedsOptions) {
  const closing = new AbortController()
  let current: ReturnType<typeof start> | undefined

  function start() {
    const [observed, stop] = [observe(), new AbortController()]
    const signal = AbortSignal.any([stop.signal, closing.signal])
    const feeds = createFeeds(observed)
    const isRead = new Promise<void>((resolve) => observed.onChange(() => resolve()))
    const ready = withTimeLimit(clock, firstReadMs, () => isRead)
    observed.run(signal).catch(onFailure)
    return { feeds, ready, stop, signal, clients: 0 }
  }

  const open: OpenFeeds = async (ended) => {
    current ??= start()
    const used = current
    used.clients += 1
    const leave = async (): Promise<void> => {
      await clock.sleep(lingerMs, used.signal)
      used.clients -= 1
      if (used.clients > 0) return
      used.stop.abort()
      current = undefined
    }
    if (ended.aborted) void leave()
    else ended.addEventListener('abort', () => void leave(), { once: true })
    await used.ready
    return used.feeds
  }
  return { open, close: (): void => closing.abort() }
}
