import { ClusterError } from '@cluster/prelude'

/** Errors in a client's configuration and of `createV2Api`'s requests. The `Kv` port throws `KvError` instead. */
export type KvClientErrorCode =
  /** An endpoint that is not `http://HOST:PORT` or `https://HOST:PORT`, or none at all. */
  | 'kv-client/invalid-endpoint'
  /** No member has published an address for clients. */
  | 'kv-client/no-published-endpoints'
  /** Every endpoint was tried and none gave an answer. */
  | 'kv-client/unavailable'
  /** The server rejected the request. */
  | 'kv-client/refused'
  /** The response is not valid for the etcd v2 API. */
  | 'kv-client/not-etcd'
  /** The caller's signal fired; a write may or may not have happened. */
  | 'kv-client/aborted'

/** A configuration error, or a failed request of `createV2Api`. Recognise it by its code. */
export class KvClientError extends ClusterError<KvClientErrorCode> {
  override readonly name: string = 'KvClientError'
}
