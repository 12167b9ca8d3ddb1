/** Converts the `ttl` of a request to an absolute deadline (docs/rules/etcd-v2.md §1.7). */
import type { DeadlineMs } from './command.ts'

const nanosecondsPerSecond = 1_000_000_000n
/** 2000-01-01. As in etcd, a set or create with an earlier deadline is taken to have overflowed and never expires. */
const earliestNs = 946_684_800n * nanosecondsPerSecond
/** An overflowing TTL means permanent for set, create and POST, but already expired for update and compare-and-swap. */
export type TtlOverflowRule = 'create' | 'update'

/**
 * The deadline for a TTL, computed like etcd in signed 64-bit nanoseconds, including overflow.
 *
 * @param ttl seconds, 0 to 2⁶⁴ − 1; a string must be decimal digits
 * @param nowMs the clock of the member that received the request
 */
export function ttlToDeadlineMs(ttl: bigint | number | string, nowMs: number, rule: TtlOverflowRule): DeadlineMs {
  const seconds = Number(ttl)
  // Fast path: the deadline is before the year 2262, where 64-bit nanoseconds overflow.
  if (seconds <= 2 ** 31 && nowMs > 946_684_800_000 && nowMs < 7_000_000_000_000) return nowMs + seconds * 1000
  const lifetimeNs = BigInt.asIntN(64, BigInt.asIntN(64, BigInt(ttl)) * nanosecondsPerSecond)
  const wholeMs = Math.floor(nowMs)
  const nowNs = BigInt(wholeMs) * 1_000_000n + BigInt(Math.round((nowMs - wholeMs) * 1e6))
  const endNs = BigInt.asIntN(64, nowNs + lifetimeNs)
  // etcd encodes "no expiry" as 0.
  if (endNs === 0n) return undefined
  if (rule === 'create' && endNs < earliestNs) return undefined
  return Number(endNs / 1_000_000n) + Number(endNs % 1_000_000n) / 1e6
}
