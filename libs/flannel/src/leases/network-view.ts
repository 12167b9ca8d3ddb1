/**
 * Follows one network's configuration and leases in the store, through outages, compactions and restores. During an
 * outage the view keeps its last state; it never becomes empty.
 */
import { follow, type Key, type Kv, type KvEntry } from '@cluster/kv'
import type { Clock, Logger, Random } from '@cluster/prelude'
import type { FlannelEvents } from '../events.ts'
import type { Keyspace } from './keyspace.ts'
import { createLeaseCache, type LeaseCache } from './known-lease.ts'

/** What changed in an update of the view. */
export type ViewChange = {
  /** A lease appeared, vanished or has another value. */
  readonly leasesChanged: boolean
  readonly configChanged: boolean
  /** The update comes from a full read: at the start, or after an outage, a compaction or a restore. */
  readonly resync: boolean
}

export type NetworkView = {
  readonly book: LeaseCache
  /** Whether the store was ever read. */
  readonly isKnown: () => boolean
  readonly configText: () => string | undefined
  readonly revision: () => number
  /** The raw entry at a key, even if it is not a valid lease. */
  readonly entry: (key: Key) => KvEntry | undefined
  readonly unreachableSinceMs: () => number | undefined
  /** Adds a listener that is called synchronously for each update. Returns a function that removes it. */
  readonly onChange: (listener: (change: ViewChange) => void) => () => void
  /** Resolves with the next view, or when the signal fires. */
  readonly next: (signal: AbortSignal) => Promise<void>
  /**
   * Restarts the read and the watch. Call it when this machine's address changes: the old connection is dead, and would
   * take seconds to time out.
   */
  readonly reconnect: () => void
  /** Follows the store until the signal fires. */
  readonly run: (signal: AbortSignal) => Promise<void>
}

/** Creates a view, which is empty until `run` has read the store. */
export function createNetworkView({
  kv,
  keyspace,
  clock,
  random,
  log,
  events,
}: {
  readonly kv: Kv
  readonly keyspace: Keyspace
  readonly clock: Clock
  readonly random: Random
  readonly log: Logger
  readonly events: FlannelEvents
}): NetworkView {
  const book = createLeaseCache(keyspace.subnets)
  const listeners = new Set<(change: ViewChange) => void>()
  let entries: ReadonlyMap<Key, KvEntry> | undefined
  let configText: string | undefined
  let revision = 0
  let unreachableSinceMs: number | undefined
  let cut = new AbortController()

  return {
    book,
    isKnown: () => entries !== undefined,
    configText: () => configText,
    revision: () => revision,
    entry: (key) => entries?.get(key),
    unreachableSinceMs: () => unreachableSinceMs,
    onChange(listener) {
      listeners.add(listener)
      return () => listeners.delete(listener)
    },
    next: (signal) =>
      new Promise((resolve) => {
        if (signal.aborted) return resolve()
        const done = (): void => {
          listeners.delete(done)
          signal.removeEventListener('abort', done)
          resolve()
        }
        listeners.add(done)
        signal.addEventListener('abort', done, { once: true })
      }),
    reconnect: () => cut.abort(),
    async run(signal) {
      while (!signal.aborted) {
        cut = new AbortController()
        await followUntil(AbortSignal.any([signal, cut.signal]), signal)
      }
    },
  }

  /** Drops lost leases that are not written again within their grace period. */
  async function dropLost(count: number, signal: AbortSignal): Promise<void> {
    const untilMs = book.lostUntilMs()
    if (untilMs === undefined) return
    const waitMs = untilMs - clock.monotonicMs()
    events.leasesLost({ count, keptSeconds: Math.round(waitMs / 1000) })
    await clock.sleep(waitMs, signal)
    if (signal.aborted || !book.expire(clock.monotonicMs())) return
    for (const listener of [...listeners]) listener({ leasesChanged: true, configChanged: false, resync: false })
  }

  async function followUntil(signal: AbortSignal, whole: AbortSignal): Promise<void> {
    const options = { signal, clock, random, log, needsExpiry: () => false }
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
      const { changed, newJunk, lost } = book.read(update.entries, clock.monotonicMs(), isOtherStore)
      if (lost > 0) void dropLost(lost, whole)
      for (const { keyText, fault, reason } of newJunk) events.junkKey(fault, { key: keyText, reason })
      events.flushLeaseWarnings()
      const change = { leasesChanged: changed, configChanged: before !== configText, resync: update.resync }
      for (const listener of [...listeners]) listener(change)
    }
  }
}
