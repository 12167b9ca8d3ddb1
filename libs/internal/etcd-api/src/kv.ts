/**
 * The messages and methods of the KV service.
 * @see docs/rules/etcd-v3.md §2
 */
import { type DecodedMessage, field, type MessageInit, message, method, type ProtobufMessageType } from '@cluster/grpc'
import { header, headerOnly, keyValue, type ResponseHeader, type ResponseHeaderInit } from './shared-messages.ts'

const rangeRequest = message('RangeRequest', {
  key: field.bytes(1),
  rangeEnd: field.bytes(2),
  limit: field.clampedInt64(3),
  revision: field.clampedInt64(4),
  sortOrder: field.enum(5, ['NONE', 'ASCEND', 'DESCEND']),
  sortTarget: field.enum(6, ['KEY', 'VERSION', 'CREATE', 'MOD', 'VALUE']),
  serializable: field.bool(7),
  keysOnly: field.bool(8),
  countOnly: field.bool(9),
  minModRevision: field.clampedInt64(10),
  maxModRevision: field.clampedInt64(11),
  minCreateRevision: field.clampedInt64(12),
  maxCreateRevision: field.clampedInt64(13),
})
const rangeResponse = message('RangeResponse', {
  header,
  kvs: field.repeated(field.embedded(2, keyValue)),
  more: field.bool(3),
  count: field.int64(4),
})
const putRequest = message('PutRequest', {
  key: field.bytes(1),
  value: field.bytes(2),
  lease: field.id(3),
  prevKv: field.bool(4),
  ignoreValue: field.bool(5),
  ignoreLease: field.bool(6),
})
const putResponse = message('PutResponse', { header, prevKv: field.embedded(2, keyValue) })
const deleteRangeRequest = message('DeleteRangeRequest', {
  key: field.bytes(1),
  rangeEnd: field.bytes(2),
  prevKv: field.bool(3),
})
const deleteRangeResponse = message('DeleteRangeResponse', {
  header,
  deleted: field.int64(2),
  prevKvs: field.repeated(field.embedded(3, keyValue)),
})

const compareFields = {
  result: field.enum(1, ['EQUAL', 'GREATER', 'LESS', 'NOT_EQUAL']),
  target: field.enum(2, ['VERSION', 'CREATE', 'MOD', 'VALUE', 'LEASE']),
  key: field.bytes(3),
  version: field.oneof(field.clampedInt64(4)),
  createRevision: field.oneof(field.clampedInt64(5)),
  modRevision: field.oneof(field.clampedInt64(6)),
  value: field.oneof(field.bytes(7)),
  lease: field.oneof(field.id(8)),
  rangeEnd: field.bytes(64),
}
/** One condition of a transaction. */
export type Compare = DecodedMessage<typeof compareFields>
/** A `Compare` to encode. */
export type CompareInit = MessageInit<typeof compareFields>
const compare = message('Compare', compareFields)

const requestOpFields = {
  requestRange: field.oneof(field.message(1, () => rangeRequest)),
  requestPut: field.oneof(field.message(2, () => putRequest)),
  requestDeleteRange: field.oneof(field.message(3, () => deleteRangeRequest)),
}
/** One operation of a transaction. At most one member is set. */
export type RequestOp = DecodedMessage<typeof requestOpFields> & { readonly requestTxn: TxnRequest | undefined }
/** A `RequestOp` to encode. */
export type RequestOpInit = MessageInit<typeof requestOpFields> & { readonly requestTxn?: TxnRequestInit | undefined }
const requestOp: ProtobufMessageType<RequestOp, RequestOpInit> = message('RequestOp', {
  ...requestOpFields,
  requestTxn: field.oneof(field.message(4, () => txnRequest)),
})

/** A transaction. Transactions nest, so their types cannot be inferred from the tables. */
export type TxnRequest = {
  readonly compare: readonly Compare[]
  readonly success: readonly RequestOp[]
  readonly failure: readonly RequestOp[]
}
/** A `TxnRequest` to encode. */
export type TxnRequestInit = {
  readonly compare?: readonly CompareInit[] | undefined
  readonly success?: readonly RequestOpInit[] | undefined
  readonly failure?: readonly RequestOpInit[] | undefined
}
const txnRequest: ProtobufMessageType<TxnRequest, TxnRequestInit> = message('TxnRequest', {
  compare: field.repeated(field.message(1, () => compare)),
  success: field.repeated(field.message(2, () => requestOp)),
  failure: field.repeated(field.message(3, () => requestOp)),
})

const responseOpFields = {
  responseRange: field.oneof(field.message(1, () => rangeResponse)),
  responsePut: field.oneof(field.message(2, () => putResponse)),
  responseDeleteRange: field.oneof(field.message(3, () => deleteRangeResponse)),
}
/** One result of a transaction. At most one member is set. */
export type ResponseOp = DecodedMessage<typeof responseOpFields> & { readonly responseTxn: TxnResponse | undefined }
/** A `ResponseOp` to encode. */
export type ResponseOpInit = MessageInit<typeof responseOpFields> & {
  readonly responseTxn?: TxnResponseInit | undefined
}
const responseOp: ProtobufMessageType<ResponseOp, ResponseOpInit> = message('ResponseOp', {
  ...responseOpFields,
  responseTxn: field.oneof(field.message(4, () => txnResponse)),
})

/** The result of a transaction. */
export type TxnResponse = {
  readonly header: ResponseHeader | undefined
  readonly succeeded: boolean
  readonly responses: readonly ResponseOp[]
}
/** A `TxnResponse` to encode. */
export type TxnResponseInit = {
  readonly header?: ResponseHeaderInit | undefined
  readonly succeeded?: boolean | undefined
  readonly responses?: readonly ResponseOpInit[] | undefined
}
const txnResponse: ProtobufMessageType<TxnResponse, TxnResponseInit> = message('TxnResponse', {
  header,
  succeeded: field.bool(2),
  responses: field.repeated(field.message(3, () => responseOp)),
})

const compactionRequest = message('CompactionRequest', { revision: field.clampedInt64(1), physical: field.bool(2) })

export const kvMethods = {
  range: method('/etcdserverpb.KV/Range', rangeRequest, rangeResponse),
  put: method('/etcdserverpb.KV/Put', putRequest, putResponse),
  deleteRange: method('/etcdserverpb.KV/DeleteRange', deleteRangeRequest, deleteRangeResponse),
  txn: method('/etcdserverpb.KV/Txn', txnRequest, txnResponse),
  compact: method('/etcdserverpb.KV/Compact', compactionRequest, headerOnly),
}
