/**
 * Leader election for engines, with a lease key in fleet's format. Source: docs/rules/fleet.md §4, §5.1. Unlike fleet,
 * an engine takes over at once if the leader's machine is known to be lost.
 *
 * The lease is that of `withLock` and `createElection`. `runWhileLeader` drives it from the view of the
 * registry (docs/decisions/031-locks.md).
 */

import type { Revision } from '@cluster/kv'
import type { Lease } from '@cluster/kv/internal'
import type { ClusterView } from '../registry/cluster-view.ts'
import { baseEngineVersion, encodeLease } from '../registry/codec.ts'
import type { CandidateContext } from './context.ts'

/** A lease with a longer TTL, or none, is not from an engine. It is replaced, because it would block scheduling. */
const leaseSecondsMax = 3600
const isOfAnEngine = ({ ttlSeconds }: { readonly ttlSeconds?: number | undefined }): boolean =>
  ttlSeconds !== undefined && ttlSeconds <= leaseSecondsMax

export type LeaderElection = ReturnType<typeof createLeaderElection>

/** The lease is renewed every `engineIntervalMs`, and lives five times as long. */
export function createLeaderElection({ config, here: { machine }, observed, clock, ...context }: CandidateContext) {
  const registry = context.registry.engine
  const renewEveryMs = config.engineIntervalMs
  const ttlSeconds = Math.max(1, Math.ceil((5 * renewEveryMs) / 1000))
  let held: Lease | undefined
  /** After taking the lease from a lower-version engine, do not act before this time: that engine may still act. */
  let actsFromMs = 0

  const write = async (request: Promise<Lease | undefined>, wakesWatchers = true): Promise<void> => {
    let next: Lease | undefined
    try {
      next = await request
    } finally {
      // The old lease holds while its renewal is in flight, so that the leader's loops need not pause.
      held = next
    }
    if (next !== undefined && wakesWatchers) observed.wrote(next.revision())
  }

  const replace = (replacing: Revision | undefined, initialTtlSeconds: number, signal: AbortSignal): Promise<void> =>
    write(registry.takeLease(machine, { ttlSeconds, initialTtlSeconds, replacing, clock, signal }))

  const isLost = (view: ClusterView, id: string): boolean =>
    !view.machines.has(id) && observed.losses.wasWatched(id, clock.monotonicMs())

  const renew = async (lease: Lease, signal: AbortSignal): Promise<void> => {
    if (lease.ageMs() < renewEveryMs) return
    // A lease that has passed its deadline stays lost, but its key may still be this machine's.
    if (lease.signal.aborted) return await replace(lease.revision(), ttlSeconds, signal)
    // Where a refresh is logged anyway, an ordinary write spares every machine the check of its silent watch.
    const wakesWatchers = context.areRefreshesLogged()
    const renewal = lease.renew(signal, { wakesWatchers }).then((isRenewed) => (isRenewed ? lease : undefined))
    await write(renewal, wakesWatchers)
  }

  return {
    /** The lease, while this machine certainly still holds it. */
    heldLease: (): Lease | undefined =>
      held?.signal.aborted === false && clock.monotonicMs() >= actsFromMs ? held : undefined,
    /**
     * Renews the lease when it is due, and takes it when it is free. `isOwn`: the lease in the view names this machine.
     * @throws KvError; the lease then counts as not held until the next call
     */
    async campaign(view: ClusterView, { isOwn }: { readonly isOwn: boolean }, signal: AbortSignal): Promise<void> {
      const { lease } = view
      // Another writer has taken or deleted the lease since this machine last wrote it.
      if (held !== undefined && view.revision >= held.token && (!isOwn || (lease?.revision ?? 0) > held.revision()))
        held = undefined
      if (held !== undefined) {
        await renew(held, signal)
      } else if (lease === undefined) {
        await replace(undefined, ttlSeconds, signal)
      } else if (!isOfAnEngine(lease)) {
        const current = await registry.readLease(signal)
        if (current !== undefined && !isOfAnEngine(current)) await replace(current.revision, ttlSeconds, signal)
      } else if (lease.version < baseEngineVersion) {
        const current = await registry.readLease(signal)
        const remainingSeconds = current?.ttlSeconds ?? ttlSeconds
        if (current !== undefined && current.version < baseEngineVersion) {
          actsFromMs = clock.monotonicMs() + remainingSeconds * 1000
          await replace(current.revision, ttlSeconds + remainingSeconds, signal)
        }
      } else if (lease.version === baseEngineVersion && (isOwn || isLost(view, lease.machine))) {
        // The lease is this machine's own, from before a restart or from a write with an unknown outcome, or its holder
        // is lost. A refresh may have changed its revision without an event.
        const current = await registry.readLease(signal)
        if (current === undefined || encodeLease(current) === encodeLease(lease))
          await replace(current?.revision, ttlSeconds, signal)
      }
    },
    /** Releases the lease if this machine holds it. */
    async release(signal: AbortSignal): Promise<void> {
      const lease = held
      held = undefined
      await lease?.close(signal)
    },
  }
}
