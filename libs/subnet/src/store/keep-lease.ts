/**
 * Runs the renewal loop for `acquireSubnet`, and ends the lease before its key can expire. flanneld has no such deadline:
 * its packets must flow during an outage of the store.
 */
import { follow, type Key, type KvEntry } from '@cluster/kv'
import { createPollingAbortController } from '@cluster/kv/internal'
import { type Clock, isClusterError } from '@cluster/prelude'
import { SubnetError } from '../errors.ts'
import { describeSubnet } from '../lease.ts'
import type { NetworkConfig } from '../network-config.ts'
import type { ClockReading, HeldLease, LeaseContext } from './acquire-lease.ts'
import { createLeaseRenewer, type LeaseRenewerOptions, type LeaseView } from './hold-lease.ts'
import { networkRangeOptions } from './keyspace.ts'

type Context = Omit<LeaseContext, 'events'> & { readonly config: NetworkConfig; readonly ttlSeconds: number }

/** The part of the TTL for which the holder trusts a write. The rest covers the drift of clocks, and the holder's reaction. */
const trustedFraction = 0.8
/** The part of the TTL after which a lease is renewed, which leaves more than half of the TTL for retries. */
const renewalFraction = 0.25

/** The milliseconds until `fraction` of the lease's TTL has passed. Another client may have shortened the TTL. */
function remainingMs({ clock, ttlSeconds }: Context, lease: HeldLease, fraction: number): number {
  if (lease.ttlSeconds === undefined) return Number.POSITIVE_INFINITY
  // etcd v3 reports a TTL of 0 during the last second.
  const observedMs = Math.max(lease.ttlSeconds, 1) * 1000 * fraction - elapsedMs(clock, lease)
  return Math.min(ttlSeconds * 1000 * fraction - elapsedMs(clock, lease.written), observedMs)
}

/** The wall clock counts too, because the monotonic clock stands still while the machine is suspended. */
const elapsedMs = (clock: Clock, { atMonotonicMs, atWallMs }: ClockReading): number =>
  Math.max(clock.monotonicMs() - atMonotonicMs, clock.nowMs() - atWallMs)

/** Whether the store certainly still has the lease, unless a client has deleted it. */
export const isLeaseTrusted = (context: Context, lease: HeldLease): boolean =>
  remainingMs(context, lease, trustedFraction) > 0

/** Renews a lease until it is lost or `stop` is called. `signal` fires then, and `stop` resolves when the loops have ended. */
export function keepLease(context: Context, acquired: HeldLease): { signal: AbortSignal; stop: () => Promise<void> } {
  const { clock, ttlSeconds } = context
  const subnet = describeSubnet(acquired.subnet)
  let lastError: unknown
  const lost = (why: string, cause?: unknown): SubnetError => {
    const hint = 'stop using the subnet, then call acquireSubnet again'
    return new SubnetError('subnet/lease-lost', `the lease of ${subnet} is lost: ${why}`, { cause, hint })
  }
  const noteError = (error: unknown): void => {
    lastError = error
  }
  const { view, followLeases } = createLeaseView(context)
  const options: LeaseRenewerOptions = {
    ...context,
    view,
    renewalTimeMs: (lease) => clock.monotonicMs() + remainingMs(context, lease, renewalFraction),
    backoff: { initialMs: Math.min(ttlSeconds * 25, 1000), maxMs: Math.min(ttlSeconds * 100, 60_000) },
    events: { storeWriteFailed: noteError, leaseWriteFailed: noteError, leaseRenewed: () => noteError(undefined) },
  }
  const renewer = createLeaseRenewer(options, acquired)
  const ending = createPollingAbortController(() =>
    isLeaseTrusted(context, renewer.lease()) ? undefined : lost('it was not renewed in time', lastError),
  )
  const { signal } = ending

  /** Reads `aborted` at the deadline, which fires the signal. The interval bounds the delay after a suspend. */
  async function watchDeadline(): Promise<void> {
    while (!signal.aborted)
      await clock.sleep(Math.min(remainingMs(context, renewer.lease(), trustedFraction), 30_000), signal)
  }
  const renewing = renewer.run(signal).then((end) => {
    if (end === 'taken') ending.abort(lost('another host has the subnet'))
  })
  // Closing the store does not end the lease, which is valid until its deadline.
  const following = followLeases(signal).catch((error: unknown) => {
    if (!isClusterError(error, 'kv/closed')) throw error
  })
  const loops = [renewing, following, watchDeadline()].map((loop) =>
    loop.catch((cause: unknown) => ending.abort(lost('the store failed', cause))),
  )
  return {
    signal,
    async stop(): Promise<void> {
      ending.abort(new SubnetError('subnet/aborted', `the lease of ${subnet} was closed`))
      await Promise.all(loops)
    },
  }
}

function createLeaseView({ kv, keyspace, clock, random }: Context) {
  const listeners = new Set<Parameters<LeaseView['changes']['add']>[0]>()
  let latest: { revision: number; entries: ReadonlyMap<Key, KvEntry> } = { revision: 0, entries: new Map() }
  const view: LeaseView = {
    revision: () => latest.revision,
    entry: (key) => latest.entries.get(key),
    changes: {
      add(listener) {
        listeners.add(listener)
        return () => listeners.delete(listener)
      },
    },
  }
  async function followLeases(signal: AbortSignal): Promise<void> {
    const options = { signal, clock, random, needsExpiry: () => false, ...networkRangeOptions }
    for await (const update of follow(kv, keyspace.subnets, options)) {
      if (update.kind === 'unavailable') continue
      latest = update
      for (const listener of listeners) listener(update)
    }
  }
  return { view, followLeases }
}
