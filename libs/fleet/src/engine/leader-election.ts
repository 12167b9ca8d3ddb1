/**
 * Leader election for engines, with a lease key in fleet's format. Source: docs/rules/fleet.md §4, §5.1. Unlike fleet,
 * an engine takes over at once if the leader's machine is known to be lost.
 */
import type { Revision } from '@cluster/kv'
import type { Clock } from '@cluster/prelude'
import type { ClusterView } from '../registry/cluster-view.ts'
import { engineVersion } from '../registry/codec.ts'
import type { EngineWrites } from '../registry/engine-writes.ts'

export type LeaderElection = {
  /**
   * Renews the lease when it is due, takes it when it is free, and says whether this machine leads now.
   *
   * @param isLost whether a machine is known to be gone for good
   * @throws KvError; the lease then counts as not held until the next call
   */
  readonly campaign: (
    view: ClusterView,
    isLost: (machine: string) => boolean,
    signal: AbortSignal,
  ) => Promise<'leads' | 'follows'>
  /** Renews the lease if this machine holds it and the renewal is due. */
  readonly renew: (signal: AbortSignal) => Promise<void>
  /** Whether this machine certainly still holds the lease. The engine checks this before every write. */
  readonly holds: () => boolean
  /** Releases the lease if this machine holds it. */
  readonly release: (signal: AbortSignal) => Promise<void>
}

export type LeaderElectionOptions = {
  readonly registry: EngineWrites
  readonly machine: string
  readonly ttlSeconds: number
  readonly renewEveryMs: number
  readonly clock: Clock
  /** Called with the revision of each write of the lease. */
  readonly onWrite: (revision: Revision) => void
}

/**
 * A lease with a longer TTL, or none, was not written by an engine. It is replaced, because it would block scheduling.
 */
const leaseSecondsMax = 3600
const isOfAnEngine = ({ ttlSeconds }: { readonly ttlSeconds?: number | undefined }): boolean =>
  ttlSeconds !== undefined && ttlSeconds <= leaseSecondsMax

export function createLeaderElection({
  registry,
  machine,
  ttlSeconds,
  renewEveryMs,
  clock,
  onWrite,
}: LeaderElectionOptions): LeaderElection {
  let held: { readonly revision: Revision; readonly renewedMs: number; readonly untilMs: number } | undefined
  /**
   * After taking the lease from an older engine, wait until its lease would have ended: it may keep acting until then.
   */
  let actsFromMs = 0

  const hold = (revision: Revision, askedMs: number, seconds: number): void => {
    held = { revision, renewedMs: askedMs, untilMs: askedMs + seconds * 1000 }
    onWrite(revision)
  }

  const replace = async (revision: Revision, seconds: number, signal: AbortSignal): Promise<void> => {
    // The deadline counts from before the request, because the store cannot have started the TTL earlier.
    const askedMs = clock.monotonicMs()
    held = undefined
    const outcome = await registry.takeLease(machine, seconds, revision, signal)
    if (outcome.ok) hold(outcome.value, askedMs, seconds)
  }

  const holds = (): boolean => {
    const now = clock.monotonicMs()
    return held !== undefined && now < held.untilMs && now >= actsFromMs
  }

  const renew = async (signal: AbortSignal): Promise<void> => {
    if (held !== undefined && clock.monotonicMs() - held.renewedMs >= renewEveryMs)
      await replace(held.revision, ttlSeconds, signal)
  }

  return {
    holds,
    renew,
    async campaign(view, isLost, signal) {
      const { lease } = view
      // Another writer has taken or deleted the lease since this machine last wrote it.
      if (held !== undefined && view.revision >= held.revision && lease?.machine !== machine) held = undefined
      if (held !== undefined) {
        await renew(signal)
      } else if (lease === undefined) {
        const askedMs = clock.monotonicMs()
        const outcome = await registry.takeLease(machine, ttlSeconds, undefined, signal)
        if (outcome.ok) hold(outcome.value, askedMs, ttlSeconds)
      } else if (!isOfAnEngine(lease)) {
        const current = await registry.readLease(signal)
        if (current !== undefined && !isOfAnEngine(current)) await replace(current.revision, ttlSeconds, signal)
      } else if (lease.version < engineVersion) {
        const current = await registry.readLease(signal)
        const remainingSeconds = current?.ttlSeconds ?? ttlSeconds
        if (current !== undefined && current.version < engineVersion) {
          actsFromMs = clock.monotonicMs() + remainingSeconds * 1000
          await replace(current.revision, ttlSeconds + remainingSeconds, signal)
        }
      } else if (lease.version === engineVersion && (lease.machine === machine || isLost(lease.machine))) {
        // The lease is this machine's own, from before a restart or from a write with an unknown outcome, or its holder
        // is lost.
        await replace(lease.revision, ttlSeconds, signal)
      }
      return holds() ? 'leads' : 'follows'
    },
    async release(signal) {
      const { revision } = held ?? {}
      held = undefined
      if (revision !== undefined) await registry.releaseLease(revision, signal)
    },
  }
}
