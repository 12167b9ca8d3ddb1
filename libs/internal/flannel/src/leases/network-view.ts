/**
 * A watch-fed cache of one network's configuration and leases, which survives store outages, compactions and restores.
 * During an outage the cache keeps its last state; it never becomes empty.
 */

import { follow, type Key, type KvEntry } from '@cluster/kv'
import { type Keyspace, networkRangeOptions } from '@cluster/subnet/internal'
import type { FlannelEvents } from '../events.ts'
import { Listeners } from '../listeners.ts'
import type { FlannelDependencies } from '../options.ts'
import { createLeaseCache } from './lease-cache.ts'

/** Which parts of the cached network configuration and leases a watch update changed. */
export type NetworkCacheChange = {
  /** A lease appeared, vanished or has another value. */
  readonly leasesChanged: boolean
  readonly configChanged: boolean
  /** The update comes from a full read: at the start, or after an outage, a compaction or a restore. */
  readonly resync: boolean
}

export type NetworkWatchCache = ReturnType<typeof createNetworkWatchCache>

type ViewContext = Pick<FlannelDependencies, 'kv' | 'clock' | 'random' | 'log'> & {
  keyspace: Keyspace
  events: FlannelEvents
}

/** Creates the cache of a network's configuration and leases. It is empty until `run` has read the store. */
export function createNetworkWatchCache(context: ViewContext) {
  const { kv, keyspace, clock, random, log, events } = context
  const leaseCache = createLeaseCache(keyspace.subnets)
  const changes = new Listeners<NetworkCacheChange>()
  let entries: ReadonlyMap<Key, KvEntry> | undefined
  let configText: string | undefined
  let revision = 0
  let unreachableSinceMs: number | undefined
  let cut = new AbortController()

  return {
    leaseCache,
    /** Whether the store was ever read. */
    isKnown: () => entries !== undefined,
    configText: () => configText,
    revision: () => revision,
    /** The raw entry at a key, even if it is not a valid lease. */
    entry: (key: Key) => entries?.get(key),
    unreachableSinceMs: () => unreachableSinceMs,
    /** Emits an event whenever the cached configuration and leases are updated from the store. */
    changes,
    /**
     * Restarts the read and the watch. Call it when this machine's address changes: the old connection is dead, and
     * would take seconds to time out.
     */
    reconnect: () => cut.abort(),
    /** Follows the store until the signal fires. */
    async run(signal: AbortSignal) {
      while (!signal.aborted) {
        cut = new AbortController()
        await followUntil(AbortSignal.any([signal, cut.signal]), signal)
      }
    },
  }

  /** After a store wipe, drops the cached leases that their machines do not write again within the grace period. */
  async function dropLost(count: number, signal: AbortSignal): Promise<void> {
    const untilMs = leaseCache.lostUntilMs()
    if (untilMs === undefined) return
    const waitMs = untilMs - clock.monotonicMs()
    events.leasesLost({ count, keptSeconds: Math.round(waitMs / 1000) })
    await clock.sleep(waitMs, signal)
    if (signal.aborted || !leaseCache.expire(clock.monotonicMs())) return
    changes.emit({ leasesChanged: true, configChanged: false, resync: false })
  }

  async function followUntil(signal: AbortSignal, whole: AbortSignal): Promise<void> {
    const options = { signal, clock, random, log, needsExpiry: () => false, ...networkRangeOptions }
    for await (const update of follow(kv, keyspace.root, options)) {
      if (update.kind === 'unavailable') {
        unreachableSinceMs ??= update.sinceMonotonicMs
        events.store.outageStarted(update.error)
        continue
      }
      unreachableSinceMs = undefined
      events.store.outageEnded()
      entries = update.entries
      // A revision that goes backwards means that the store was replaced or restored.
      const isOtherStore = update.resync && update.revision < revision
      revision = update.revision
      const before = configText
      configText = update.entries.get(keyspace.config)?.value
      const { changed, newJunk, lost } = leaseCache.read(update.entries, clock.monotonicMs(), isOtherStore)
      if (lost > 0) void dropLost(lost, whole)
      for (const { keyText, fault, reason } of newJunk) events.junkKey(fault, { key: keyText, reason })
      events.flushLeaseWarnings()
      changes.emit({ leasesChanged: changed, configChanged: before !== configText, resync: update.resync })
    }
  }
}
