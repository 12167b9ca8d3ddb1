/** The changes that a mirror has received, and how it packs them into transactions. Pure. */
import type { WatchEvent } from '@cluster/etcd-api'

/** etcd's default for `--max-txn-ops`, and less than its default for `--max-request-bytes`. */
const operationsMax = 128
const bytesMax = 2 ** 20

/** One change of a key. `value` is absent for a deletion. */
export type Change = { readonly revision: number; readonly key: Uint8Array; readonly value: Uint8Array | undefined }

export const toChanges = (events: readonly WatchEvent[]): readonly Change[] =>
  events.flatMap(({ type, kv }) =>
    kv === undefined ? [] : { revision: kv.modRevision, key: kv.key, value: type === 'DELETE' ? undefined : kv.value },
  )

/**
 * How many of the first changes make the next transaction. It has whole revisions up to `revisionMax`, unless a single
 * one exceeds the limits, and no key twice, which etcd refuses.
 */
export function countNextBatch(changes: readonly Change[], revisionMax = Number.POSITIVE_INFINITY): number {
  const keys = new Set<string>()
  let [bytes, whole] = [0, 0]
  for (const [at, { revision, key, value }] of changes.entries()) {
    if (revision > revisionMax) return at
    if (revision !== changes[at - 1]?.revision) whole = at
    bytes += key.length + (value?.length ?? 0)
    keys.add(Buffer.from(key).toString('latin1'))
    if (at > 0 && (at === operationsMax || bytes > bytesMax || keys.size === at)) return whole || at
  }
  return changes.length
}
