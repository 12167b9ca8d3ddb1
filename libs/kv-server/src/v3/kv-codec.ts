/** Converts the KV service's messages to the store's operations, and their results back. Unknown enum values throw. */
import {
  type EtcdRequest,
  type EtcdResponseInit,
  etcdError,
  type RequestOp,
  type ResponseOpInit,
  type Compare as WireCompare,
} from '@cluster/etcd-api'
import type {
  Compare,
  DeleteRangeRequest,
  KeyRange,
  Operation,
  OperationResult,
  PutRequest,
  RangeRequest,
  TxnRequest,
} from '@cluster/kv-store'
import type { ByteString } from '@cluster/prelude'
import { requireKnown } from './errors.ts'

/** Copies bytes into a string of one character for each byte, which is how the store takes keys. */
export const toByteString = (bytes: Uint8Array): ByteString =>
  bytes.length === 0
    ? ''
    : (Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)).toString('latin1')

export const toKeyRange = ({ key, rangeEnd }: Readonly<Record<keyof KeyRange, Uint8Array>>) => ({
  key: toByteString(key),
  rangeEnd: toByteString(rangeEnd),
})

const sortOrders = { NONE: 'none', ASCEND: 'ascend', DESCEND: 'descend' } as const
const sortTargets = { KEY: 'key', VERSION: 'version', CREATE: 'create', MOD: 'mod', VALUE: 'value' } as const
const compareResults = { EQUAL: 'equal', GREATER: 'greater', LESS: 'less', NOT_EQUAL: 'not-equal' } as const

export function toRange(request: EtcdRequest<'range'>): RangeRequest {
  const { sortOrder, sortTarget } = request
  if (typeof sortOrder === 'number' || typeof sortTarget === 'number') throw etcdError('invalidSortOption')
  return {
    kind: 'range',
    key: toByteString(request.key),
    rangeEnd: toByteString(request.rangeEnd),
    limit: request.limit,
    revision: request.revision,
    sortOrder: sortOrders[sortOrder],
    sortTarget: sortTargets[sortTarget],
    serializable: request.serializable,
    keysOnly: request.keysOnly,
    countOnly: request.countOnly,
    minModRevision: request.minModRevision,
    maxModRevision: request.maxModRevision,
    minCreateRevision: request.minCreateRevision,
    maxCreateRevision: request.maxCreateRevision,
  }
}

export const toPut = ({ key, value, lease, prevKv, ignoreValue, ignoreLease }: EtcdRequest<'put'>): PutRequest => ({
  kind: 'put',
  key: toByteString(key),
  value,
  lease,
  prevKv,
  ignoreValue,
  ignoreLease,
})

export const toDeleteRange = (request: EtcdRequest<'deleteRange'>): DeleteRangeRequest => ({
  kind: 'delete-range',
  ...toKeyRange(request),
  prevKv: request.prevKv,
})

/** The decoder limits the depth of a message, and so that of this recursion. */
export const toTxn = ({ compare, success, failure }: EtcdRequest<'txn'>): TxnRequest => ({
  kind: 'txn',
  compare: compare.map(toCompare),
  success: success.map(toOperation),
  failure: failure.map(toOperation),
})

function toOperation({ requestRange, requestPut, requestDeleteRange, requestTxn }: RequestOp): Operation {
  if (requestPut !== undefined) return toPut(requestPut)
  if (requestRange !== undefined) return toRange(requestRange)
  if (requestDeleteRange !== undefined) return toDeleteRange(requestDeleteRange)
  if (requestTxn !== undefined) return toTxn(requestTxn)
  throw etcdError('keyNotFound')
}

/** An operand that is absent, or of another kind than the target, counts as zero or empty. */
function toCompare(compare: WireCompare): Compare {
  const { key, rangeEnd } = toKeyRange(compare)
  const result = compareResults[requireKnown(compare.result, 'compare result')]
  const target = requireKnown(compare.target, 'compare target')
  switch (target) {
    case 'VERSION':
      return { key, rangeEnd, result, target: 'version', operand: compare.version ?? 0 }
    case 'CREATE':
      return { key, rangeEnd, result, target: 'create', operand: compare.createRevision ?? 0 }
    case 'MOD':
      return { key, rangeEnd, result, target: 'mod', operand: compare.modRevision ?? 0 }
    case 'VALUE':
      return { key, rangeEnd, result, target: 'value', operand: compare.value ?? new Uint8Array() }
    case 'LEASE':
      return { key, rangeEnd, result, target: 'lease', operand: compare.lease ?? 0n }
    default:
      return target satisfies never
  }
}

/** The body of a transaction's response, without its header. */
export const toTxnResponse = ({
  succeeded,
  responses,
}: Extract<OperationResult, { kind: 'txn' }>): EtcdResponseInit<'txn'> => ({
  succeeded,
  responses: responses.map(toResponseOp),
})

/** Inner headers have only the revision, and that of a nested transaction is empty. */
function toResponseOp(result: OperationResult): ResponseOpInit {
  const header = { revision: result.revision }
  switch (result.kind) {
    case 'range':
      return { responseRange: { header, kvs: result.kvs, more: result.more, count: result.count } }
    case 'put':
      return { responsePut: { header, prevKv: result.prevKv } }
    case 'delete-range':
      return { responseDeleteRange: { header, deleted: result.deleted, prevKvs: result.prevKvs } }
    case 'txn':
      return { responseTxn: { header: {}, ...toTxnResponse(result) } }
    default:
      return result satisfies never
  }
}
