/**
 * Implements per-key TTLs with etcd v3 leases. Keys with the same TTL share one lease, so refreshing a hundred keys
 * costs one keep-alive and one read, and no write.
 */

import { etcdMethods } from '@cluster/etcd-api'
import type { Key, Revision } from '@cluster/kv'
import { toRevision } from '@cluster/kv/internal'
import type { Clock, Random } from '@cluster/prelude'
import { coalesceCalls } from '@cluster/prelude'
import { isRefusal } from './classify-failure.ts'
import type { ClusterClient } from './cluster-client.ts'
import { modRevisionCompare } from './comparisons.ts'
import { decodeUtf8, encodeUtf8 } from './utf8.ts'

export type LeaseId = bigint
export type TtlByLease = ReadonlyMap<LeaseId, number>

export type LeaseManager = ReturnType<typeof createLeaseManager>

type Written = {
  readonly value: string
  readonly revision: Revision
  readonly lease: LeaseId
  readonly ttlSeconds: number
  readonly askedMs: number
}

type Member = Pick<Written, 'value' | 'revision' | 'lease'> & { askedMs: number }

/** The keys that share one TTL, and their lease. */
type Group = {
  readonly ttlSeconds: number
  readonly members: Map<Key, Member>
  /** Keys whose put got no answer, with the time of the last such put. They may be attached to the lease. */
  readonly unconfirmed: Map<Key, number>
  lease: LeaseId | undefined
  renewedMs: number
  readonly renew: () => Promise<LeaseId>
}

/** Below etcd's limit of 128 operations in one transaction. */
const operationsMax = 100

/** Limits concurrent LeaseTimeToLive calls. If 1,000 machines each queried 1,000 leases at once, all would time out. */
const concurrentQueriesMax = 4

/**
 * A TTL up to this many seconds is encoded in the lease ID, so that readers need no LeaseTimeToLive call. With 1,000
 * machines that query each other's leases, those calls would keep etcd busy for minutes.
 */
const shortTtlSecondsMax = 3600
const mark = 0x5_c1e7n

const shortTtlOf = (lease: LeaseId): number | undefined =>
  lease >> 44n === mark ? Number((lease >> 32n) & 0xfffn) : undefined

export function createLeaseManager(members: Pick<ClusterClient, 'call'>, clock: Clock, random: Random) {
  const groups = new Map<number, Group>()
  const toLookAt = new Set<Key>()

  const groupOf = (ttlSeconds: number): Group => {
    const found = groups.get(ttlSeconds)
    if (found !== undefined) return found
    const renew = coalesceCalls(() => renewGroup(group))
    const renewedMs = clock.monotonicMs()
    const group: Group = { ttlSeconds, members: new Map(), unconfirmed: new Map(), lease: undefined, renewedMs, renew }
    groups.set(ttlSeconds, group)
    return group
  }

  const renewGroup = async (group: Group): Promise<LeaseId> => {
    const { ttlSeconds } = group
    const nowMs = clock.monotonicMs()
    if (group.lease !== undefined) {
      const options = { isIdempotent: true, endsAfterAnswer: true }
      const { ttl } = await members
        .call(etcdMethods.leaseKeepAlive, { id: group.lease }, options)
        .catch((error: unknown) => {
          // The lease has a key that this client may not refresh. That key must expire, and the others need a new lease.
          if (isRefusal(error, 'permissionDenied')) return { ttl: 0 }
          throw error
        })
      if (ttl > 0) {
        await removeOverdue(group, nowMs)
        await adoptUnconfirmed(group, nowMs)
        group.renewedMs = nowMs
        return group.lease
      }
      // The lease has expired or is left to expire, with its keys.
      group.members.clear()
      group.unconfirmed.clear()
    }
    group.lease = await grant(ttlSeconds)
    group.renewedMs = nowMs
    return group.lease
  }

  const grant = async (ttl: number): Promise<LeaseId> => {
    const randomBits = BigInt(Math.floor(random.next() * 2 ** 32))
    // With ID 0, the server chooses the ID.
    const id = ttl <= shortTtlSecondsMax ? (mark << 44n) | (BigInt(ttl) << 32n) | randomBits : 0n
    try {
      return (await members.call(etcdMethods.leaseGrant, { ttl, id }, { isIdempotent: true })).id
    } catch (error) {
      // The ID is taken by another machine, or by an earlier attempt whose response was lost. Try a new one.
      if (isRefusal(error, 'leaseExists')) return grant(ttl)
      throw error
    }
  }

  const secondsLeft = async (leases: readonly LeaseId[]): Promise<Map<LeaseId, number>> => {
    const left = new Map<LeaseId, number>()
    const waiting = [...new Set(leases)].filter((id) => id !== 0n)
    const ask = async (): Promise<void> => {
      for (let id = waiting.pop(); id !== undefined; id = waiting.pop()) {
        const { ttl } = await members.call(etcdMethods.leaseTimeToLive, { id }, { isIdempotent: true })
        if (ttl >= 0) left.set(id, ttl)
      }
    }
    try {
      await Promise.all(Array.from({ length: concurrentQueriesMax }, ask))
    } finally {
      waiting.length = 0
    }
    return left
  }

  /** Deletes keys that were not refreshed within their TTL. The shared lease would otherwise keep them alive. */
  const removeOverdue = async ({ members: keys, renewedMs, ttlSeconds }: Group, nowMs: number): Promise<void> => {
    const ttlMs = ttlSeconds * 1000
    // This client did not renew the lease for a whole TTL, so all its keys look expired. Give each another TTL.
    if (nowMs - renewedMs > ttlMs) for (const member of keys.values()) member.askedMs = nowMs
    const overdue = [...keys].filter(([, { askedMs }]) => nowMs - askedMs > ttlMs)
    const remove = async ([key, member]: readonly [Key, Member]): Promise<void> => {
      // Forget the key before the delete, so that a concurrent refresh writes it again.
      keys.delete(key)
      const success = [{ requestDeleteRange: { key: encodeUtf8(key) } }]
      const request = { compare: [modRevisionCompare(key, member.revision)], success }
      try {
        await members.call(etcdMethods.txn, request, { isIdempotent: true })
      } catch (error) {
        // Retry at the next renewal, without failing the refresh of the other keys.
        if (!keys.has(key) && !isRefusal(error, 'permissionDenied')) keys.set(key, member)
      }
    }
    await Promise.all(overdue.map(remove))
  }

  /**
   * Makes a member of each key that an unanswered put has attached to the lease, so that `removeOverdue` finds it. It
   * waits one TTL for a late put, and the key gets another TTL, because the read may show a newer put of this client.
   */
  const adoptUnconfirmed = async (group: Group, nowMs: number): Promise<void> => {
    const due = [...group.unconfirmed].filter(([, askedMs]) => nowMs - askedMs > group.ttlSeconds * 1000)
    const adopt = async ([key, askedMs]: readonly [Key, number]): Promise<void> => {
      const request = { key: encodeUtf8(key) }
      // After a failure, the next renewal reads again.
      const answer = await members.call(etcdMethods.range, request, { isIdempotent: true }).catch(() => undefined)
      if (answer === undefined || group.unconfirmed.get(key) !== askedMs) return
      group.unconfirmed.delete(key)
      const [found] = answer.kvs
      if (found === undefined || found.lease !== group.lease) return
      const { lease, modRevision } = found
      const value = decodeUtf8(found.value)
      group.members.set(key, { value, lease, revision: toRevision(modRevision), askedMs: clock.monotonicMs() })
    }
    await Promise.all(due.map(adopt))
  }

  /** Reads the `mod_revision` of all keys that are being refreshed, in linearizable batches. */
  const readRevisions = coalesceCalls(async (): Promise<ReadonlyMap<Key, number>> => {
    const keys = [...toLookAt]
    toLookAt.clear()
    const chunks = Array.from({ length: Math.ceil(keys.length / operationsMax) }, (_, at) =>
      keys.slice(at * operationsMax, (at + 1) * operationsMax),
    )
    const answers = await Promise.all(
      chunks.map((chunk) => {
        const success = chunk.map((key) => ({ requestRange: { key: encodeUtf8(key), keysOnly: true } }))
        return members.call(etcdMethods.txn, { success }, { isIdempotent: true })
      }),
    )
    const found = answers.flatMap(({ responses }) => responses.flatMap((response) => response.responseRange?.kvs ?? []))
    return new Map(found.map(({ key, modRevision }) => [decodeUtf8(key), modRevision]))
  })

  const forget = (key: Key): void => {
    for (const { members: keys, unconfirmed } of groups.values()) {
      keys.delete(key)
      unconfirmed.delete(key)
    }
  }

  return {
    /** Returns a lease that lasts at least `ttlSeconds` from now. */
    take: (ttlSeconds: number) => groupOf(ttlSeconds).renew(),
    /** Records that a key was deleted, or written without a TTL. */
    forget,
    /** Records that this client wrote a key with a lease. */
    wrote(key: Key, { ttlSeconds, ...written }: Written) {
      forget(key)
      groupOf(ttlSeconds).members.set(key, written)
    },
    /** Records that a put with a lease has failed in a way that leaves open whether it was applied. */
    mayHaveWritten(key: Key, ttlSeconds: number) {
      groupOf(ttlSeconds).unconfirmed.set(key, clock.monotonicMs())
    },
    /** Renews a key with its old value, after a full store has refused the new one. A removal could not be undone. */
    keep(key: Key, ttlSeconds: number) {
      const member = groupOf(ttlSeconds).members.get(key)
      if (member !== undefined) member.askedMs = clock.monotonicMs()
    },
    /** Renews a key's TTL. `undefined` if the key changed since this client wrote it; the caller must then put it. */
    async refresh(key: Key, value: string, ttlSeconds: number): Promise<Revision | undefined> {
      const group = groupOf(ttlSeconds)
      const member = group.members.get(key)
      if (member === undefined || member.value !== value) return undefined
      member.askedMs = clock.monotonicMs()
      toLookAt.add(key)
      const [lease, found] = await Promise.all([group.renew(), readRevisions()])
      return lease === member.lease && found.get(key) === member.revision ? toRevision(member.revision) : undefined
    },
    /** The remaining TTL of each lease. Expired leases and the ID 0 (no lease) are left out. */
    secondsLeft,
    /** The TTL of each lease. A short lease encodes its full TTL in its ID, which saves the LeaseTimeToLive request. */
    async lifetimes(leases: readonly LeaseId[]): Promise<TtlByLease> {
      const lifetimes = await secondsLeft(leases.filter((lease) => shortTtlOf(lease) === undefined))
      for (const lease of leases) {
        const short = shortTtlOf(lease)
        if (short !== undefined) lifetimes.set(lease, short)
      }
      return lifetimes
    },
  }
}
