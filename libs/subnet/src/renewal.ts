/** Computes when to renew a lease. Times are milliseconds on the caller's clock. */
import type { Random } from '@cluster/prelude'
import { leaseTtlSeconds } from './lease.ts'

/** Renewals happen up to this fraction early, at random, so that machines that started together spread out. */
export const renewalJitterFraction = 0.05

/**
 * The expiry time as the owner sees it. It counts from before the write was sent, so it is never later than the
 * store's.
 * @param sentMs when the write that set the TTL was sent
 */
export const leaseExpiryMs = (sentMs: number, ttlSeconds: number = leaseTtlSeconds): number =>
  sentMs + ttlSeconds * 1_000

/**
 * The delay until `marginSeconds` before the lease expires, shortened at random by up to `renewalJitterFraction`.
 * 0 if the renewal is due.
 * @param endMs when the lease expires
 * @param marginSeconds how long before expiry to renew; default one hour
 */
export function renewalDelayMs({
  nowMs,
  endMs,
  marginSeconds = 3_600,
  random,
}: {
  readonly nowMs: number
  readonly endMs: number
  readonly marginSeconds?: number
  readonly random: Random
}): number {
  const leftMs = endMs - nowMs
  const dueMs = leftMs - marginSeconds * 1_000
  return Math.floor(Math.max(0, dueMs) * (1 - renewalJitterFraction * random.next()))
}
