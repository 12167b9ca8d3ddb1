/**
 * The `Kv` implementation for etcd's v3 API. It is a separate entry point, so that programs that use only the v2 API do
 * not load gRPC and protobufjs.
 * @packageDocumentation
 */
export { connectEtcd3, type Etcd3ConnectOptions } from './v3/connect.ts'
