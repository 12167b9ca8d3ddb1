/** Removes the leases of a machine that was revoked or replaced. */
import type { Key, Kv, KvEntry } from '@cluster/kv'
import { encodeLeaseAttributes } from '@cluster/subnet'
import {
  createKeyspace,
  formatIp4,
  networkRangeOptions,
  parseLeaseAttributes,
  readLeaseOwner,
  releaseLease,
} from '@cluster/subnet/internal'

/**
 * Deletes the leases that belong to a machine. A lease that names no owner, as that of a store member, counts if it has
 * one of the machine's addresses and a TTL. An operator's reservation stays, free for the next machine with its address.
 * Idempotent.
 *
 * @param prefix the key prefix of the overlay network
 * @returns the keys that were deleted
 * @throws KvError if the store fails: call it again
 */
export async function removeMachineLeases(
  kv: Kv,
  prefix: Key,
  machine: { readonly id: string; readonly addresses: readonly string[] },
  signal?: AbortSignal,
): Promise<readonly Key[]> {
  const isOfMachine = ({ value, ttlSeconds }: KvEntry): boolean => {
    const owner = readLeaseOwner(value)
    if (owner !== undefined) return owner === machine.id
    const lease = parseLeaseAttributes(value)
    return lease !== undefined && ttlSeconds !== undefined && machine.addresses.includes(formatIp4(lease.publicIp))
  }
  const { entries } = await kv.range(createKeyspace(prefix).subnets, signal, networkRangeOptions)
  const removed: Key[] = []
  for (const entry of entries.filter(isOfMachine)) {
    const reserved = entry.ttlSeconds === undefined ? parseLeaseAttributes(entry.value) : undefined
    if (reserved !== undefined) {
      const value = encodeLeaseAttributes({ publicIp: reserved.publicIp, backendType: '' })
      await kv.put(entry.key, value, { onlyIf: { kind: 'revision', revision: entry.revision }, signal })
    } else if ((await releaseLease(kv, entry, signal)).ok) removed.push(entry.key)
  }
  return removed
}
