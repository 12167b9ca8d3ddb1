/** This machine's lease: the loops of `@cluster/subnet`, with flanneld's error codes and its schedule of renewals. */
import { isSubnetError, type SubnetErrorCode } from '@cluster/subnet'
import {
  type AcquireLeaseOptions,
  acquireLease,
  createLeaseRenewer,
  describeSubnet,
  type HeldLease,
  leaseExpiryMs,
  renewalDelayMs,
} from '@cluster/subnet/internal'
import { FlannelError, type FlannelErrorCode } from '../errors.ts'
import type { JoinedNetworkContext } from '../membership.ts'

const codeOf: Partial<Record<SubnetErrorCode, FlannelErrorCode>> = {
  'subnet/out-of-subnets': 'flannel/out-of-subnets',
  'subnet/taken': 'flannel/lease-taken',
}

/**
 * Acquires a lease for this machine; `undefined` on abort.
 * @throws FlannelError `flannel/out-of-subnets`, `flannel/no-lease`
 */
export async function acquireOwnLease(
  options: AcquireLeaseOptions,
  signal: AbortSignal,
): Promise<HeldLease | undefined> {
  try {
    return await acquireLease(options, signal)
  } catch (error) {
    if (!isSubnetError(error)) throw error
    throw new FlannelError(codeOf[error.code] ?? 'flannel/no-lease', error.message, { hint: error.hint })
  }
}

/** Creates the loop that renews the lease `--subnet-lease-renew-margin` before it expires. */
export function createOwnLeaseRenewer(context: JoinedNetworkContext, acquired: HeldLease) {
  const { settings, clock, random, events } = context
  function renewalTimeMs(lease: HeldLease, ttlSeconds: number): number {
    const nowMs = clock.monotonicMs()
    const endMs = leaseExpiryMs(lease.atMonotonicMs, ttlSeconds)
    const delayMs = renewalDelayMs({ nowMs, endMs, marginSeconds: settings.renewMarginMinutes * 60, random })
    events.leaseRenews({ subnet: describeSubnet(lease.subnet), inSeconds: Math.round(delayMs / 1000) })
    return nowMs + delayMs
  }
  return createLeaseRenewer({ ...context, renewalTimeMs, backoff: { initialMs: 1000, maxMs: 60_000 } }, acquired)
}
