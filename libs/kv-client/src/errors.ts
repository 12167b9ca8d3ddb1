import { ClusterError, isClusterError } from '@cluster/prelude'

/** `connectEtcd` throws only `kv-client/invalid-endpoint`; the other codes are kvctl's. The `Kv` methods throw `KvError`. */
export type KvClientErrorCode =
  /** No endpoint is given, or one is not `http://HOST:PORT` or `https://HOST:PORT`. */
  | 'kv-client/invalid-endpoint'
  /** No member has published an address for clients. */
  | 'kv-client/no-published-endpoints'
  /** Every endpoint was tried and none gave an answer. */
  | 'kv-client/unavailable'
  /** The server rejected a request of the v2 API. */
  | 'kv-client/refused'
  /** The response is not valid for the etcd v2 API. */
  | 'kv-client/not-etcd'
  /** The caller's signal cancelled a request of the v2 API. A write may or may not have happened. */
  | 'kv-client/aborted'

/** A configuration error, or a failed request of kvctl. Recognise it with `isKvClientError` and by its `code`. */
export class KvClientError extends ClusterError<KvClientErrorCode> {
  override readonly name: string = 'KvClientError'
}

/** Whether `error` is a `KvClientError`. Never throws. */
export const isKvClientError = (error: unknown): error is KvClientError =>
  isClusterError(error) && error.code.startsWith('kv-client/')
