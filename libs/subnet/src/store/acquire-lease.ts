/**
 * Acquires a subnet lease, for flanneld and for `acquireSubnet`. `allocate.ts` decides each step, and this file executes
 * it against the store.
 */

import { isKvError, type Key, type Kv, type KvEntry, type KvError, type Revision } from '@cluster/kv'
import { type Clock, jitteredBackoffMs, type Random } from '@cluster/prelude'
import { type AllocationStep, type AllocationStepResult, beginAllocation, continueAllocation } from '../allocate.ts'
import { SubnetError } from '../errors.ts'
import { formatIp4 } from '../ip-net.ts'
import { describeSubnet, encodeLeaseAttributes, type LeaseAttributes, leaseTtlSeconds, type Subnet } from '../lease.ts'
import { foreignLeaseMessage } from '../lease-owner.ts'
import type { LeaseListing, ListedLease, SubnetRequest } from '../plan-allocation.ts'
import { type Keyspace, networkRangeOptions } from './keyspace.ts'
import { releaseLease } from './release-lease.ts'
import { readStoredLease } from './stored-lease.ts'

/** This machine's lease, as last written or read. */
export type HeldLease = {
  readonly subnet: Subnet
  readonly key: Key
  readonly attributes: LeaseAttributes
  readonly revision: Revision
  /**
   * When the lease was last read or written, on the monotonic and the wall clock. `ttlSeconds` is the TTL at that
   * time; it is absent for a reservation (a lease that never expires).
   */
  readonly atMonotonicMs: number
  readonly atWallMs: number
  readonly ttlSeconds?: number | undefined
  /** When the last acknowledged write was sent. Unlike a watch event, which may be late, it bounds the expiry. */
  readonly written: ClockReading
}

export type ClockReading = Pick<HeldLease, 'atMonotonicMs' | 'atWallMs'>

/** What an acquisition reports while it runs. */
export type AcquisitionEvents = {
  readonly allocation?: (fields: { readonly step: string; readonly reason: string }) => void
  readonly leaseAcquired?: (fields: { subnet: string; publicIp: string; how: string; attempts: number }) => void
  /** A request has failed, and will be retried. */
  readonly storeWriteFailed: (error: KvError) => void
}

/** The store and the network in which a lease is acquired and renewed. */
export type LeaseContext = {
  readonly kv: Kv
  readonly keyspace: Keyspace
  readonly clock: Clock
  readonly random: Random
  readonly events: AcquisitionEvents
  /** The TTL of each write. Default: flannel's, one day. */
  readonly ttlSeconds?: number | undefined
  /** The machine's other addresses. The lease of the last run is adopted if it has one of them. */
  readonly ownAddresses?: (() => readonly string[]) | undefined
}

export type AcquireLeaseOptions = LeaseContext & {
  readonly applicant: SubnetRequest
  readonly attributes: LeaseAttributes
  /** How long to retry after losing races for a subnet. Backoff during a store outage does not count. */
  readonly deadlineMs: number
}

type Listed = ListedLease & { readonly revision: Revision }
type Step = AllocationStep<Listed>
type Done = { readonly answer: AllocationStepResult<Listed>; readonly revision?: Revision | undefined }

const backoff = { initialMs: 250, maxMs: 5000 }

/**
 * Acquires a lease for this machine; `undefined` on abort.
 * @throws SubnetError `subnet/out-of-subnets`; `subnet/max-retries` after the deadline; `subnet/taken` if the applicant
 *   accepts only one subnet
 */
export async function acquireLease(options: AcquireLeaseOptions, signal: AbortSignal): Promise<HeldLease | undefined> {
  const { keyspace, applicant, attributes, deadlineMs, clock, random, events } = options
  const startedMs = clock.monotonicMs()
  let allocation = beginAllocation<Listed>(applicant)
  let revision: Revision | undefined
  let sent = readMonotonicAndWallTime(clock)
  let failures = 0
  let awayMs = 0
  /** Keys of leases that have this machine's address, but that the store says belong to another machine. */
  const foreign = new Set<string>()

  while (!signal.aborted) {
    const { step } = allocation
    if (step.kind === 'acquired' && revision !== undefined) {
      const { subnet, how } = step
      const ttlSeconds = ttlOf(step, options)
      const publicIp = formatIp4(attributes.publicIp)
      events.leaseAcquired?.({ subnet: describeSubnet(subnet), publicIp, how, attempts: allocation.attempts + 1 })
      return { subnet, key: keyspace.lease(subnet), attributes, ...sent, written: sent, ttlSeconds, revision }
    }
    if (step.kind === 'failed') throw new SubnetError(step.code, step.message, { hint: step.hint })
    if (clock.monotonicMs() - startedMs - awayMs > deadlineMs) {
      const text = `no subnet within ${deadlineMs / 1000} s and ${allocation.attempts} attempts`
      throw new SubnetError('subnet/max-retries', text, { hint: 'other machines were faster; try again later' })
    }
    if ('reason' in step && step.kind !== 'pause') events.allocation?.({ step: step.kind, reason: step.reason })
    try {
      if (step.kind === 'adopt' || step.kind === 'create') sent = readMonotonicAndWallTime(clock)
      const done = await doStep(options, step, foreign, signal)
      revision = done.revision ?? revision
      allocation = continueAllocation(allocation, done.answer, random)
      failures = 0
    } catch (error) {
      if (signal.aborted) return undefined
      if (!isKvError(error)) throw error
      if ('lease' in step && error.message.includes(foreignLeaseMessage)) foreign.add(step.lease.key)
      const delayMs = jitteredBackoffMs(backoff, failures, random)
      failures += 1
      events.storeWriteFailed(error)
      await clock.sleep(delayMs, signal)
      awayMs += delayMs
      // A lease write that got no answer may still have been applied; the next listing of leases shows whether it was.
      if (step.kind !== 'list') {
        allocation = continueAllocation(allocation, { kind: 'no-answer', text: error.message }, random)
      }
    }
  }
  return undefined
}

async function doStep(
  options: AcquireLeaseOptions,
  step: Step,
  foreign: ReadonlySet<string>,
  signal: AbortSignal,
): Promise<Done> {
  const { kv, keyspace, attributes, clock } = options
  const pathOf = (key: string): Key => `${keyspace.subnets}/${key}`
  switch (step.kind) {
    case 'list': {
      const { entries } = await kv.range(keyspace.subnets, signal, networkRangeOptions)
      const { leases, blocked = [] } = toLeaseListing(entries, keyspace)
      const taken = leases.filter(({ key }) => foreign.has(key)).map(({ subnet }) => subnet)
      const listing = {
        leases: leases.filter(({ key }) => !foreign.has(key)).map((lease) => withCurrentAddress(lease, options)),
        blocked: [...blocked, ...taken],
      }
      return { answer: { kind: 'listed', listing } }
    }
    case 'pause':
      await clock.sleep(step.delayMs, signal)
      return { answer: { kind: 'done' } }
    case 'delete': {
      const { key, attributes: seen, revision } = step.lease
      const deleted = await releaseLease(kv, { key: pathOf(key), value: encodeLeaseAttributes(seen), revision }, signal)
      if (deleted.ok) return { answer: { kind: 'done' } }
      return { answer: { kind: 'conflict', isGone: deleted.error.found === undefined } }
    }
    case 'adopt':
    case 'create': {
      const key = pathOf(step.kind === 'adopt' ? step.lease.key : step.key)
      const ttlSeconds = ttlOf(step, options)
      const put = await kv.put(key, encodeLeaseAttributes(attributes), {
        onlyIf: step.kind === 'adopt' ? { kind: 'revision', revision: step.lease.revision } : { kind: 'absent' },
        ttlSeconds,
        signal,
      })
      return put.ok ? { answer: { kind: 'done' }, revision: put.value } : { answer: { kind: 'conflict' } }
    }
    default:
      return { answer: { kind: 'done' } }
  }
}

/** The TTL with which a step writes. A reservation has none, and must not get one. */
export const ttlOf = (step: Pick<HeldLease, 'ttlSeconds'>, { ttlSeconds = leaseTtlSeconds }: LeaseContext) =>
  step.ttlSeconds === undefined ? undefined : ttlSeconds

/** Shows the allocator the lease of the last run as this machine's, if it has another of the machine's addresses. */
function withCurrentAddress(lease: Listed, { applicant, ownAddresses }: AcquireLeaseOptions): Listed {
  const { previous, publicIp } = applicant
  const isPrevious = previous !== undefined && describeSubnet(previous) === describeSubnet(lease.subnet)
  return isPrevious && ownAddresses?.().includes(formatIp4(lease.attributes.publicIp))
    ? { ...lease, attributes: { ...lease.attributes, publicIp } }
    : lease
}

/** Converts the entries below `subnets` to the input of the allocator. */
export function toLeaseListing(entries: readonly KvEntry[], keyspace: Keyspace): LeaseListing<Listed> {
  const leases: Listed[] = []
  const blocked: Subnet[] = []
  for (const entry of entries) {
    const reading = readStoredLease(keyspace.subnets, entry)
    const { revision, createdRevision = revision } = entry
    if (reading?.kind === 'lease') leases.push({ ...reading.lease, revision, createdRevision })
    else if (reading?.kind === 'blocked') blocked.push(reading.subnet)
  }
  return { leases, blocked }
}

/** Reads the monotonic and wall clocks. Call it before a lease write, so that our expiry is never later than etcd's. */
export const readMonotonicAndWallTime = (clock: Clock): ClockReading => ({
  atMonotonicMs: clock.monotonicMs(),
  atWallMs: clock.nowMs(),
})
