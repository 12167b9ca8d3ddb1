/**
 * A cache of all parsed leases. Only changed entries are parsed again, because in a large network leases change one at
 * a time. Pure.
 */
import type { Key, KvEntry, Revision } from '@cluster/kv'
import { isKeyUnderPrefix } from '@cluster/kv/internal'
import { excerpt } from '@cluster/prelude'
import type { InvalidLeaseReason, LeaseAttributes, Subnet } from '@cluster/subnet'
import { describeSubnet, formatIp4, readStoredLease, subnetsOverlap } from '@cluster/subnet/internal'

/** A parsed lease, with its addresses preformatted. */
export type CachedLease = {
  /** The last segment of the lease's key: `10.5.34.0-24`. */
  readonly key: string
  readonly subnet: Subnet
  /** `10.5.34.0/24` */
  readonly subnetText: string
  readonly publicIpText: string
  readonly attributes: LeaseAttributes
  readonly value: string
  readonly revision: Revision
  /** The revision that created the key. If two leases conflict, the older one wins. */
  readonly createdRevision: Revision
  /** When the lease was last read. `ttlSeconds` is its TTL at that time, absent if it never expires. */
  readonly readMonotonicMs: number
  readonly ttlSeconds?: number | undefined
}

/** A key below `subnets` that is not a valid lease. */
export type InvalidLeaseKey = {
  /** The key for display: truncated, with control characters escaped. */
  readonly keyText: string
  readonly fault: InvalidLeaseReason
  readonly reason: string
}

/** How long leases stay cached after a wipe or restore of the store. Running machines rewrite theirs in this time. */
const afterLossMs = 30_000

/** The valid leases and the invalid keys below `subnets`. */
export type LeaseCache = {
  /** The leases, by the last segment of their key. This is the live map, which `read` changes. */
  readonly leases: ReadonlyMap<string, CachedLease>
  readonly junk: ReadonlyMap<Key, InvalidLeaseKey>
  /**
   * Updates the cache from the store's entries. If all leases vanish at once, or the store was replaced, their machines
   * probably still run, so the leases stay for 30 seconds, unless a new one overlaps them or has their public IP.
   * @returns whether any lease changed, the newly found invalid keys, and the number of leases that the store just lost
   */
  readonly read: (
    entries: ReadonlyMap<Key, KvEntry>,
    monotonicMs: number,
    isOtherStore?: boolean,
  ) => { readonly changed: boolean; readonly newJunk: readonly InvalidLeaseKey[]; readonly lost: number }
  /** The monotonic time until which leases lost in a wipe of the store stay cached; `undefined` if none were. */
  readonly lostUntilMs: () => number | undefined
  /** Drops leases lost in a wipe of the store and not rewritten in time. Returns whether there were any. */
  readonly expire: (monotonicMs: number) => boolean
}

/** Creates an empty cache for the leases below `subnets`. */
export function createLeaseCache(subnets: Key): LeaseCache {
  const seen = new Map<Key, KvEntry>()
  const leases = new Map<string, CachedLease>()
  const junk = new Map<Key, InvalidLeaseKey>()
  /** The leases that vanished in a wipe of the store, by last key segment, with the end of their grace period. */
  const lost = new Map<string, number>()
  const shortKey = (key: Key): string => key.slice(subnets.length + 1)

  /** Whether every known lease is gone, as when the store was wiped or the directory deleted. */
  function areAllGone(entries: ReadonlyMap<Key, KvEntry>): boolean {
    for (const key of leases.keys()) if (!lost.has(key) && entries.has(`${subnets}/${key}`)) return false
    return leases.size > lost.size
  }

  /** Whether a new lease overlaps the subnet, or has the public IP, of a lease lost in a wipe of the store. */
  const isContradicted = (key: string, news: readonly CachedLease[]): boolean => {
    const old = leases.get(key)
    return (
      old !== undefined &&
      news.some((one) => one.publicIpText === old.publicIpText || subnetsOverlap(one.subnet, old.subnet))
    )
  }

  return {
    leases,
    junk,
    lostUntilMs: () => (lost.size === 0 ? undefined : Math.max(...lost.values())),
    expire(monotonicMs) {
      let changed = false
      for (const [key, untilMs] of lost) {
        if (untilMs > monotonicMs) continue
        lost.delete(key)
        changed = leases.delete(key) || changed
      }
      return changed
    },
    read(entries, monotonicMs, isOtherStore = false) {
      let changed = false
      let lostNow = 0
      const newJunk: InvalidLeaseKey[] = []
      const news: CachedLease[] = []
      const isLoss = isOtherStore || areAllGone(entries)
      for (const [key, entry] of entries) {
        const before = seen.get(key)
        if (before === entry || !isKeyUnderPrefix(subnets, key)) continue
        seen.set(key, entry)
        lost.delete(shortKey(key))
        const known = leases.get(shortKey(key))
        // Keep the first known creation revision: events do not carry it, and the original flannel recreates its key at
        // each renewal.
        const createdRevision =
          known === undefined || isOtherStore ? (entry.createdRevision ?? entry.revision) : known.createdRevision
        const times = {
          revision: entry.revision,
          createdRevision,
          readMonotonicMs: monotonicMs,
          ttlSeconds: entry.ttlSeconds,
        }
        if (known !== undefined && known.value === entry.value) {
          leases.set(known.key, { ...known, ...times })
          continue
        }
        if (before?.value === entry.value) continue
        const reading = readStoredLease(subnets, entry)
        if (reading === undefined) continue
        changed ||= known !== undefined || reading.kind === 'lease'
        if (reading.kind === 'lease') {
          const { subnet, attributes } = reading.lease
          const texts = { subnetText: describeSubnet(subnet), publicIpText: formatIp4(attributes.publicIp) }
          const lease = { ...reading.lease, ...texts, ...times, value: entry.value }
          leases.set(lease.key, lease)
          if (lost.size > 0 || isLoss) news.push(lease)
          junk.delete(key)
        } else {
          leases.delete(shortKey(key))
          const one = { keyText: excerpt(key), fault: reading.fault, reason: reading.reason }
          junk.set(key, one)
          newJunk.push(one)
        }
      }
      for (const key of seen.keys()) {
        if (entries.has(key)) continue
        seen.delete(key)
        junk.delete(key)
        if (isLoss && leases.has(shortKey(key))) {
          lost.set(shortKey(key), monotonicMs + afterLossMs)
          lostNow += 1
        } else {
          changed = leases.delete(shortKey(key)) || changed
        }
      }
      for (const key of lost.keys()) {
        if (!isContradicted(key, news)) continue
        lost.delete(key)
        changed = leases.delete(key) || changed
      }
      return { changed, newJunk, lost: lostNow }
    },
  }
}

type Times = Pick<CachedLease, 'readMonotonicMs' | 'ttlSeconds'>

/** Whole seconds until the lease expires, negative after that; `undefined` if it has no TTL. */
export const expiresInSeconds = (lease: Times, monotonicMs: number): number | undefined =>
  lease.ttlSeconds === undefined
    ? undefined
    : Math.round(lease.ttlSeconds - (monotonicMs - lease.readMonotonicMs) / 1000)
