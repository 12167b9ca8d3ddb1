/** What the KV service must answer, computed from plain maps (docs/rules/etcd-v3.md §4). It shares no code with the store. */
import type { Compare, EtcdRequest, KeyValue, RequestOp, ResponseOp } from '@cluster/etcd-api'

/** The keys that exist at one revision. */
export type Keys = ReadonlyMap<string, KeyValue>
export type Range = { readonly key: Uint8Array; readonly rangeEnd?: Uint8Array | undefined }

export const latin1 = (bytes: Uint8Array): string => String.fromCharCode(...bytes)

/** A value is the number of its write in four bytes, and padding. */
export const writeOf = ({ value }: { readonly value: Uint8Array }): string =>
  `${value.subarray(0, 4).join('.')}/${value.length}`

export const textOf = (kv: KeyValue | undefined): string =>
  kv === undefined
    ? 'nothing'
    : `${latin1(kv.key)}=${writeOf(kv)} (${kv.createRevision}, ${kv.modRevision}, ${kv.version}, ${kv.lease})`

export const deletionOf = (key: Uint8Array, modRevision: number): KeyValue => ({
  key,
  value: new Uint8Array(),
  createRevision: 0,
  modRevision,
  version: 0,
  lease: 0n,
})

/** The version that a put makes. */
export const successorOf = (
  before: KeyValue | undefined,
  { key, value, lease }: Pick<KeyValue, 'key' | 'value' | 'lease'>,
  modRevision: number,
): KeyValue => ({
  key,
  value,
  lease,
  modRevision,
  createRevision: before?.createRevision ?? modRevision,
  version: (before?.version ?? 0) + 1,
})

export function contains({ key, rangeEnd }: Range, other: Uint8Array): boolean {
  const order = Buffer.compare(other, key)
  if (!rangeEnd?.length) return order === 0
  return order >= 0 && (latin1(rangeEnd) === '\0' || Buffer.compare(other, rangeEnd) < 0)
}

/** In key order. */
export const within = (keys: Keys, range: Range): KeyValue[] =>
  [...keys.values()].filter(({ key }) => contains(range, key)).sort((one, other) => Buffer.compare(one.key, other.key))

/** The part of a response that `execute` predicts. */
export function answerOf({
  responseRange,
  responsePut,
  responseDeleteRange,
  responseTxn,
}: Partial<ResponseOp>): string {
  if (responseRange) return `${responseRange.count} ${responseRange.more} [${responseRange.kvs.map(textOf)}]`
  if (responseDeleteRange) return `${responseDeleteRange.deleted} [${responseDeleteRange.prevKvs.map(textOf)}]`
  if (responseTxn) return `${responseTxn.succeeded} [${responseTxn.responses.map(answerOf)}]`
  return responsePut ? `after ${textOf(responsePut.prevKv)}` : 'no response'
}

/** Runs an operation on the state at `revision`. Returns its answer, and the changes of the next revision in order. */
export function execute(operation: Partial<RequestOp>, revision: number, keysAt: (revision: number) => Keys) {
  const keys = new Map(keysAt(revision))
  const changes: KeyValue[] = []
  const run = ({ requestRange, requestPut, requestDeleteRange, requestTxn }: Partial<RequestOp>): string => {
    if (requestRange) return read(requestRange.revision > 0 ? keysAt(requestRange.revision) : keys, requestRange)
    if (requestTxn) {
      // Nested comparisons too see the state before the transaction.
      const succeeded = requestTxn.compare.every((compare) => holds(keysAt(revision), compare))
      return `${succeeded} [${(succeeded ? requestTxn.success : requestTxn.failure).map(run)}]`
    }
    if (requestDeleteRange) {
      const deleted = within(keys, requestDeleteRange)
      for (const { key } of deleted) keys.delete(latin1(key))
      changes.push(...deleted.map(({ key }) => deletionOf(key, revision + 1)))
      return `${deleted.length} [${requestDeleteRange.prevKv ? deleted.map(textOf) : ''}]`
    }
    if (!requestPut) return 'no request'
    const before = keys.get(latin1(requestPut.key))
    const after = successorOf(before, requestPut, revision + 1)
    keys.set(latin1(after.key), after)
    changes.push(after)
    return `after ${textOf(requestPut.prevKv ? before : undefined)}`
  }
  return { answer: run(operation), changes }
}

/** The sign of the difference in one field. */
function orderBy(target: string | number, one: Partial<KeyValue>, other: Partial<KeyValue> | Compare): number {
  const none = new Uint8Array()
  if (target === 'KEY') return Buffer.compare(one.key ?? none, other.key ?? none)
  if (target === 'VALUE') return Buffer.compare(one.value ?? none, other.value ?? none)
  if (target === 'LEASE') return Math.sign(Number((one.lease ?? 0n) - (other.lease ?? 0n)))
  const field = target === 'VERSION' ? 'version' : target === 'CREATE' ? 'createRevision' : 'modRevision'
  return Math.sign((one[field] ?? 0) - (other[field] ?? 0))
}

function holds(keys: Keys, compare: Compare): boolean {
  const holdsFor = (kv: Partial<KeyValue>): boolean => {
    const order = orderBy(compare.target, kv, compare)
    return compare.result === 'NOT_EQUAL' ? order !== 0 : compare.result === ['LESS', 'EQUAL', 'GREATER'][order + 1]
  }
  const found = within(keys, compare)
  return found.length > 0 ? found.every(holdsFor) : compare.target !== 'VALUE' && holdsFor({})
}

/** For requests that give a sort target only with an order. */
function read(keys: Keys, request: EtcdRequest<'range'>): string {
  const { limit, sortTarget, sortOrder, countOnly, keysOnly } = request
  const isBetween = (revision: number, min: number, max: number): boolean =>
    revision >= min && revision <= (max || revision)
  const found = within(keys, request)
  const kvs = (countOnly ? [] : found)
    .filter(({ modRevision }) => isBetween(modRevision, request.minModRevision, request.maxModRevision))
    .filter(({ createRevision }) => isBetween(createRevision, request.minCreateRevision, request.maxCreateRevision))
    .sort((one, other) => (sortOrder === 'DESCEND' ? -1 : 1) * orderBy(sortTarget, one, other))
    .map((kv) => (keysOnly ? { ...kv, value: new Uint8Array() } : kv))
  return `${found.length} ${limit > 0 && kvs.length > limit} [${kvs.slice(0, limit || undefined).map(textOf)}]`
}
