/** A token bucket for each limited client. Every v3 write adds history, which a quota on current keys does not count. */

/** In bytes of log entries, for one client on one member. docs/security.md lists these numbers. */
export const writeBudgetLimits = { burstBytes: 8 * 2 ** 20, bytesPerSecond: 32 * 1024 } as const

const msOf = (bytes: number): number => (1000 * bytes) / writeBudgetLimits.bytesPerSecond

/** Returns a function that takes bytes from a client's budget, or returns false and takes none. */
export function createWriteBudget(): (client: string, bytes: number, monotonicMs: number) => boolean {
  /** When each bucket is full again; the least recently used first. Full buckets need no entry. */
  const fullAtMs = new Map<string, number>()
  return (client, bytes, nowMs) => {
    for (const [idle, atMs] of fullAtMs) {
      if (atMs > nowMs) break
      fullAtMs.delete(idle)
    }
    const atMs = Math.max(nowMs, fullAtMs.get(client) ?? nowMs) + msOf(bytes)
    if (atMs - nowMs > msOf(writeBudgetLimits.burstBytes)) return false
    fullAtMs.delete(client)
    fullAtMs.set(client, atMs)
    return true
  }
}
