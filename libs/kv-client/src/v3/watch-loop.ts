/**
 * A v3 watch that reconnects: each new stream starts after the last event, on the preferred endpoint.
 * @see docs/rules/etcd-v3.md §5
 */

import { type EtcdResponse, etcdMethods, type WatchEvent } from '@cluster/etcd-api'
import { GrpcError } from '@cluster/grpc'
import { type Key, KvError, type KvEvent, type Revision } from '@cluster/kv'
import { toRevision } from '@cluster/kv/internal'
import { jitteredBackoffMs } from '@cluster/prelude'
import type { EtcdClientState } from '../connect-options.ts'
import type { Endpoint } from '../endpoints.ts'
import { watchRetryPolicy } from '../failover.ts'
import { classifyFailure } from './classify-failure.ts'
import type { ClusterClient } from './cluster-client.ts'
import type { LeaseId, LeaseManager } from './leases.ts'
import { decodeUtf8 } from './utf8.ts'

type WatchOptions = Omit<EtcdClientState, 'members'> & {
  readonly members: ClusterClient
  readonly leases: LeaseManager
  /** The watched range is [first, end). */
  readonly first: Uint8Array
  readonly end: Uint8Array
  readonly keyOf: (key: Uint8Array) => Key
  readonly after: Revision
  /** The ID of the cluster that `after` belongs to, if known. */
  readonly clusterId: bigint | undefined
  /** Selects the keys whose delete events must tell lease expiry from deletion; see `WatchOptions` of `@cluster/kv`. */
  readonly needsExpiry: (key: Key) => boolean
  readonly signal: AbortSignal
}

/**
 * Yields events in the server's batches, and returns when the signal aborts.
 * @throws KvError `kv/compacted`; `kv/unavailable`, `kv/timeout`, `kv/invalid-answer` or `kv/refused` if all endpoints
 *   fail
 */
export async function* watchLoop(options: WatchOptions): AsyncGenerator<readonly KvEvent[], void, undefined> {
  const { members, endpoints, clock, random, log, first, end, signal, clusterId } = options
  let next = options.after + 1
  let failuresInRow = 0
  while (!signal.aborted) {
    const openedAtMs = clock.monotonicMs()
    let endpoint: Endpoint | undefined
    try {
      await checkHistory(options, next - 1)
      ;[endpoint = ''] = endpoints.inOrder()
      const stream = await members.open(endpoint, etcdMethods.watch, signal)
      const createRequest = { key: first, rangeEnd: end, startRevision: next, progressNotify: true, prevKv: true }
      stream.send({ createRequest })
      for await (const response of stream) {
        if (response.canceled) throw cancelled(response, endpoint, members)
        if (clusterId !== undefined && response.header?.clusterId !== clusterId) {
          throw new KvError('kv/compacted', `${endpoint} belongs to another cluster than the revision ${next - 1}`)
        }
        if (response.created) continue
        const events = await readEvents(response.events, options)
        failuresInRow = 0
        if (events.length > 0) yield events
        // A response without events is a progress notification. It advances an idle watch, so that a compaction does
        // not overtake it.
        next = (events.at(-1)?.revision ?? response.header?.revision ?? next - 1) + 1
      }
      throw new KvError('kv/unavailable', `${endpoint} ended the watch`)
    } catch (failure) {
      if (signal.aborted) return
      // No endpoint was chosen yet, so `checkHistory` threw this error, and it has already tried every member.
      if (endpoint === undefined) throw failure
      const error = failure instanceof GrpcError ? classifyFailure(failure, endpoint).error : failure
      if (!(error instanceof KvError) || isFinal(error)) throw error
      endpoints.failed(endpoint)
      // A long-lived stream resets the backoff, however it ended.
      if (clock.monotonicMs() - openedAtMs > watchRetryPolicy.maxMs) failuresInRow = 0
      failuresInRow += 1
      log.debug('watch cut', { endpoint, reason: error.message, next })
      if (failuresInRow >= watchRetryPolicy.failuresMax) throw error
      await clock.sleep(jitteredBackoffMs(watchRetryPolicy, failuresInRow - 1, random), signal)
    }
  }
}

const isFinal = ({ code }: KvError): boolean => code === 'kv/compacted' || code === 'kv/refused'

/**
 * Reads at `revision` to check that it is neither compacted nor in the future. A watch alone would silently wait for a
 * future revision after a restore, and etcd 3.4 drops a delete event at exactly the compacted revision.
 */
async function checkHistory({ members, first, signal }: WatchOptions, revision: number): Promise<void> {
  if (revision === 0) return
  await members.call(etcdMethods.range, { key: first, revision, countOnly: true }, { isIdempotent: true, signal })
}

function cancelled(
  { compactRevision, cancelReason }: EtcdResponse<'watch'>,
  endpoint: string,
  members: ClusterClient,
): KvError {
  if (compactRevision !== 0) {
    const text = `${endpoint} has compacted its history up to revision ${compactRevision}`
    return new KvError('kv/compacted', text, { hint: 'read again' })
  }
  if (cancelReason.includes('invalid auth token') || cancelReason.includes('user name is empty')) {
    members.logOut()
    return new KvError('kv/unavailable', `${endpoint}: ${cancelReason}`)
  }
  return new KvError('kv/refused', `${endpoint} refused to watch: ${cancelReason}`, {
    hint: 'the user needs to read everything below the prefix: etcdctl role grant-permission',
  })
}

/**
 * Converts v3 events to `KvEvent`s. v3 events carry no TTL and do not distinguish expiry from deletion, so both are
 * derived from the key's lease. Expiry is checked only for keys that `needsExpiry` selects: if 500 of 1,000 machines
 * failed, the rest would otherwise send 250,000 LeaseTimeToLive calls.
 */
async function readEvents(
  events: readonly WatchEvent[],
  { leases, keyOf, needsExpiry }: WatchOptions,
): Promise<readonly KvEvent[]> {
  const leaseOf = ({ type, kv, prevKv }: WatchEvent): LeaseId => (type === 'PUT' ? kv : prevKv)?.lease ?? 0n
  const written = events.filter(({ type }) => type === 'PUT').map(leaseOf)
  const inDoubt = new Set(
    events.filter(({ type, kv }) => type !== 'PUT' && kv !== undefined && needsExpiry(keyOf(kv.key))),
  )
  const [lifetimes, left] = await Promise.all([
    leases.lifetimes(written),
    leases.secondsLeft([...inDoubt].map(leaseOf)),
  ])
  return events.flatMap((event): KvEvent[] => {
    const { type, kv } = event
    if (kv === undefined) return []
    const key = keyOf(kv.key)
    const revision = toRevision(kv.modRevision)
    const lease = leaseOf(event)
    // The leader may still list an expired lease, with a TTL of 0.
    const hasEnded = lease !== 0n && (left.get(lease) ?? 0) === 0
    if (type !== 'PUT') return [{ type: 'delete', key, revision, expired: inDoubt.has(event) && hasEnded }]
    const put = { type: 'put', key, value: decodeUtf8(kv.value), revision } as const
    return [lease === 0n ? put : { ...put, ttlSeconds: lifetimes.get(lease) ?? 0 }]
  })
}
