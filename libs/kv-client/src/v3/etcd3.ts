/**
 * Implements `Kv` with etcd's v3 API. Each write is one transaction that returns the current value if its comparison
 * fails.
 * @see docs/rules/etcd-v3.md §4
 */

import { type CompareInit, etcdMethods, type KeyValue, type RequestOpInit } from '@cluster/etcd-api'
import type { Conflict, Key, Kv, KvEntry, PutOptions, Revision } from '@cluster/kv'
import {
  ancestorIsValueError,
  ancestorKeys,
  checkKey,
  checkPrefix,
  parseDeleteOptions,
  parsePutOptions,
  toRevision,
  toWellFormed,
  validateAbortSignal,
  validateWatchArguments,
} from '@cluster/kv/internal'
import { err, isClusterError, ok, type Result } from '@cluster/prelude'
import type { EtcdClientState, EtcdStore } from '../connect-options.ts'
import { unlessAborted } from '../unless-aborted.ts'
import { isRefusal } from './classify-failure.ts'
import type { ClusterClient } from './cluster-client.ts'
import { keyAbsentCompare, keyPresentCompare, preconditionToCompares } from './comparisons.ts'
import { createLeaseManager, type LeaseId, type TtlByLease } from './leases.ts'
import { decodeUtf8, encodeUtf8 } from './utf8.ts'
import { watchLoop } from './watch-loop.ts'

/** The page size of a range. All pages are read at the same revision. */
const pageSize = 5000
/**
 * As in v2, a put of `/a/b` fails if `/a` holds a value. Only this many ancestors are checked, because etcd allows at
 * most 128 comparisons in a transaction.
 */
const directoriesMax = 100

type RangeResult = { readonly revision: Revision; readonly clusterId: bigint | undefined; readonly found: KeyValue[] }

/** Creates a `Kv` on the members of one cluster. */
export function createEtcd3Kv(members: ClusterClient, context: EtcdClientState): Kv & Pick<EtcdStore, 'clusterId'> {
  const { clock, random, root } = context
  const leases = createLeaseManager(members, clock, random)
  const base = root === '/' ? '' : root
  let clusterId: bigint | undefined
  /** Cleared after "permission denied": a user who may not read the ancestors of a key writes without checking them. */
  let mayReadAncestors = true

  const onWire = (key: Key): string => (key === '/' ? base : base + key)
  const fromWire = (key: Uint8Array): Key => decodeUtf8(key).slice(base.length)
  /** The key range below a prefix; `0` is the character after `/`. */
  const below = (prefix: Key) => ({ key: encodeUtf8(`${onWire(prefix)}/`), rangeEnd: encodeUtf8(`${onWire(prefix)}0`) })

  const entryOf = ({ key, value, modRevision, createRevision, lease }: KeyValue, left: TtlByLease): KvEntry => ({
    key: fromWire(key),
    value: decodeUtf8(value),
    revision: toRevision(modRevision),
    ...(createRevision === modRevision ? {} : { createdRevision: toRevision(createRevision) }),
    ...(lease === 0n ? {} : { ttlSeconds: left.get(lease) ?? 0 }),
  })

  const readEntry = async (found: KeyValue | undefined): Promise<KvEntry | undefined> =>
    found === undefined ? undefined : entryOf(found, await leases.secondsLeft([found.lease]))

  const conflict = async (key: Key, found: KeyValue | undefined): Promise<Result<Revision, Conflict>> =>
    err({ kind: 'conflict', key, found: await readEntry(found) })

  const write = async (key: Key, compare: readonly CompareInit[], operation: RequestOpInit, signal?: AbortSignal) => {
    const above = mayReadAncestors ? ancestorKeys(key).slice(-directoriesMax).map(onWire) : []
    const compares = [...above.map(keyAbsentCompare), ...compare]
    const request = {
      compare: compares,
      success: [operation],
      // A write that cannot fail reads nothing, so it needs no right to read the key.
      failure:
        compares.length === 0 ? [] : [onWire(key), ...above].map((key) => ({ requestRange: { key: encodeUtf8(key) } })),
    }
    const { succeeded, header, responses } = await members.call(etcdMethods.txn, request, {
      isIdempotent: false,
      signal,
    })
    if (succeeded) return ok(toRevision(header?.revision ?? 0))
    const [found, ...blocking] = responses.map((response) => response.responseRange?.kvs[0])
    const blocked = blocking.find((value) => value !== undefined)
    if (blocked === undefined) return conflict(key, found)
    throw ancestorIsValueError(key, fromWire(blocked.key))
  }

  const putOnce = async (key: Key, value: string, options: PutOptions): Promise<Result<Revision, Conflict>> => {
    const { onlyIf, ttlSeconds, isRefresh, signal } = options
    const wire = onWire(key)
    const askedMs = clock.monotonicMs()
    if (isRefresh === true && ttlSeconds !== undefined) {
      const revision = await unlessAborted(leases.refresh(wire, value, ttlSeconds), signal)
      if (revision !== undefined && (onlyIf?.kind !== 'revision' || onlyIf.revision === revision)) return ok(revision)
    }
    const lease: LeaseId = ttlSeconds === undefined ? 0n : await unlessAborted(leases.take(ttlSeconds), signal)
    const compare = onlyIf === undefined ? [] : preconditionToCompares(wire, onlyIf)
    const requestPut = { key: encodeUtf8(wire), value: encodeUtf8(value), lease }
    const written = await write(key, compare, { requestPut }, signal).catch((error: unknown) => {
      if (ttlSeconds === undefined) throw error
      if (isRefusal(error, 'noSpace')) leases.keep(wire, ttlSeconds)
      else leases.mayHaveWritten(wire, ttlSeconds)
      throw error
    })
    if (!written.ok) return written
    if (ttlSeconds === undefined) leases.forget(wire)
    else leases.wrote(wire, { value, lease, ttlSeconds, askedMs, revision: written.value })
    return written
  }

  return {
    clusterId: () => clusterId?.toString(16),
    async range(prefix, signal) {
      checkPrefix(prefix)
      validateAbortSignal(signal)
      const { key: first, rangeEnd } = below(prefix)
      const { revision, found, ...read } = await readRange(members, first, rangeEnd, signal)
      clusterId = read.clusterId
      const lifetimes = await leases.lifetimes(found.map(({ lease }) => lease))
      return { revision, entries: found.map((one) => entryOf(one, lifetimes)) }
    },

    async get(key, signal) {
      checkKey(key)
      validateAbortSignal(signal)
      const request = { key: encodeUtf8(onWire(key)) }
      const { kvs } = await members.call(etcdMethods.range, request, { isIdempotent: true, signal })
      return readEntry(kvs[0])
    },

    async put(key, value, options) {
      const given = parsePutOptions(key, value, options)
      const text = toWellFormed(value)
      // Read before the attempt, because a concurrent put may clear it.
      const checksAncestors = mayReadAncestors
      try {
        return await putOnce(key, text, given)
      } catch (error) {
        // Retry once if the lease expired before the put, or if the ancestor check was denied. Neither wrote anything.
        const isLeaseLost = isRefusal(error, 'leaseNotFound')
        const isAboveForbidden = checksAncestors && isRefusal(error, 'permissionDenied')
        if (!isLeaseLost && !isAboveForbidden) throw error
        if (isAboveForbidden) mayReadAncestors = false
        return putOnce(key, text, given)
      }
    },

    async delete(key, options) {
      const { onlyIf, signal } = parseDeleteOptions(key, options)
      const wire = onWire(key)
      const request = {
        compare: [keyPresentCompare(wire), ...(onlyIf === undefined ? [] : preconditionToCompares(wire, onlyIf))],
        success: [{ requestDeleteRange: { key: encodeUtf8(wire) } }],
        failure: [{ requestRange: { key: encodeUtf8(wire) } }],
      }
      const { succeeded, header, responses } = await members.call(etcdMethods.txn, request, {
        isIdempotent: false,
        signal,
      })
      if (!succeeded) return conflict(key, responses[0]?.responseRange?.kvs[0])
      leases.forget(wire)
      return ok(toRevision(header?.revision ?? 0))
    },

    async deletePrefix(prefix, signal) {
      checkPrefix(prefix)
      validateAbortSignal(signal)
      const itself = prefix === '/' ? [] : [{ requestDeleteRange: { key: encodeUtf8(onWire(prefix)) } }]
      const success = [...itself, { requestDeleteRange: below(prefix) }]
      const { header } = await members.call(etcdMethods.txn, { success }, { isIdempotent: false, signal })
      return toRevision(header?.revision ?? 0)
    },

    async *watch(prefix, after, signal, { needsExpiry = () => true } = {}) {
      validateWatchArguments(prefix, after, signal)
      const { key: first, rangeEnd: end } = below(prefix)
      const shared = { ...context, members, leases }
      yield* watchLoop({ ...shared, first, end, keyOf: fromWire, after, clusterId, needsExpiry, signal })
    },
  }
}

/** Reads the range [first, end) page by page, at one revision. */
async function readRange(
  members: ClusterClient,
  first: Uint8Array,
  end: Uint8Array,
  signal?: AbortSignal,
): Promise<RangeResult> {
  const readPage = (key: Uint8Array, revision: number) =>
    members.call(etcdMethods.range, { key, rangeEnd: end, revision, limit: pageSize }, { isIdempotent: true, signal })
  const found: KeyValue[] = []
  let page = await readPage(first, 0)
  const revision = toRevision(page.header?.revision ?? 0)
  for (;;) {
    found.push(...page.kvs)
    const last = page.kvs.at(-1)
    if (!page.more || last === undefined) return { revision, clusterId: page.header?.clusterId, found }
    try {
      page = await readPage(Uint8Array.from([...last.key, 0]), revision)
    } catch (error) {
      // If the revision was compacted between two pages, start again.
      if (!isClusterError(error, 'kv/compacted')) throw error
      return readRange(members, first, end, signal)
    }
  }
}
