/** Slows down whoever guesses: ten failures are free, then each doubles the wait, from a second to five minutes. */
import { backoffMs } from '@cluster/prelude'

/** A key is whatever failures are counted for, such as an address or a user. Times are of a monotonic clock. */
export type FailedLogins = {
  /** How long to wait before the next try; 0: try now. */
  readonly waitMs: (keys: readonly string[], nowMs: number) => number
  readonly add: (keys: readonly string[], nowMs: number) => void
}

const freeFailures = 10
const waitMsMax = 5 * 60_000
/** Long enough that waiting for free tries gives no more guesses than going on. */
const forgetAfterMs = 2 * 60 * 60_000

/** @param keysMax beyond it, the key whose last failure is the oldest is forgotten */
export function createFailedLogins(keysMax = 10_000): FailedLogins {
  const failures = new Map<string, { readonly count: number; readonly atMs: number }>()
  const untilMs = (key: string): number => {
    const { count = 0, atMs = 0 } = failures.get(key) ?? {}
    return count < freeFailures ? 0 : atMs + backoffMs({ initialMs: 1000, maxMs: waitMsMax }, count - freeFailures)
  }
  return {
    waitMs: (keys, nowMs) => Math.max(0, ...keys.map((key) => untilMs(key) - nowMs)),
    add(keys, nowMs) {
      for (const key of keys) {
        const { count = 0, atMs = 0 } = failures.get(key) ?? {}
        failures.delete(key)
        failures.set(key, { count: nowMs - atMs < forgetAfterMs ? count + 1 : 1, atMs: nowMs })
        const [oldest = ''] = failures.keys()
        if (failures.size > keysMax) failures.delete(oldest)
      }
    },
  }
}

/** What counts as one address, of those that a socket gives: whoever has an IPv6 address has its whole /64. */
export function sourceOf(address: string): string {
  if (/^(::ffff:)?[\d.]*$/.test(address)) return address.replace('::ffff:', '')
  const [head = [], tail = []] = address.split('::').map((half) => half.split(':').filter((group) => group !== ''))
  const zeros = Array.from({ length: 8 - head.length - tail.length }, () => '0')
  return [...head, ...zeros, ...tail].slice(0, 4).join(':')
}
