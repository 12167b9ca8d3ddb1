/** Deletes a lease from the store with an event that peers running the original flanneld can handle. */
import type { Conflict, Key, Kv, Revision } from '@cluster/kv'
import type { Result } from '@cluster/prelude'

/** The TTL put on a lease just before its deletion, so that it expires if this process dies in between. */
const lastSeconds = 60

/**
 * Deletes this machine's lease if it is still at `revision`; otherwise returns a conflict.
 *
 * It takes two steps, because flannel 0.5 and 0.9 get stuck on a `compareAndDelete` event and miss all later ones. A
 * conditional put first proves ownership and keeps the lease from expiring; an unconditional delete follows.
 */
export async function releaseLease(
  kv: Kv,
  { key, value, revision }: { readonly key: Key; readonly value: string; readonly revision: Revision },
  signal?: AbortSignal,
): Promise<Result<Revision, Conflict>> {
  const onlyIf = { kind: 'revision', revision } as const
  const claimed = await kv.put(key, value, { onlyIf, ttlSeconds: lastSeconds, signal })
  return claimed.ok ? kv.delete(key, { signal }) : claimed
}
