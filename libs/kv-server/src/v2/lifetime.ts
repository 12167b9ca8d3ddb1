/** Turns a deadline into the TTL that an answer shows (docs/rules/etcd-v2.md §1.7). */
import { renderGoTime } from '@cluster/go-text'
import { type DeadlineMs, visibleDeadlineMs } from '@cluster/kv-store'
import type { ByteString } from '@cluster/prelude'

/** The longest difference of two times in signed 64-bit nanoseconds. */
const differenceMaxMs = 9_223_372_036_854.775

/**
 * Renders a node's `expiration` and `ttl` fields, each with a leading comma. Empty for a node without a TTL.
 *
 * @param offsetMs the replica's `clockOffsetMs`, which turns the deadline into a calendar time
 */
export function renderExpirationAndTtl(storedMs: DeadlineMs, nowMs: number, offsetMs = 0): ByteString {
  if (storedMs === undefined) return ''
  const deadlineMs = visibleDeadlineMs(storedMs, nowMs)
  const ttl = secondsLeft(deadlineMs, nowMs)
  return `,"expiration":"${renderGoTime(deadlineMs + offsetMs, 0)}"${ttl === 0 ? '' : `,"ttl":${ttl}`}`
}

/** The remaining seconds, rounded up. After the deadline, the result is rounded toward zero. */
function secondsLeft(deadlineMs: number, nowMs: number): number {
  const leftMs = Math.max(-differenceMaxMs, Math.min(differenceMaxMs, deadlineMs - nowMs))
  return leftMs > 0 ? Math.ceil(leftMs / 1000) : Math.trunc(leftMs / 1000)
}
