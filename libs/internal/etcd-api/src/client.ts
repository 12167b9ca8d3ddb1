/** A typed function for each method of etcd's v3 API. */
import type { CallOptions, GrpcChannel, GrpcStream, Method, StreamOptions } from '@cluster/grpc'
import {
  type EtcdMethodName,
  type EtcdMethods,
  type EtcdRequestInit,
  type EtcdResponse,
  etcdMethods,
} from './methods.ts'

/**
 * A unary method takes its request and resolves with its response. A streaming method resolves with its stream; if only
 * the server streams (`snapshot`, `observe`), `send` the one request and then `end`.
 */
export type EtcdApi = {
  readonly [Name in EtcdMethodName]: EtcdMethods[Name] extends { readonly isStreaming: true }
    ? (options?: StreamOptions) => Promise<GrpcStream<EtcdRequestInit<Name>, EtcdResponse<Name>>>
    : (request: EtcdRequestInit<Name>, options?: CallOptions) => Promise<EtcdResponse<Name>>
}

/** Binds all methods to a channel: a `GrpcClient`, or a local channel. It does not retry. Calls throw `GrpcError`. */
export function createEtcdApi(channel: GrpcChannel): EtcdApi {
  const bind = (method: Method<never, unknown>) =>
    method.isStreaming
      ? (options?: StreamOptions) => channel.open(method, options)
      : (request: never, options?: CallOptions) => channel.call(method, request, options)
  // The cast is safe: the object has one function for each row of the table that `EtcdApi` maps.
  return Object.fromEntries(Object.entries(etcdMethods).map(([name, method]) => [name, bind(method)])) as EtcdApi
}

/** The `rangeEnd` that selects all keys with a prefix. For an empty prefix, also send one zero byte as the `key`. */
export function prefixRangeEnd(prefix: Uint8Array): Buffer {
  const last = prefix.findLastIndex((byte) => byte < 0xff)
  if (last < 0) return Buffer.of(0)
  const end = Buffer.from(prefix.subarray(0, last + 1))
  end.writeUInt8(end.readUInt8(last) + 1, last)
  return end
}
