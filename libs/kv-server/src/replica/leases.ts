/**
 * The leases of both APIs, as the replica tracks them: leased keys of v2, and v3's leases.
 *
 * @see docs/decisions/046-renewals-in-memory.md
 */

import { type KeyLease, type LeaseId, leaseSecondsOf, type StorePath } from '@cluster/kv-store'
import type { Lease, LeaseTerms } from '@cluster/replica/internal'
import type { LoggedCommand, LoggedOutcome, Stores } from './stores.ts'

/** A leased key with at most this TTL gets half of it from a new leader, so that an election does not delay a failover. */
const shortTtlSecondsMax = 30

export const keyLeaseTerms = ({ modifiedIndex, ttlSeconds }: KeyLease): LeaseTerms => ({
  id: `k${modifiedIndex}`,
  ttlMs: ttlSeconds * 1000,
  graceMs: ttlSeconds * (ttlSeconds <= shortTtlSecondsMax ? 500 : 1000),
})

/** A lease of v3 with at most this TTL gets all of it from a new leader, as in etcd. */
const fullGraceSecondsMax = 15
/** Longer leases are renewed through the log, so their deadlines survive restarts. It is etcd's checkpoint interval. */
const memoryTtlSecondsMax = 300
/** The grace of those leases. Clients renew every third of a TTL, so half of one leaves them time. */
const graceMsMax = memoryTtlSecondsMax * 500
const waitMsMin = 1000

export const mvccLeaseTerms = (id: LeaseId, ttlSeconds: number): LeaseTerms => ({
  id: `${id}`,
  ttlMs: ttlSeconds * 1000,
  graceMs: isRenewedInLog(ttlSeconds)
    ? ttlSeconds * 1000
    : Math.max(Math.min(ttlSeconds, fullGraceSecondsMax) * 1000, ttlSeconds * 500),
})

export const isRenewedInLog = (ttlSeconds: number): boolean => ttlSeconds > memoryTtlSecondsMax

export type StoreLeases = ReturnType<typeof createStoreLeases>

const none: readonly never[] = []

export function createStoreLeases({ store, mvcc }: Stores) {
  let granted: Lease<LoggedCommand>[] = []

  const addKey = (path: StorePath, lease: KeyLease): void => {
    const compare = { value: undefined, index: lease.modifiedIndex }
    granted.push({
      ...keyLeaseTerms(lease),
      exists: () => store.leaseOf(path)?.modifiedIndex === lease.modifiedIndex,
      // The key gets a deadline that has passed, and the next `sync` expires it like any other.
      expiry: (timeMs) => ({ kind: 'compare-and-swap', path, value: '', compare, deadlineMs: timeMs, isRefresh: true }),
    })
  }

  const addLease = (id: LeaseId): void => {
    const lease = mvcc.leases.get(id)
    if (lease === undefined) return
    const exists = (): boolean => mvcc.leases.has(id)
    const expiry = (): LoggedCommand | undefined =>
      mvcc.alarms.some(({ type }) => type === 'corrupt') ? undefined : { kind: 'lease-revoke', id }
    if (!isRenewedInLog(lease.ttlSeconds))
      return void granted.push({ ...mvccLeaseTerms(id, lease.ttlSeconds), exists, expiry })
    // The leader looks at the deadline in the log again and again, the last time when it has passed.
    const graceMs = lease.deadlineMs === 0 ? waitMsMin : graceMsMax
    let waitMs = graceMs
    granted.push({
      id: `${id}`,
      get ttlMs() {
        return waitMs
      },
      graceMs,
      exists,
      expiry: (timeMs) => {
        const deadlineMs = mvcc.leases.get(id)?.deadlineMs ?? 0
        // A lease that was imported or restored has no deadline yet.
        if (deadlineMs === 0) return { kind: 'lease-renew', ids: [id] }
        const leftMs = deadlineMs - timeMs
        waitMs = Math.min(graceMsMax, Math.max(waitMsMin, Math.ceil(leftMs)))
        return leftMs > 0 ? undefined : expiry()
      },
    })
  }

  const addAllLeases = (): void => {
    for (const id of mvcc.leases.keys()) addLease(id)
  }

  return {
    noteApplied(command: LoggedCommand, outcome: LoggedOutcome): void {
      if (outcome.kind === 'changed') {
        const { path, node, index } = outcome.event
        const ttlSeconds = leaseSecondsOf(node?.deadlineMs)
        if (ttlSeconds !== undefined) addKey(path, { modifiedIndex: index, ttlSeconds })
      } else if (command.kind === 'lease-grant' && outcome.kind === 'lease-grant') addLease(command.id)
      else if (command.kind === 'lease-renew') command.ids.forEach(addLease)
      // The alarm may have refused expiries that the leader had appended.
      else if (command.kind === 'alarm' && command.alarm.type === 'corrupt') addAllLeases()
    },
    noteRestored(): void {
      for (const [path, lease] of store.leasedKeys()) addKey(path, lease)
      addAllLeases()
    },
    /** The leases that have been granted, or renewed through the log, since the last call. */
    take(): readonly Lease<LoggedCommand>[] {
      if (granted.length === 0) return none
      const taken = granted
      granted = []
      return taken
    },
  }
}
