/** Reads a range: counts, filters, sorts and cuts it as etcd does. */
import type { RangeRequest, RangeResult } from './command.ts'
import { compareBytes, fieldsOf, type KeyValueFields, withoutValue } from './key-value.ts'
import type { State } from './state.ts'

type SortTarget = NonNullable<RangeRequest['sortTarget']>

/** The caller has checked the request's revision. */
export function readRange(state: State, request: RangeRequest, dropValue = withoutValue): RangeResult {
  const { limit = 0, revision: asked = 0 } = request
  const revision = asked > 0 ? asked : state.revision
  const readsMax = readsMaxOf(request)
  let kvs: Uint8Array[] = []
  if (readsMax > 0) state.walk(request, revision, (_, version) => kvs.push(state.table.encodedOf(version)) < readsMax)
  const count = kvs.length < readsMax ? kvs.length : state.count(request, revision)
  if (hasFilter(request)) kvs = kvs.filter((kv) => passes(fieldsOf(kv), request))
  kvs = sort(kvs, request)
  const more = limit > 0 && kvs.length > limit
  if (more) kvs.length = limit
  return { kind: 'range', revision: state.revision, kvs: request.keysOnly ? kvs.map(dropValue) : kvs, more, count }
}

/** How many keys must be read. With a sort target but no order, etcd sorts only the first `limit + 1` keys. */
export function readsMaxOf(request: RangeRequest): number {
  const { limit = 0, sortOrder = 'none', sortTarget = 'key' } = request
  if (request.countOnly) return 0
  const isKeyOrder = sortOrder === 'none' || (sortOrder === 'ascend' && sortTarget === 'key')
  return limit > 0 && isKeyOrder && !hasFilter(request) ? limit + 1 : Number.POSITIVE_INFINITY
}

const hasFilter = (request: RangeRequest): boolean =>
  Boolean(request.minModRevision || request.maxModRevision || request.minCreateRevision || request.maxCreateRevision)

const passes = ({ modRevision, createRevision }: KeyValueFields, request: RangeRequest): boolean =>
  modRevision >= (request.minModRevision ?? 0) &&
  modRevision <= (request.maxModRevision || modRevision) &&
  createRevision >= (request.minCreateRevision ?? 0) &&
  createRevision <= (request.maxCreateRevision || createRevision)

/** Ties stay in key order, also when descending. */
function sort(kvs: Uint8Array[], { sortOrder, sortTarget = 'key' }: RangeRequest): Uint8Array[] {
  if (sortTarget === 'key') return sortOrder === 'descend' ? kvs.reverse() : kvs
  const [compare, sign] = [comparators[sortTarget], sortOrder === 'descend' ? -1 : 1]
  return kvs
    .map((kv) => ({ kv, fields: fieldsOf(kv) }))
    .sort((one, other) => sign * compare(one.fields, other.fields))
    .map(({ kv }) => kv)
}

const comparators: Record<Exclude<SortTarget, 'key'>, (one: KeyValueFields, other: KeyValueFields) => number> = {
  version: (one, other) => one.version - other.version,
  create: (one, other) => one.createRevision - other.createRevision,
  mod: (one, other) => one.modRevision - other.modRevision,
  value: (one, other) => compareBytes(one.value, other.value),
}
