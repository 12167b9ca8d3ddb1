/**
 * Leader election for engines, with a lease key in fleet's format. Source: docs/rules/fleet.md §4, §5.1. Unlike fleet,
 * an engine takes over at once if the leader's machine is known to be lost.
 *
 * The lease is that of `withLock` and `createElection`. The engine drives it from its own round and its own view of the
 * registry (docs/decisions/031-locks.md).
 */

import type { Lease, Revision } from '@cluster/kv'
import type { ControllerContext } from '../controller.ts'
import type { ClusterView } from '../registry/cluster-view.ts'
import { baseEngineVersion } from '../registry/codec.ts'

/** A lease with a longer TTL, or none, is not from an engine. It is replaced, because it would block scheduling. */
const leaseSecondsMax = 3600
const isOfAnEngine = ({ ttlSeconds }: { readonly ttlSeconds?: number | undefined }): boolean =>
  ttlSeconds !== undefined && ttlSeconds <= leaseSecondsMax

/** The lease is renewed every `engineIntervalMs`, and lives five times as long. */
export function createLeaderElection({ config, here: { machine }, observed, clock, ...context }: ControllerContext) {
  const registry = context.registry.engine
  const renewEveryMs = config.engineIntervalMs
  const ttlSeconds = Math.max(1, Math.ceil((5 * renewEveryMs) / 1000))
  let held: Lease | undefined
  /** After taking the lease from a lower-version engine, do not act before this time: that engine may still act. */
  let actsFromMs = 0

  const write = async (request: Promise<Lease | undefined>): Promise<void> => {
    let next: Lease | undefined
    try {
      next = await request
    } finally {
      // The old lease holds while its renewal is in flight, so that the leader's other loops need not pause.
      held = next
    }
    if (next !== undefined) observed.wrote(next.revision())
  }

  const replace = (replacing: Revision | undefined, initialTtlSeconds: number, signal: AbortSignal): Promise<void> =>
    write(registry.takeLease(machine, { ttlSeconds, initialTtlSeconds, replacing, clock, signal }))

  const holds = (): boolean => held?.signal.aborted === false && clock.monotonicMs() >= actsFromMs

  const renew = async (signal: AbortSignal): Promise<void> => {
    const lease = held
    if (lease === undefined || lease.ageMs() < renewEveryMs) return
    // A lease that has passed its deadline stays lost, but its key may still be this machine's.
    if (lease.signal.aborted) await replace(lease.revision(), ttlSeconds, signal)
    else await write(lease.renew(signal).then((isRenewed) => (isRenewed ? lease : undefined)))
  }

  return {
    /** Whether this machine certainly still holds the lease. The engine checks this before every write. */
    holds,
    /** Renews the lease if this machine holds it and the renewal is due. */
    renew,
    /**
     * Renews the lease when it is due, takes it when it is free, and says whether this machine leads now.
     *
     * @param isLost whether a machine is known to be gone for good
     * @throws KvError; the lease then counts as not held until the next call
     */
    async campaign(view: ClusterView, isLost: (machine: string) => boolean, signal: AbortSignal): Promise<boolean> {
      const { lease } = view
      // Another writer has taken or deleted the lease since this machine last wrote it.
      if (held !== undefined && view.revision >= held.revision() && lease?.machine !== machine) held = undefined
      if (held !== undefined) {
        await renew(signal)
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
      } else if (lease.version === baseEngineVersion && (lease.machine === machine || isLost(lease.machine))) {
        // The lease is this machine's own, from before a restart or from a write with an unknown outcome, or its holder
        // is lost.
        await replace(lease.revision, ttlSeconds, signal)
      }
      return holds()
    },
    /** Releases the lease if this machine holds it. */
    async release(signal: AbortSignal): Promise<void> {
      const lease = held
      held = undefined
      await lease?.release(signal)
    },
  }
}
