/**
 * etcd's v3 API, declared once for servers and clients: every method with its messages, every error with its text, and
 * a typed client for any gRPC channel.
 * @packageDocumentation
 */
export { createEtcdApi, type EtcdApi, prefixRangeEnd } from './client.ts'
export { type EtcdErrorName, etcdError, etcdErrors, isEtcdError } from './errors.ts'
export type {
  Compare,
  CompareInit,
  RequestOp,
  RequestOpInit,
  ResponseOp,
  ResponseOpInit,
  TxnRequest,
  TxnRequestInit,
  TxnResponse,
  TxnResponseInit,
} from './kv.ts'
export {
  type EtcdMethodName,
  type EtcdMethods,
  type EtcdRequest,
  type EtcdRequestInit,
  type EtcdResponse,
  type EtcdResponseInit,
  etcdMethods,
} from './methods.ts'
export {
  event,
  type KeyValue,
  keyValue,
  type ResponseHeader,
  type ResponseHeaderInit,
  type WatchEvent,
} from './shared-messages.ts'
