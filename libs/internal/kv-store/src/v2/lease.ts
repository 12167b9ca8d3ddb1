/**
 * Leased keys. The leader keeps their deadline in memory, so the tree stores only their TTL: as a deadline that no
 * request can set and no `sync` reaches. Entries and snapshots thus keep their format (docs/formats/keyspace.md).
 */
import type { DeadlineMs } from './command.ts'

/** In the year 5138. The deadline of any other key is before the year 2263. */
const leasedFromMs = 1e14

/** The lease of a key. Every write of the key ends it, so the key's `modifiedIndex` identifies it. */
export type KeyLease = { readonly modifiedIndex: number; readonly ttlSeconds: number }

/** The stored deadline of a key that is leased with this TTL. */
export const leasedDeadlineMs = (ttlSeconds: number): number => leasedFromMs + ttlSeconds * 1000

/** The TTL of a leased key; undefined for any other deadline. */
export const leaseSecondsOf = (deadlineMs: DeadlineMs): number | undefined =>
  deadlineMs === undefined || deadlineMs < leasedFromMs ? undefined : (deadlineMs - leasedFromMs) / 1000

/** The deadline that clients see. For a leased key it is an upper bound: its full TTL from now. */
export const visibleDeadlineMs = (deadlineMs: number, nowMs: number): number =>
  deadlineMs < leasedFromMs ? deadlineMs : nowMs + (deadlineMs - leasedFromMs)
