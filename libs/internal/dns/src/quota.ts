/** Limits what all clients together, and each of them, may hold at one time. */
export function createQuota({ total, perClient }: { readonly total: number; readonly perClient: number }) {
  const held = new Map<string, number>()
  let sum = 0
  return {
    /** False if a limit is reached. Otherwise the caller must call `release`. */
    acquire(client: string): boolean {
      const count = held.get(client) ?? 0
      if (sum >= total || count >= perClient) return false
      held.set(client, count + 1)
      sum += 1
      return true
    },
    release(client: string): void {
      const count = held.get(client) ?? 0
      if (count > 1) held.set(client, count - 1)
      else held.delete(client)
      sum -= 1
    },
  }
}
