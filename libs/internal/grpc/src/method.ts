import type { ProtobufMessageType } from './message.ts'

/**
 * A gRPC method: its path, and the codecs of its messages. A client sends a `Request` and gets a `Response`; a server
 * gets a `Received` and sends a `Reply`.
 */
export type Method<Request, Response, Received = unknown, Reply = never> = {
  /** `/package.Service/Method` */
  readonly path: string
  readonly request: ProtobufMessageType<Received, Request>
  readonly response: ProtobufMessageType<Response, Reply>
  readonly isStreaming: boolean
}

/** A method whose responses are a stream. Its requests may be one too. */
export type StreamingMethod<Request, Response, Received = unknown, Reply = never> = Method<
  Request,
  Response,
  Received,
  Reply
> & { readonly isStreaming: true }

/** Declares a unary method by its path, request type and response type. */
export const method = <Request, Response, Received, Reply>(
  path: `/${string}/${string}`,
  request: ProtobufMessageType<Received, Request>,
  response: ProtobufMessageType<Response, Reply>,
): Method<Request, Response, Received, Reply> => ({ path, request: limited(request), response, isStreaming: false })

/** Declares a server-streaming or bidirectional method. */
export const streamingMethod = <Request, Response, Received, Reply>(
  path: `/${string}/${string}`,
  request: ProtobufMessageType<Received, Request>,
  response: ProtobufMessageType<Response, Reply>,
): StreamingMethod<Request, Response, Received, Reply> => ({
  path,
  request: limited(request),
  response,
  isStreaming: true,
})

const limited = <Value, Input>(type: ProtobufMessageType<Value, Input>): ProtobufMessageType<Value, Input> => ({
  ...type,
  decode: type.decodeLimited,
})
