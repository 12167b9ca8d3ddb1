/**
 * Maintains this machine's lease: renews it, restores it if it is deleted or changed, and gives up if another machine
 * takes it. Every write is conditional, so a decision from stale data only fails and triggers a read.
 */

import { isKvError, type Key, type KvEntry, type Precondition } from '@cluster/kv'
import { type Backoff, type Clock, createTrigger, excerpt, isClusterError, jitteredBackoffMs } from '@cluster/prelude'
import { formatIp4, isUnicastHostAddress, unsetIp4 } from '../ip-net.ts'
import { describeSubnet, encodeLeaseAttributes, type LeaseAttributes, parseLeaseAttributes } from '../lease.ts'
import type { NetworkConfig } from '../network-config.ts'
import { acquireLease, type HeldLease, type LeaseContext, readMonotonicAndWallTime, ttlOf } from './acquire-lease.ts'

type SubnetEvent<Fields = unknown> = (fields: { readonly subnet: string } & Fields) => void

/** A cache of the network's keys, which the caller keeps up to date from a watch. */
export type LeaseView = {
  readonly revision: () => number
  readonly entry: (key: Key) => KvEntry | undefined
  /** `add` returns a function that removes the listener. `resync`: the update comes from a full read. */
  readonly changes: { readonly add: (listener: (change: { readonly resync: boolean }) => void) => () => void }
}

export type LeaseRenewerOptions = LeaseContext & {
  readonly config: NetworkConfig
  readonly view: LeaseView
  /** The monotonic time at which to renew a lease that has this TTL left. */
  readonly renewalTimeMs: (lease: HeldLease, ttlSeconds: number) => number
  /** The delays after failed requests. */
  readonly backoff: Backoff
  readonly events: {
    readonly leaseRenewed?: SubnetEvent<{ readonly ttlSeconds?: number }>
    readonly leaseRecreated?: SubnetEvent
    readonly leaseRewritten?: SubnetEvent<{ readonly found: string; readonly ours: string }>
    readonly leaseTaken?: SubnetEvent<{ readonly by: string }>
    readonly leaseWriteFailed: (error: unknown, fields: { readonly subnet: string }) => void
  }
}

/**
 * The minimum interval between restores of an overwritten lease. Two machines with the same address would otherwise
 * overwrite each other in a tight loop.
 */
const restoreApartMs = 60_000
/**
 * To detect a suspend or a clock change, the wall clock and the monotonic clock are compared at this interval. If they
 * have drifted apart by more than `clockDriftMaxMs`, the lease's TTL is read from the store again.
 */
const clockCheckMs = 30_000
const clockDriftMaxMs = 10_000

/** The next action for the lease. */
type Next =
  | { readonly kind: 'wait'; readonly ms: number }
  /** Read the lease from the store. */
  | { readonly kind: 'read' }
  /** Create the lease again, unless another machine's lease overlaps the subnet. */
  | { readonly kind: 'recreate' }
  | { readonly kind: 'write'; readonly why: 'renew' | 'restore' | 'update'; readonly onlyIf: Precondition }
  | { readonly kind: 'taken'; readonly by: string }

/** Creates the loop that maintains a lease, for flanneld and for `acquireSubnet`. */
export function createLeaseRenewer(options: LeaseRenewerOptions, acquired: HeldLease) {
  const { kv, view, clock, random, backoff, events } = options
  const trigger = createTrigger(clock)
  let lease = acquired
  const subnet = describeSubnet(lease.subnet)
  let wanted = lease.attributes
  /**
   * The latest entry seen at our lease key, until the renewal loop handles it; `'absent'` if the key is gone, and
   * `'unknown'` if it must be read.
   */
  let found: KvEntry | 'absent' | 'unknown' | undefined
  let lastRestoreMs = Number.NEGATIVE_INFINITY
  let mayActAtMs = Number.NEGATIVE_INFINITY
  let failures = 0
  let isContested = false
  let renewAtMs = nextRenewalMs(options, lease)

  /**
   * Reads our lease's entry from the watch cache, unless the cache is older than our last write. A full read that is older
   * comes from a restored store, or has only crossed that write. It may then show our previous address as another owner.
   */
  function look(resync: boolean): void {
    const isOlder = view.revision() < lease.revision
    if (isOlder && !resync) return
    const entry = view.entry(lease.key)
    if (isOlder) found = 'unknown'
    else if (entry === undefined) found = 'absent'
    else if (entry.revision !== lease.revision || resync) found = entry
    else return
    // A full read of the store succeeded, so its outage is over: cancel the backoff of lease writes.
    if (resync) mayActAtMs = Number.NEGATIVE_INFINITY
    trigger.notify()
  }

  function decide(): Next {
    const nowMs = clock.monotonicMs()
    if (found === 'absent') return { kind: 'recreate' }
    if (found === 'unknown') return { kind: 'read' }
    if (found !== undefined) {
      const next = handleEntry(found)
      if (next !== undefined) return next
    }
    const onlyIf = { kind: 'revision', revision: lease.revision } as const
    if (wanted !== lease.attributes) return { kind: 'write', why: 'update', onlyIf }
    if (hasClockJumped(clock, lease)) return { kind: 'read' }
    if (nowMs >= renewAtMs) return { kind: 'write', why: 'renew', onlyIf }
    return { kind: 'wait', ms: Math.min(renewAtMs - nowMs, clockCheckMs) }
  }

  /** Decides how to react to an entry at the lease key. If it is this machine's, adopts it and returns `undefined`. */
  function handleEntry(entry: KvEntry): Next | undefined {
    const attributes = parseLeaseAttributes(entry.value)
    const owner = attributes?.publicIp ?? unsetIp4
    if (isUnicastHostAddress(owner) && owner !== lease.attributes.publicIp && owner !== wanted.publicIp) {
      return { kind: 'taken', by: formatIp4(owner) }
    }
    const text = attributes === undefined ? undefined : encodeLeaseAttributes(attributes)
    if (text === encodeLeaseAttributes(lease.attributes) || text === encodeLeaseAttributes(wanted)) {
      take(entry, text === encodeLeaseAttributes(wanted) ? wanted : lease.attributes)
      return undefined
    }
    const waitMs = lastRestoreMs + restoreApartMs - clock.monotonicMs()
    if (waitMs > 0) return { kind: 'wait', ms: Math.min(waitMs, clockCheckMs) }
    events.leaseRewritten?.({ subnet, found: excerpt(entry.value), ours: encodeLeaseAttributes(wanted) })
    isContested = true
    return { kind: 'write', why: 'restore', onlyIf: { kind: 'revision', revision: entry.revision } }
  }

  function take(entry: KvEntry, attributes: LeaseAttributes): void {
    const isNews = entry.revision !== lease.revision || entry.ttlSeconds !== undefined
    const { revision, ttlSeconds } = entry
    lease = { ...lease, attributes, ...readMonotonicAndWallTime(clock), ttlSeconds, revision }
    if (isNews) renewAtMs = nextRenewalMs(options, lease)
    found = undefined
  }

  async function read(signal: AbortSignal): Promise<void> {
    const before = found
    const entry = await kv.get(lease.key, signal)
    // An entry that the watch has delivered meanwhile may be newer.
    if (found === before) found = entry ?? 'absent'
  }

  async function write({ why, onlyIf }: Next & { readonly kind: 'write' }, signal: AbortSignal): Promise<void> {
    const attributes = wanted
    const ttlSeconds = ttlOf(lease, options)
    const ttl = ttlSeconds === undefined ? {} : { ttlSeconds }
    if (why === 'restore') lastRestoreMs = clock.monotonicMs()
    const sent = readMonotonicAndWallTime(clock)
    const put = await kv.put(lease.key, encodeLeaseAttributes(attributes), { onlyIf, ...ttl, signal })
    if (!put.ok) {
      found = put.error.found ?? (await kv.get(lease.key, signal)) ?? 'absent'
      return
    }
    found = undefined
    lease = { ...lease, attributes, ...sent, written: sent, ...ttl, revision: put.value }
    renewAtMs = nextRenewalMs(options, lease)
    if (why !== 'restore') events.leaseRenewed?.({ subnet, ...ttl })
  }

  /** Acquires the same subnet again; `'taken'` if another machine has it. */
  async function recreate(signal: AbortSignal): Promise<'taken' | 'done'> {
    const again = await reacquireLease(options, lease, wanted, signal)
    if (again === 'taken' || again === undefined) return again ?? 'done'
    lease = again
    found = undefined
    renewAtMs = nextRenewalMs(options, lease)
    events.leaseRecreated?.({ subnet })
    return 'done'
  }

  return {
    lease: () => lease,
    /**
     * Whether another etcd client has overwritten our lease without claiming it for a different machine. This happens
     * when two machines have the same public IP.
     */
    isContested: () => isContested,
    /** Seconds until the next lease renewal; absent for a reservation (a lease without a TTL). */
    renewsInSeconds: () =>
      renewAtMs === Number.POSITIVE_INFINITY ? undefined : (renewAtMs - clock.monotonicMs()) / 1000,
    /** Publishes new attributes, such as a changed public address. */
    update(attributes: LeaseAttributes) {
      if (encodeLeaseAttributes(attributes) === encodeLeaseAttributes(wanted)) return
      wanted = attributes
      trigger.notify()
    },
    /** Runs until the signal aborts or another machine takes the lease. */
    async run(signal: AbortSignal): Promise<'stopped' | 'taken'> {
      const forget = view.changes.add(({ resync }) => look(resync))
      try {
        while (!signal.aborted) {
          const waitMs = mayActAtMs - clock.monotonicMs()
          const next: Next = waitMs > 0 ? { kind: 'wait', ms: waitMs } : decide()
          if (next.kind === 'taken') {
            events.leaseTaken?.({ subnet, by: next.by })
            return 'taken'
          }
          if (next.kind === 'wait') {
            await trigger.wait(next.ms, signal)
            continue
          }
          try {
            if (next.kind === 'recreate' && (await recreate(signal)) === 'taken') return 'taken'
            if (next.kind === 'read') await read(signal)
            else if (next.kind === 'write') await write(next, signal)
            failures = 0
            // A change that the watch delivered before the answer to a write would otherwise be forgotten.
            if (next.kind !== 'read' && found === undefined) look(false)
          } catch (error) {
            if (signal.aborted) break
            if (!isKvError(error) && !isClusterError(error, 'subnet/max-retries')) throw error
            const delayMs = jitteredBackoffMs(backoff, failures, random)
            failures += 1
            mayActAtMs = clock.monotonicMs() + delayMs
            events.leaseWriteFailed(error, { subnet })
          }
        }
        return 'stopped'
      } finally {
        forget()
      }
    },
  }
}

/** Acquires the subnet of a lease whose key is gone; `undefined` if the signal has aborted. */
async function reacquireLease(
  options: LeaseRenewerOptions,
  lost: HeldLease,
  attributes: LeaseAttributes,
  signal: AbortSignal,
) {
  const applicant = { config: options.config, publicIp: attributes.publicIp, only: lost.subnet }
  try {
    return await acquireLease({ ...options, applicant, attributes, deadlineMs: restoreApartMs }, signal)
  } catch (error) {
    if (!isClusterError(error, 'subnet/taken')) throw error
    options.events.leaseTaken?.({ subnet: describeSubnet(lost.subnet), by: error.message })
    return 'taken' as const
  }
}

/** Detects a suspend, which stops the monotonic clock, or a change of the wall clock. */
const hasClockJumped = (clock: Clock, lease: HeldLease): boolean =>
  Math.abs(clock.nowMs() - lease.atWallMs - (clock.monotonicMs() - lease.atMonotonicMs)) > clockDriftMaxMs

/** The monotonic time of the next renewal; infinite for a reservation (a lease without a TTL). */
const nextRenewalMs = ({ renewalTimeMs }: LeaseRenewerOptions, lease: HeldLease): number =>
  lease.ttlSeconds === undefined ? Number.POSITIVE_INFINITY : renewalTimeMs(lease, lease.ttlSeconds)
