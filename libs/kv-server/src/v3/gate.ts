/**
 * Translates v3 requests to those that the embedding program's limits for a client (`ClientAccessFilter`) decide on, so
 * that one policy serves both APIs. A request that v2 has no counterpart for is refused. Pure.
 */

import type { StoreRequest } from '@cluster/auth'
import { type EtcdMethodName, etcdMethods } from '@cluster/etcd-api'
import {
  type Compare,
  type DeleteRangeRequest,
  isReadOnly,
  type KeyRange,
  type KeyValueFields,
  type Operation,
  type PutRequest,
} from '@cluster/kv-store/v3'
import type { ByteString } from '@cluster/prelude'
import type { AccessRequest } from './access-request.ts'
import { toByteString } from './kv-codec.ts'

/** The methods that tell what these routes of v2 tell. */
const routes: Readonly<Partial<Record<EtcdMethodName, string>>> = {
  status: '/status',
  memberList: '/v2/members',
  healthCheck: '/health',
  healthWatch: '/health',
}

/** These are decided by their keys. */
const keyMethods: readonly EtcdMethodName[] = [
  'range',
  'put',
  'deleteRange',
  'txn',
  'watch',
  'leaseGrant',
  'leaseRevoke',
  'leaseKeepAlive',
  'leaseTimeToLive',
]

const refused = (what: string): StoreRequest => ({ kind: 'route', method: 'POST', path: what })

/**
 * The reads and routes of v2 that must all be allowed. A route with POST is one that no limited client has. A write must
 * also pass `toGateWrite`.
 */
export function toGateRequests(request: AccessRequest): readonly StoreRequest[] {
  switch (request.kind) {
    case 'method': {
      const path = routes[request.name]
      if (path !== undefined) return [{ kind: 'route', method: 'GET', path }]
      return keyMethods.includes(request.name) ? [] : [refused(etcdMethods[request.name].path)]
    }
    case 'watch':
      return [readOf(request.range)]
    case 'range':
    case 'put':
    case 'delete-range':
    case 'txn':
      return isReadOnly(request) || singleWriteOf(request) ? readsOf(request) : [refused(`/v3/${request.kind}`)]
    case 'lease-time-to-live':
      return request.withKeys ? [refused(`/v3/${request.kind}`)] : []
    case 'lease-grant':
    case 'lease-revoke':
    case 'lease-renew':
      return []
    default:
      return [refused(`/v3/${request.kind}`)]
  }
}

/** A comparison is a read, because its result tells about the key. Both branches count, whichever runs. */
function readsOf(operation: Operation): StoreRequest[] {
  if (operation.kind !== 'txn') return operation.kind === 'range' || operation.prevKv ? [readOf(operation)] : []
  return [...operation.compare.map(readOf), ...[...operation.success, ...operation.failure].flatMap(readsOf)]
}

/** A write of one key, and the comparisons of that key under which it happens. */
export type SingleWrite = { readonly write: PutRequest | DeleteRangeRequest; readonly compare: readonly Compare[] }

/**
 * Undefined unless the operation is what v2 can do: one put or delete of one key, perhaps under a condition. Every member
 * runs a transaction that writes, so it may compare and read only single keys.
 */
export function singleWriteOf(operation: Operation): SingleWrite | undefined {
  const { compare, success, failure } =
    operation.kind === 'txn' ? operation : { compare: [], success: [operation], failure: [] }
  const [write, ...others] = success.filter(({ kind }) => kind !== 'range')
  if (write === undefined || write.kind === 'txn' || write.kind === 'range' || others.length > 0) return undefined
  if (failure.some(({ kind }) => kind !== 'range') || !isCleanPath(write.key)) return undefined
  if ([...compare, ...success, ...failure].some((one) => 'rangeEnd' in one && one.rangeEnd)) return undefined
  return { write, compare: compare.filter(({ key }) => key === write.key) }
}

/** v2 normalizes its keys, and the policy relies on that: it would take `..` or an empty segment for a name. */
const isCleanPath = (key: ByteString): boolean => key.startsWith('/') && !/\/\.{0,2}(\/|$)/.test(key)

/**
 * Describes a write as `toAccessCheckRequest` describes the same write of v2.
 *
 * @param current the key as it is when the write is applied
 * @param ttlSeconds that of the lease which the key has afterwards
 */
export function toGateWrite(
  { write, compare }: SingleWrite,
  current: KeyValueFields | undefined,
  ttlSeconds: number | undefined,
): StoreRequest {
  const { key } = write
  const stored = current && toByteString(current.value)
  const [condition] = compare.flatMap((one) => conditionOf(one, stored, current?.modRevision))
  const replaces = condition === undefined ? stored : condition.replaces
  const comparedBytes = compare.reduce((sum, one) => sum + (one.target === 'value' ? one.operand.length : 0), 0)
  if (write.kind === 'delete-range') return { kind: 'delete', key, replaces, comparedBytes }
  return {
    kind: 'put',
    key,
    replaces,
    comparedBytes,
    value: write.ignoreValue ? (replaces ?? '') : toByteString(write.value),
    ttlSeconds,
    isConditional: condition !== undefined,
    isPermanent: current?.lease === 0n,
  }
}

/** For the counterparts of `prevValue`, `prevExist=false` and `prevIndex`: the value that is replaced if they hold. */
function conditionOf(compare: Compare, stored: ByteString | undefined, modRevision: number | undefined) {
  if (compare.result !== 'equal' || compare.target === 'lease') return []
  if (compare.target === 'value') return [{ replaces: toByteString(compare.operand) }]
  if (compare.operand === 0) return [{ replaces: undefined }]
  return compare.target === 'mod' ? [{ replaces: compare.operand === modRevision ? stored : undefined }] : []
}

/** A range counts as a recursive read of a directory that contains it. `0` is the character after `/`. */
function readOf({ key, rangeEnd }: KeyRange): StoreRequest {
  if (!rangeEnd) return { kind: 'read', key }
  const last =
    rangeEnd.endsWith('0') && key.startsWith(`${rangeEnd.slice(0, -1)}/`) ? `${rangeEnd.slice(0, -1)}/` : rangeEnd
  let length = 0
  while (length < key.length && key[length] === last[length]) length++
  return { kind: 'read', key: key.slice(0, Math.max(0, key.slice(0, length).lastIndexOf('/'))) || '/' }
}
