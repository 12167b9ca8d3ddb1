import type { ProtobufMessageType } from './message.ts'

/** A gRPC method: its path, and the codecs of its request and response. */
export type Method<Request, Response> = {
  /** `/package.Service/Method` */
  readonly path: string
  readonly encode: (request: Request) => Buffer
  readonly decode: (bytes: Uint8Array) => Response
}

/** Declares a method by its path, request type and response type. */
export const method = <Request, Response>(
  path: `/${string}/${string}`,
  request: Pick<ProtobufMessageType<unknown, Request>, 'encode'>,
  response: Pick<ProtobufMessageType<Response, never>, 'decode'>,
): Method<Request, Response> => ({ path, encode: request.encode, decode: response.decode })
