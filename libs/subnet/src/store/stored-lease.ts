/** Validates an entry below `subnets` as a lease. Entries are untrusted: any store client can write them. Pure. */
import type { Key, KvEntry } from '@cluster/kv'
import { isKeyUnderPrefix } from '@cluster/kv/internal'
import { describeSubnet, type ParsedLease, readLease, subnetKey } from '../lease.ts'

/** Parses an entry; `undefined` if its key is not below `subnets`. */
export function readStoredLease(subnets: Key, { key, value, ttlSeconds }: KvEntry): ParsedLease | undefined {
  if (!isKeyUnderPrefix(subnets, key)) return undefined
  const name = key.slice(subnets.length + 1)
  const reading = readLease({ key: name, value, ttlSeconds })
  if (reading.kind === 'junk') return reading
  // Accept only the canonical key. Host bits or leading zeros would let two machines lease the same subnet.
  const { subnet } = reading.kind === 'lease' ? reading.lease : reading
  if (name === subnetKey(subnet)) return reading
  const reason = `the key of ${describeSubnet(subnet)} is ${subnetKey(subnet)}`
  return { kind: 'junk', key: name, fault: 'spelling', reason }
}
