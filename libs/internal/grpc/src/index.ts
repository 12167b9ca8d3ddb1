/**
 * gRPC without generated code: declare the messages of a server as tables of fields, its calls as methods, and call them
 * with `createGrpcClient` or serve them with `createGrpcServer`. Failures are errors with gRPC's status as their code.
 * @packageDocumentation
 */
export {
  type CallOptions,
  createGrpcClient,
  type GrpcChannel,
  type GrpcClient,
  type GrpcStream,
  type Metadata,
  type StreamOptions,
} from './client.ts'
export type { GrpcClientOptions } from './connection.ts'
export { GrpcError, type GrpcErrorCode, statusOf } from './errors.ts'
export { type MethodHandler, type ServerCall, type ServerStream, streamHandler, unaryHandler } from './handler.ts'
export { encodeFromJson, renderJson } from './json.ts'
export { createLocalChannel } from './local-channel.ts'
export {
  type DecodedMessage,
  type Fields,
  field,
  type MessageInit,
  message,
  type ProtobufField,
  type ProtobufMessageType,
} from './message.ts'
export { type Method, method, type StreamingMethod, streamingMethod } from './method.ts'
export { createGrpcServer, type GrpcServerOptions } from './server.ts'
