/**
 * The messages and methods of etcd's v3 API that this client uses. Add fields with care: some requests, such as an
 * invalid sort order, crash etcd 3.4.
 * @see docs/rules/etcd-v3.md §2
 */
import { type DecodedMessage, field, type MessageInit, message, method } from '@cluster/grpc'

const header = message('ResponseHeader', { clusterId: field.id(1), revision: field.int64(3) })

const keyValueFields = {
  key: field.text(1),
  createRevision: field.int64(2),
  modRevision: field.int64(3),
  value: field.text(5),
  lease: field.id(6),
} as const
const keyValue = message('KeyValue', keyValueFields)
export type KeyValue = DecodedMessage<typeof keyValueFields>

const rangeRequest = message('RangeRequest', {
  key: field.text(1),
  rangeEnd: field.text(2),
  limit: field.int64(3),
  revision: field.int64(4),
  keysOnly: field.bool(8),
  countOnly: field.bool(9),
})
const rangeResponse = message('RangeResponse', {
  header: field.message(1, () => header),
  kvs: field.repeated(field.message(2, () => keyValue)),
  more: field.bool(3),
})
const putRequest = message('PutRequest', { key: field.text(1), value: field.text(2), lease: field.id(3) })
const deleteRequest = message('DeleteRangeRequest', { key: field.text(1), rangeEnd: field.text(2) })

const compareFields = {
  /** `CompareResult`: 0 is EQUAL, 1 is GREATER. */
  result: field.int64(1),
  /** `CompareTarget`: 1 is CREATE, 2 is MOD, 3 is VALUE. */
  target: field.int64(2),
  key: field.text(3),
  createRevision: field.optional(field.int64(5)),
  modRevision: field.optional(field.int64(6)),
  value: field.optional(field.text(7)),
} as const
export type Compare = MessageInit<typeof compareFields>

const operationFields = {
  range: field.message(1, () => rangeRequest),
  put: field.message(2, () => putRequest),
  delete: field.message(3, () => deleteRequest),
} as const
export type TxnRequestOp = MessageInit<typeof operationFields>
const operation = message('RequestOp', operationFields)

const txnRequest = message('TxnRequest', {
  compare: field.repeated(field.message(1, () => message('Compare', compareFields))),
  success: field.repeated(field.message(2, () => operation)),
  failure: field.repeated(field.message(3, () => operation)),
})
const txnResponse = message('TxnResponse', {
  header: field.message(1, () => header),
  succeeded: field.bool(2),
  responses: field.repeated(
    field.message(3, () => message('ResponseOp', { range: field.message(1, () => rangeResponse) })),
  ),
})

const watchRequest = message('WatchRequest', {
  create: field.message(1, () =>
    message('WatchCreateRequest', {
      key: field.text(1),
      rangeEnd: field.text(2),
      startRevision: field.int64(3),
      progressNotify: field.bool(4),
      prevKv: field.bool(6),
    }),
  ),
})
const eventFields = {
  /** `EventType`: 0 is PUT, 1 is DELETE. */
  type: field.int64(1),
  kv: field.message(2, () => keyValue),
  prevKv: field.message(3, () => keyValue),
} as const
export type WatchEvent = DecodedMessage<typeof eventFields>
const watchResponseFields = {
  header: field.message(1, () => header),
  created: field.bool(3),
  canceled: field.bool(4),
  compactRevision: field.int64(5),
  cancelReason: field.text(6),
  events: field.repeated(field.message(11, () => message('Event', eventFields))),
} as const
export type WatchResponse = DecodedMessage<typeof watchResponseFields>

const leaseAnswer = message('LeaseKeepAliveResponse', { id: field.id(2), ttl: field.int64(3) })
const leaseId = message('LeaseKeepAliveRequest', { id: field.id(1) })

export const rangeRpc = method('/etcdserverpb.KV/Range', rangeRequest, rangeResponse)
export const txnRpc = method('/etcdserverpb.KV/Txn', txnRequest, txnResponse)
export const watchRpc = method('/etcdserverpb.Watch/Watch', watchRequest, message('WatchResponse', watchResponseFields))
export const leaseGrantRpc = method(
  '/etcdserverpb.Lease/LeaseGrant',
  message('LeaseGrantRequest', { ttl: field.int64(1), id: field.id(2) }),
  leaseAnswer,
)
export const leaseKeepAliveRpc = method('/etcdserverpb.Lease/LeaseKeepAlive', leaseId, leaseAnswer)
export const leaseTimeToLiveRpc = method('/etcdserverpb.Lease/LeaseTimeToLive', leaseId, leaseAnswer)
export const authenticateRpc = method(
  '/etcdserverpb.Auth/Authenticate',
  message('AuthenticateRequest', { name: field.text(1), password: field.text(2) }),
  message('AuthenticateResponse', { token: field.text(2) }),
)
